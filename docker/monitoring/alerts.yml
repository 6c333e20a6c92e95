# When somebody should be woken, and what to do then. Prometheus shows them under /alerts; give it an
# Alertmanager to be told.
groups:
  - name: stakehold
    rules:
      - alert: MoneyDoesNotAddUp
        expr: max by (cell) (abs(stakehold_conservation)) > 0
        labels: {severity: page}
        annotations:
          summary: "Cell {{ $labels.cell }} is out by {{ $value }} minor units. Stop paying out, and run `stakehold ctl ledger audit`."
      - alert: ReplicaHalted
        expr: max by (instance, cell) (stakehold_halted) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} stopped its replica of {{ $labels.cell }}. Its log says at which entry, and why."
      - alert: CellWithoutLeader
        # A cell whose replicas are all down has no series. The last hour's series name it, and then the alert itself
        # does. `absent` fires, without a cell, when no node answers at all.
        expr: max by (cell) (last_over_time(stakehold_leader[1h]) or ALERTS{alertname="CellWithoutLeader",cell!=""}) unless max by (cell) (stakehold_leader) == 1 or absent(stakehold_leader)
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ with $labels.cell }}Cell {{ . }}{{ else }}The cluster{{ end }} takes no bets: no node leads it. A majority of its replicas must be up and reach each other."
      - alert: NodeDown
        expr: up{job="stakehold"} < 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Start it, or take it off the targets if it was decommissioned."
      - alert: NodeNotReady
        # A drained or leaving node is not ready on purpose.
        expr: stakehold_ready < 1 unless on (instance) stakehold_active == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} runs and should get no clients. Its /readyz says why."
      - alert: NodeInTrouble
        expr: max by (instance, kind) (stakehold_trouble) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot lead its cells well: {{ $labels.kind }}. `stakehold ctl cluster status` says what to do."
      - alert: DiskLosesData
        expr: stakehold_disk_damage_total > 0
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} has not kept what was written. The node's log names the files. Replace the disk."
      - alert: ActorPanicked
        expr: increase(stakehold_actor_restarts_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A {{ $labels.actor }} actor on {{ $labels.instance }} panicked and was restarted. The node's log has the cause."
      - alert: AccountsOweMore
        expr: sum(max by (cell) (stakehold_owed) - max by (cell) (stakehold_owed offset 10m)) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Accounts owe {{ $value }} minor units more than ten minutes ago. `stakehold ctl accounts list` shows who."
      - alert: CertificatesEndSoon
        expr: stakehold_certificate_expiry_seconds - time() < 90 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "Certificates of {{ $labels.instance }} end in {{ $value | humanizeDuration }}. `stakehold init --renew` makes new ones."
      - alert: MoneyStuckBetweenCells
        expr: max by (cell) (stakehold_outbox_age_seconds) > 30
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Messages of cell {{ $labels.cell }} have waited for {{ $value }} s. `stakehold ctl cluster status` shows where to."
      - alert: MoveDoesNotEnd
        # A node that is cut off keeps an old list of members, so this and the next two read only ready nodes.
        expr: time() - min((stakehold_oldest_move_start_seconds > 0) and on (instance) stakehold_ready == 1) > 1800
        labels: {severity: ticket}
        annotations:
          summary: "A replica has been moving for {{ $value | humanizeDuration }}. `stakehold ctl cluster moves` shows what it waits for."
      - alert: NodeAbsent
        expr: max without (instance, job) (stakehold_member_absent and on (instance) stakehold_ready == 1) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.member }} has been silent for too long. Start it, or replace or decommission it with `stakehold ctl nodes`."
      - alert: ZoneHoldsMajority
        expr: max(stakehold_concentrated_groups and on (instance) stakehold_ready == 1) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} Raft groups would stop with one zone or region. `stakehold ctl cluster moves` names them."
      - alert: FeedWentSilent
        expr: sum(max by (cell) (stakehold_feed_expiries_total) - max by (cell) (stakehold_feed_expiries_total offset 10m)) > 0
        labels: {severity: page}
        annotations:
          summary: "A feed's heartbeat expired, which suspends its events in play. `stakehold ctl acts` names them."
      - alert: MailIsStuck
        expr: stakehold_mails_waiting > 0 and increase(stakehold_mails_sent_total[5m]) == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The mail server takes no mail from {{ $labels.instance }}, so nobody can register there."
      - alert: MailIsRefused
        expr: increase(stakehold_mails_failed_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has given up on a mail. Its log has the mail server's answer."
      - alert: MovedMatchesWait
        expr: sum(max by (cell) (stakehold_matches_moved)) > 0
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "Bets wait on a match that has moved. `stakehold ctl matches waiting` lists it, to be voided or kept."
      - alert: GainsAreHeld
        expr: sum(max by (cell) (stakehold_correction_debts)) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Customers wait for their gains from a correction until a debt is paid or written off."
      - alert: CasesWait
        expr: sum(max by (cell) (stakehold_cases_open)) > 0
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} cases wait for review, and their holds lapse after 72 hours. Run `stakehold ctl cases list --status open`."
      - alert: ManyHolds
        expr: sum(max by (cell) (stakehold_withdrawal_holds)) - sum(max by (cell) (stakehold_withdrawal_holds offset 1h)) > 20
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} more cases hold withdrawals than an hour ago. Review them, and check the watcher's thresholds."
      - alert: BackupIsStale
        # The youngest, because a node that is cut off keeps an old point.
        expr: min(stakehold_backup_age_seconds) > 60
        labels: {severity: page}
        annotations:
          summary: "The last restorable point is {{ $value | humanizeDuration }} old. Check `stakehold backup run` and its store."
      - alert: NoBackup
        expr: count(stakehold_ready == 1) unless count(stakehold_backup_age_seconds)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "No backup has reported a restorable point. Start `stakehold backup run`."
      - alert: LedgerCheckpointIsStale
        # A new leader starts at zero, so this looks back over a change of leader.
        expr: max(max_over_time(stakehold_ledger_checkpoint_age_seconds[2m])) > 60
        labels: {severity: ticket}
        annotations:
          summary: "A cell's bets have had no receipts for {{ $value | humanizeDuration }}. `stakehold ctl log status` shows why."
      - alert: RestoreNotResumed
        expr: min(stakehold_restore_held and on (instance) stakehold_ready == 1) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The restored exchange pays nothing out. Reconcile it, and run `stakehold ctl cluster resume`."
      - alert: ResultsUnconfirmed
        expr: sum(max by (cell) (stakehold_results_unconfirmed)) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "After a restore, {{ $value }} results pay only once they are confirmed. Run `stakehold ctl results list`."
      - alert: PayoutIsStuck
        # Raise this if your provider takes longer to pay.
        expr: max(stakehold_payment_wait_seconds{status="sending"}) > 3600
        labels: {severity: ticket}
        annotations:
          summary: "A withdrawal has been at the provider for {{ $value | humanizeDuration }}. Run `stakehold ctl payments list --status sending`."
      - alert: PaymentsNotReconciled
        expr: max(stakehold_payment_reconciliation_age_seconds) > 7200
        labels: {severity: ticket}
        annotations:
          summary: "No reconciliation has completed for {{ $value | humanizeDuration }}. `stakehold ctl payments reconcile` shows why."
      - alert: SettingsDisputed
        # A rolling restart that changes a setting disputes it for a while.
        expr: max(stakehold_settings_disputed and on (instance) stakehold_ready == 1) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Storage nodes name other values for {{ $value }} of the cluster's settings. `stakehold ctl cluster settings` shows which."
      - alert: StaffUnwatched
        expr: max(stakehold_staff_unwatched and on (instance) stakehold_ready == 1) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "One member of staff can credit and pay out any amount. Choose with `stakehold ctl policy set --four-eyes`."
      - alert: BusinessFiguresMissing
        expr: stakehold_business_figures == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is scraped without its figures on money and customers, so their alerts cannot fire. Scrape its `listen.metrics`."
