# promtool test rules cairn.rules.test.yml
rule_files: [cairn.rules.yml]
tests:
  - name: a mirror that is behind raises one ticket at each site
    interval: 1m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x7}
      - {series: 'cairn_volume_info{job="cairn",instance="b",volume="two"}', values: 1x7}
      - {series: 'cairn_mirror_age_seconds{job="cairn",instance="a",mirror="far",role="source"}', values: 90+60x7}
      - {series: 'cairn_mirror_age_limit_seconds{job="cairn",instance="a",mirror="far",role="source"}', values: 60x7}
      - {series: 'cairn_mirror_age_seconds{job="cairn",instance="a",mirror="near",role="source"}', values: 30x7}
      - {series: 'cairn_mirror_age_limit_seconds{job="cairn",instance="a",mirror="near",role="source"}', values: 60x7}
      - {series: 'cairn_mirror_age_seconds{job="cairn",instance="b",mirror="far",role="target"}', values: 90+60x7}
      - {series: 'cairn_mirror_age_limit_seconds{job="cairn",instance="b",mirror="far",role="target"}', values: 60x7}
      - {series: 'cairn_condition{job="cairn",instance="b",name="mirror-behind",severity="warning"}', values: 1x7}
    promql_expr_test:
      - expr: count by (alertname, role) (ALERTS{alertname=~"CairnMirrorBehind|CairnWarning",alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="CairnMirrorBehind",role="source"}', value: 1}
          - {labels: '{alertname="CairnMirrorBehind",role="target"}', value: 1}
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
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x3}
      - {series: 'cairn_volume_info{job="cairn",instance="b",volume="one"}', values: 1x3}
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="a",node="c",rid="1"}', values: 0+60x3}
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="b",node="c",rid="1"}', values: 0+60x3}
      - {series: 'cairn_mount_silent_seconds{job="cairn",instance="a",node="b",rid="2"}', values: 1 1 1 1}
    promql_expr_test:
      - expr: count by (node) (ALERTS{alertname="CairnMountSilent"})
        eval_time: 3m
        exp_samples: [{labels: '{node="c"}', value: 1}]
  - name: a volume's alert fires once, a node's alert for each node, and another volume hides neither
    interval: 1m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x6}
      - {series: 'cairn_volume_info{job="cairn",instance="b",volume="one"}', values: 1x6}
      - {series: 'cairn_volume_info{job="cairn",instance="c",volume="two"}', values: 1x6}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="data",state="total"}', values: 100x6}
      - {series: 'cairn_blocks{job="cairn",instance="b",kind="data",state="total"}', values: 100x6}
      - {series: 'cairn_blocks{job="cairn",instance="c",kind="data",state="total"}', values: 100x6}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="data",state="free"}', values: 5x6}
      - {series: 'cairn_blocks{job="cairn",instance="b",kind="data",state="free"}', values: 4x6}
      - {series: 'cairn_blocks{job="cairn",instance="c",kind="data",state="free"}', values: 90x6}
      - {series: 'cairn_condition{job="cairn",instance="a",name="copies-unreachable",severity="critical"}', values: 1x6}
      - {series: 'cairn_condition{job="cairn",instance="b",name="copies-unreachable",severity="critical"}', values: 1x6}
      - {series: 'cairn_ready{job="cairn",instance="a"}', values: 0x6}
      - {series: 'cairn_ready{job="cairn",instance="b"}', values: 0x6}
      - {series: 'cairn_condition{job="cairn",instance="a",name="task-failed",severity="warning"}', values: 1x6}
      - {series: 'cairn_condition{job="cairn",instance="b",name="task-failed",severity="warning"}', values: 1x6}
      - {series: 'cairn_node_condition{job="cairn",instance="c",node="d",name="task-failed",severity="warning"}', values: 1x6}
    promql_expr_test:
      - expr: count by (alertname, volume) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CairnSpaceRunningOut",volume="one"}', value: 1}
          - {labels: '{alertname="CairnCopiesUnreachable",volume="one"}', value: 1}
          - {labels: '{alertname="CairnWarning",volume="one"}', value: 2}
          - {labels: '{alertname="CairnWarningInCluster",volume="two"}', value: 1}
  - name: data that lasts for ten days raises a ticket, and metadata that lasts for twenty does not
    interval: 5m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="data",state="total"}', values: 2880x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="data",state="used"}', values: 0+1x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="data",state="free"}', values: 2880-1x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="metadata",state="total"}', values: 5760x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="metadata",state="used"}', values: 0+1x90}
      - {series: 'cairn_blocks{job="cairn",instance="a",kind="metadata",state="free"}', values: 5760-1x90}
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{labels: '{alertname="CairnSpaceFullSoon",kind="data"}', value: 1}]
  - name: a stalled tier raises one ticket, and a tier that waits for its timer raises none
    interval: 1m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x5}
      - {series: 'cairn_tier_lag_seconds{job="cairn",instance="a",tier="cold"}', values: 3600+60x5}
      - {series: 'cairn_tier_lag_limit_seconds{job="cairn",instance="a",tier="cold"}', values: 3600x5}
      - {series: 'cairn_tier_lag_seconds{job="cairn",instance="a",tier="nightly"}', values: 80000+60x5}
      - {series: 'cairn_tier_lag_limit_seconds{job="cairn",instance="a",tier="nightly"}', values: 129600x5}
    promql_expr_test:
      - expr: count by (alertname, tier) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="CairnTierBehind",tier="cold"}', value: 1}]
  - name: a client that is cut off is named, and the volume only when no node has a server
    interval: 1m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="slot",volume="one"}', values: 1x6}
      - {series: 'cairn_volume_info{job="cairn",instance="client",volume="one"}', values: 1x6}
      - {series: 'cairn_server_answers{job="cairn",instance="slot"}', values: 1x3 0x2}
      - {series: 'cairn_server_answers{job="cairn",instance="client"}', values: 0x6}
      - {series: 'cairn_condition{job="cairn",instance="slot",name="slots-missing",severity="critical"}', values: 0x3 1x2}
      - {series: 'cairn_condition{job="cairn",instance="client",name="slots-missing",severity="critical"}', values: 1x6}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{instance="client"}', value: 1}]
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{}', value: 1}]
  - name: a mass change and a loosening of the guard each raise one alert at once
    interval: 1m
    input_series:
      - {series: 'cairn_volume_info{job="cairn",instance="a",volume="one"}', values: 1x7}
      - {series: 'cairn_condition{job="cairn",instance="a",name="mass-change",severity="warning"}', values: 1x7}
      - {series: 'cairn_condition{job="cairn",instance="a",name="guard-loosening",severity="warning"}', values: 1x7}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="CairnMassChange"}', value: 1}, {labels: '{alertname="CairnGuardLoosening"}', value: 1}]
