# promtool test rules cairn.rules.test.yml
rule_files: [cairn.rules.yml]
tests:
  - name: a first ENOSPC raises a ticket, also on a young node; an old one after a gap in the scrapes does not
    interval: 1m
    input_series:
      - {series: 'up{job="cairn",instance="gap"}', values: 1 1 _x10 1 1}
      - {series: 'cairn_enospc_total{job="cairn",instance="gap"}', values: 3 3 _x10 3 3}
      - {series: 'up{job="cairn",instance="young"}', values: _x11 1 1 1}
      - {series: 'cairn_enospc_total{job="cairn",instance="young"}', values: _x12 1 1}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="CairnEnospcAnswered"})
        eval_time: 13m
        exp_samples: [{labels: '{instance="young"}', value: 1}]
  - name: a mount that stays silent raises one ticket, however many nodes report it
    interval: 1m
    input_series:
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="a",node="c",rid="1"}', values: 0+60x3}
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="b",node="c",rid="1"}', values: 0+60x3}
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="a",node="b",rid="2"}', values: 1 1 1 1}
    promql_expr_test:
      - expr: count by (node) (ALERTS{alertname="CairnMountSilent"})
        eval_time: 3m
        exp_samples: [{labels: '{node="c"}', value: 1}]
