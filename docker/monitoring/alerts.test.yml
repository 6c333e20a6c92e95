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
