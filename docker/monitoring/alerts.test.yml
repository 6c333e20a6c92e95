# Run with `promtool test rules alerts.test.yml`.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: c0 keeps its leader, c1 loses its quorum, and c2 loses all replicas for two hours
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x130}
      - {series: 'stakehold_leader{instance="n2",cell="c0"}', values: 0x4 stale}
      - {series: 'stakehold_leader{instance="n1",cell="c1"}', values: 1x4 0x120 1x4}
      - {series: 'stakehold_leader{instance="n2",cell="c2"}', values: 1x4 stale _x120 1x4}
    promql_expr_test:
      - expr: &firing count by (cell) (ALERTS{alertname="CellWithoutLeader",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: &both [{labels: '{cell="c1"}', value: 1}, {labels: '{cell="c2"}', value: 1}]
      - {expr: *firing, eval_time: 120m, exp_samples: *both}
      - {expr: *firing, eval_time: 128m, exp_samples: []}
  - name: no node has answered since Prometheus started
    interval: 1m
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{}', value: 1}]}
  - name: n1 is ready, n2 is cut off with an old list, and n3 is drained
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x60}
      - {series: 'stakehold_ready{instance="n1"}', values: 1x60}
      - {series: 'stakehold_oldest_move_start_seconds{instance="n1"}', values: 0x9 600x40 0x9}
      - {series: 'stakehold_oldest_move_start_seconds{instance="n2"}', values: 1x60}
      - {series: 'stakehold_member_absent{instance="n1",member="n2"}', values: 0x39 1x10 0x9}
      - {series: 'stakehold_member_absent{instance="n2",member="n4"}', values: 1x60}
      - {series: 'stakehold_concentrated_groups{instance="n1"}', values: 0x9 2x40 0x9}
      - {series: 'stakehold_concentrated_groups{instance="n2"}', values: 1x60}
      - {series: 'stakehold_ready{instance="n2"}', values: 0x60}
      - {series: 'stakehold_active{instance="n2"}', values: 1x60}
      - {series: 'stakehold_ready{instance="n3"}', values: 0x60}
      - {series: 'stakehold_active{instance="n3"}', values: 0x60}
    promql_expr_test:
      - expr: &alerts count by (alertname, instance, member) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [&not_ready {labels: '{alertname="NodeNotReady",instance="n2"}', value: 1}]
      - expr: *alerts
        eval_time: 45m
        exp_samples:
          - *not_ready
          - {labels: '{alertname="MoveDoesNotEnd"}', value: 1}
          - {labels: '{alertname="NodeAbsent",member="n2"}', value: 1}
          - {labels: '{alertname="ZoneHoldsMajority"}', value: 1}
      - {expr: *alerts, eval_time: 55m, exp_samples: [*not_ready]}
  - name: two replicas report the same cases, which wait for a day, and then many holds begin
    interval: 1m
    input_series:
      - {series: 'stakehold_cases_open{instance="n1",cell="c0"}', values: 1x1499 0x200}
      - {series: 'stakehold_withdrawal_holds{instance="n1",cell="c0"}', values: 0x99 15x1419 40x180}
      - {series: 'stakehold_withdrawal_holds{instance="n2",cell="c0"}', values: 0x99 15x1419 40x180}
    promql_expr_test:
      - {expr: &case_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"CasesWait|ManyHolds"})', eval_time: 2h, exp_samples: []}
      - {expr: *case_alerts, eval_time: 24h30m, exp_samples: [{labels: '{alertname="CasesWait"}', value: 1}]}
      - {expr: *case_alerts, eval_time: 25h30m, exp_samples: [{labels: '{alertname="ManyHolds"}', value: 1}]}
      - {expr: *case_alerts, eval_time: 27h, exp_samples: []}
  - name: the mail server is down for a quarter of an hour
    interval: 1m
    input_series:
      - {series: 'stakehold_mails_waiting{instance="n1"}', values: 0x9 2x15 0x10}
      - {series: 'stakehold_mails_sent_total{instance="n1"}', values: 5x25 7x10}
    promql_expr_test:
      - {expr: &mail_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="MailIsStuck"})', eval_time: 15m, exp_samples: []}
      - {expr: *mail_alerts, eval_time: 22m, exp_samples: [{labels: '{alertname="MailIsStuck"}', value: 1}]}
      - {expr: *mail_alerts, eval_time: 30m, exp_samples: []}
  - name: the mail server refuses a mail for good
    interval: 1m
    input_series:
      - {series: 'stakehold_mails_failed_total{instance="n1"}', values: 0x9 1x80}
    promql_expr_test:
      - {expr: &refusal_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="MailIsRefused"})', eval_time: 5m, exp_samples: []}
      - {expr: *refusal_alerts, eval_time: 12m, exp_samples: [{labels: '{alertname="MailIsRefused"}', value: 1}]}
      - {expr: *refusal_alerts, eval_time: 80m, exp_samples: []}
  - name: a moved match waits for 25 hours
    interval: 1m
    input_series:
      - {series: 'stakehold_matches_moved{instance="n1",cell="c0"}', values: 1x1500 0x60}
    promql_expr_test:
      - {expr: &move_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="MovedMatchesWait"})', eval_time: 23h, exp_samples: []}
      - {expr: *move_alerts, eval_time: 24h30m, exp_samples: [{labels: '{alertname="MovedMatchesWait"}', value: 1}]}
      - {expr: *move_alerts, eval_time: 25h30m, exp_samples: []}
  - name: a debt holds gains for 90 minutes
    interval: 1m
    input_series:
      - {series: 'stakehold_correction_debts{instance="n1",cell="c0"}', values: 1x90 0x30}
    promql_expr_test:
      - {expr: &debt_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="GainsAreHeld"})', eval_time: 50m, exp_samples: []}
      - {expr: *debt_alerts, eval_time: 70m, exp_samples: [{labels: '{alertname="GainsAreHeld"}', value: 1}]}
      - {expr: *debt_alerts, eval_time: 100m, exp_samples: []}
  - name: a feed goes silent once, and a node restarts later
    interval: 1m
    input_series:
      - {series: 'stakehold_feed_expiries_total{instance="n1",cell="c0"}', values: 0x19 1x19 0x2 1x30}
      - {series: 'stakehold_feed_expiries_total{instance="n2",cell="c0"}', values: 0x19 1x60}
    promql_expr_test:
      - {expr: &feed_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="FeedWentSilent"})', eval_time: 15m, exp_samples: []}
      - {expr: *feed_alerts, eval_time: 25m, exp_samples: [{labels: '{alertname="FeedWentSilent"}', value: 1}]}
      - {expr: *feed_alerts, eval_time: 45m, exp_samples: []}
  - name: a witness is down for ten minutes
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x30}
      - {series: 'stakehold_ledger_checkpoint_age_seconds{instance="n1"}', values: 1x9 1+60x10 1x10}
    promql_expr_test:
      - {expr: *alerts, eval_time: 10m, exp_samples: []}
      - {expr: *alerts, eval_time: 13m, exp_samples: [{labels: '{alertname="LedgerCheckpointIsStale"}', value: 1}]}
      - {expr: *alerts, eval_time: 25m, exp_samples: []}
  - name: a restored cluster is resumed, has no backup at first, and then one that stalls while n2 is cut off
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x100}
      - {series: 'stakehold_ready{instance="n1"}', values: 1x100}
      - {series: 'stakehold_restore_held{instance="n1"}', values: 1x39 0x60}
      - {series: 'stakehold_backup_age_seconds{instance="n1"}', values: _x70 1x19 1+60x10}
      - {series: 'stakehold_backup_age_seconds{instance="n2"}', values: _x70 1+60x30}
    promql_expr_test:
      - {expr: *alerts, eval_time: 35m, exp_samples: [{labels: '{alertname="RestoreNotResumed"}', value: 1}]}
      - {expr: *alerts, eval_time: 65m, exp_samples: [{labels: '{alertname="NoBackup"}', value: 1}]}
      - {expr: *alerts, eval_time: 85m, exp_samples: []}
      - {expr: *alerts, eval_time: 93m, exp_samples: [{labels: '{alertname="BackupIsStale"}', value: 1}]}
  - name: after a restore, three results wait for a confirmation, and the last gets it after 45 minutes
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x60}
      - {series: 'stakehold_results_unconfirmed{instance="n1",cell="c0"}', values: 2x9 0x50}
      - {series: 'stakehold_results_unconfirmed{instance="n1",cell="c1"}', values: 1x44 0x15}
    promql_expr_test:
      - {expr: &result_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="ResultsUnconfirmed"})', eval_time: 25m, exp_samples: []}
      - {expr: *result_alerts, eval_time: 35m, exp_samples: [{labels: '{alertname="ResultsUnconfirmed"}', value: 1}]}
      - {expr: *result_alerts, eval_time: 50m, exp_samples: []}
  - name: a provider goes down while one withdrawal is being sent and another awaits approval
    interval: 1m
    input_series:
      - {series: 'stakehold_payment_wait_seconds{instance="n1",status="awaiting_approval"}', values: 9000+60x130}
      - {series: 'stakehold_payment_wait_seconds{instance="n1",status="sending"}', values: 0+60x70 0x60}
      - {series: 'stakehold_payment_reconciliation_age_seconds{instance="n1"}', values: 0+60x130}
    promql_expr_test:
      - {expr: &payment_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"Pay.*"})', eval_time: 55m, exp_samples: []}
      - {expr: *payment_alerts, eval_time: 65m, exp_samples: [{labels: '{alertname="PayoutIsStuck"}', value: 1}]}
      - {expr: *payment_alerts, eval_time: 125m, exp_samples: [{labels: '{alertname="PaymentsNotReconciled"}', value: 1}]}
  - name: a setting is disputed during a rollout and then for 45 minutes, while n2 is cut off with an old view
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x90}
      - {series: 'stakehold_ready{instance="n1"}', values: 1x90}
      - {series: 'stakehold_ready{instance="n2"}', values: 0x90}
      - {series: 'stakehold_settings_disputed{instance="n1"}', values: 1x19 0x9 2x44 0x15}
      - {series: 'stakehold_settings_disputed{instance="n2"}', values: 1x90}
    promql_expr_test:
      - {expr: &setting_alerts 'count by (alertname) (ALERTS{alertstate="firing",alertname="SettingsDisputed"})', eval_time: 19m, exp_samples: []}
      - {expr: *setting_alerts, eval_time: 55m, exp_samples: []}
      - {expr: *setting_alerts, eval_time: 65m, exp_samples: [{labels: '{alertname="SettingsDisputed"}', value: 1}]}
      - {expr: *setting_alerts, eval_time: 80m, exp_samples: []}
  - name: after an upgrade, n2 is scraped at the API's port for half an hour, and the operator chooses a policy after 20 minutes
    interval: 1m
    input_series:
      - {series: 'stakehold_leader{instance="n1",cell="c0"}', values: 1x40}
      - {series: 'stakehold_ready{instance="n1"}', values: 1x40}
      - {series: 'stakehold_staff_unwatched{instance="n1"}', values: 1x19 0x20}
      - {series: 'stakehold_business_figures{instance="n1"}', values: 1x40}
      - {series: 'stakehold_business_figures{instance="n2"}', values: 0x29 1x10}
    promql_expr_test:
      - {expr: *alerts, eval_time: 7m, exp_samples: [{labels: '{alertname="StaffUnwatched"}', value: 1}]}
      - {expr: *alerts, eval_time: 25m, exp_samples: [{labels: '{alertname="BusinessFiguresMissing",instance="n2"}', value: 1}]}
      - {expr: *alerts, eval_time: 35m, exp_samples: []}
