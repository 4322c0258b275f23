# For `promtool test rules`. A series has one value a minute.
rule_files: [../../../../../monitoring/relmq.rules.yml]
evaluation_interval: 1m
tests:
  - name: a standstill alerts once for two instances, and a short one does not alert
    interval: 1m
    input_series:
      - {series: 'relmq_standstill{job="relmq", instance="a"}', values: 0 1 0 1 1 0}
      - {series: 'relmq_standstill{job="relmq", instance="b"}', values: 0 0 0 1 1 0}
    alert_rule_test:
      - {eval_time: 1m, alertname: RelmqStandstill}
      - eval_time: 4m
        alertname: RelmqStandstill
        exp_alerts:
          - exp_labels: {job: relmq, severity: critical}
            exp_annotations: {summary: Messages stand still. Run `relmq status --problems`.}
      - {eval_time: 5m, alertname: RelmqStandstill}

  - name: not known neither starts nor ends a problem
    interval: 1m
    input_series:
      - {series: 'relmq_problem{job="relmq", problem="parked", subject="orders"}', values: 1 1 stale _x7 0}
      - {series: 'relmq_problem{job="relmq", problem="parked", subject="mail"}', values: 0 1 stale}
      - {series: 'relmq_problem_unknown{job="relmq", problem="parked"}', values: _ _ 1+0x9}
    alert_rule_test:
      - {eval_time: 0m, alertname: RelmqProblem}
      - eval_time: 1m
        alertname: RelmqProblem
        exp_alerts: &parked
          - exp_labels: {job: relmq, severity: warning, problem: parked, subject: orders}
            exp_annotations: {summary: "parked: orders. Run `relmq status --problems`."}
      - {eval_time: 9m, alertname: RelmqProblem, exp_alerts: *parked}
      - {eval_time: 10m, alertname: RelmqProblem}

  - name: a problem ends with its subject
    interval: 1m
    input_series:
      - {series: 'relmq_problem{job="relmq", problem="rows-failed", subject="odrers"}', values: 1 1 stale}
    alert_rule_test:
      - {eval_time: 2m, alertname: RelmqProblem}

  - name: undone sagas alert only when they are many and the majority
    interval: 1m
    input_series:
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="order", state="undone"}', values: 20+0x10}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="order", state="done"}', values: 0+0x10}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="rare", state="undone"}', values: 19+0x10}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="rare", state="done"}', values: 0+0x10}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="busy", state="undone"}', values: 50+0x10}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="busy", state="done"}', values: 900+0x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RelmqSagasUndone
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, saga: order}
            exp_annotations: {summary: "Most sagas of the kind order are undone. Run `relmq saga list --state undone`."}

  - name: a failed check alerts, unless another run soon ends well
    interval: 1m
    input_series:
      - {series: 'relmq_check_failed{job="relmq", check="points"}', values: 1+0x15 0}
      - {series: 'relmq_check_failed{job="relmq", check="retried"}', values: 1+0x10 0+0x5}
    alert_rule_test:
      - {eval_time: 10m, alertname: RelmqCheckFailed}
      - eval_time: 15m
        alertname: RelmqCheckFailed
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, check: points}
            exp_annotations: {summary: "The last run of check points failed. `relmq status` shows the error."}
      - {eval_time: 16m, alertname: RelmqCheckFailed}

  - name: an empty check alerts only if it had many rows
    interval: 1m
    input_series:
      - {series: 'relmq_check_rows{job="relmq", check="points", side="expected"}', values: 100 0+0x15 1}
      - {series: 'relmq_check_rows{job="relmq", check="rare", side="expected"}', values: 99 0+0x16}
    alert_rule_test:
      - eval_time: 16m
        alertname: RelmqCheckEmpty
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, check: points}
            exp_annotations: {summary: "Check points no longer expects any row. Look at its side `expected`."}
      - {eval_time: 17m, alertname: RelmqCheckEmpty}

  - name: one instance is enough to watch
    interval: 1m
    input_series:
      - {series: 'up{job="relmq", instance="a"}', values: 0 0 0 0 0 0}
      - {series: 'up{job="relmq", instance="b"}', values: 1 1 1 0 0 0}
    alert_rule_test:
      - {eval_time: 4m, alertname: RelmqNotWatched}
      - eval_time: 5m
        alertname: RelmqNotWatched
        exp_alerts:
          - exp_labels: {job: relmq, severity: critical}
            exp_annotations: &unseen {summary: "Prometheus reaches no `relmq serve`, so problems go unseen."}
      - eval_time: 15m
        alertname: RelmqNotWatched
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: *unseen}]

  - name: a standstill that stays not known alerts
    interval: 1m
    input_series:
      - {series: 'relmq_build_info{job="relmq"}', values: 1+0x12}
      - {series: 'relmq_standstill{job="relmq"}', values: 0 stale}
    alert_rule_test:
      - {eval_time: 10m, alertname: RelmqCannotInspect}
      - eval_time: 11m
        alertname: RelmqCannotInspect
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning}
            exp_annotations: {summary: relmq cannot tell whether messages move. Run `relmq status`.}

  - name: a standstill that is not known raises no second alert beside cannot-check
    interval: 1m
    input_series:
      - {series: 'relmq_build_info{job="relmq"}', values: 1+0x12}
      - {series: 'relmq_problem{job="relmq", problem="cannot-check", subject=""}', values: 0x4 1x8}
    alert_rule_test:
      - {eval_time: 12m, alertname: RelmqCannotInspect}
      - eval_time: 12m
        alertname: RelmqProblem
        exp_alerts:
          - exp_labels: {job: relmq, problem: cannot-check, severity: warning}
            exp_annotations: {summary: cannot-check. Run `relmq status --problems`.}

  - name: two instances do not count a message twice
    interval: 1m
    input_series:
      - {series: 'relmq_consumed_messages_total{instance="a", queue="q", outcome="done"}', values: 0+60x6}
      - {series: 'relmq_consumed_messages_total{instance="b", queue="q", outcome="done"}', values: 0+60x6}
      - {series: 'relmq_latency_seconds_bucket{instance="a", queue="q", le="1"}', values: 0+60x6}
      - {series: 'relmq_latency_seconds_bucket{instance="a", queue="q", le="+Inf"}', values: 0+60x6}
    promql_expr_test:
      - expr: round(queue:relmq_consumed_messages:rate5m * 100)
        eval_time: 6m
        exp_samples: [{labels: '{queue="q", outcome="done"}', value: 100}]
      - expr: round(queue:relmq_latency_seconds:p99_5m * 100)
        eval_time: 6m
        exp_samples: [{labels: '{queue="q"}', value: 99}]

  - name: the skew of partitions, and none without a backlog
    interval: 1m
    input_series:
      - {series: 'relmq_queue_partitions{instance="a", queue="q"}', values: 2 2}
      - {series: 'relmq_partition_ready_messages{instance="a", queue="q", partition="0"}', values: 30 0}
      - {series: 'relmq_partition_ready_messages{instance="b", queue="q", partition="0"}', values: 30 0}
      - {series: 'relmq_partition_ready_messages{instance="a", queue="q", partition="1"}', values: 10 0}
    promql_expr_test:
      - expr: queue:relmq_partition_ready_messages:skew * 2
        eval_time: 0m
        exp_samples: [{labels: '{queue="q"}', value: 3}]
      - {expr: "queue:relmq_partition_ready_messages:skew", eval_time: 1m}

  - name: failed scrapes end no alert, and the next answer does
    interval: 1m
    input_series:
      - {series: 'up{job="relmq"}', values: 1+0x19 0 0 1}
      - {series: 'relmq_standstill{job="relmq"}', values: 1+0x19 stale _ 0}
      - {series: 'relmq_problem{job="relmq", problem="rows-failed", subject="a"}', values: 1+0x19 stale}
      - {series: 'relmq_check_failed{job="relmq", check="a"}', values: 1+0x19 stale _ 0}
      - {series: 'relmq_check_rows{job="relmq", check="a", side="expected"}', values: 100 0+0x18 stale _ 5}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="a", state="undone"}', values: 20+0x19 stale _ 1}
      - {series: 'relmq_sagas_recently_ended{job="relmq", saga="a", state="done"}', values: 0+0x19 stale _ 0}
    alert_rule_test:
      - eval_time: 21m
        alertname: RelmqStandstill
        exp_alerts:
          - exp_labels: {job: relmq, severity: critical}
            exp_annotations: {summary: "Messages stand still. Run `relmq status --problems`."}
      - eval_time: 21m
        alertname: RelmqProblem
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, problem: rows-failed, subject: a}
            exp_annotations: {summary: "rows-failed: a. Run `relmq status --problems`."}
      - eval_time: 21m
        alertname: RelmqCheckFailed
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, check: a}
            exp_annotations: {summary: "The last run of check a failed. `relmq status` shows the error."}
      - eval_time: 21m
        alertname: RelmqCheckEmpty
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, check: a}
            exp_annotations: {summary: "Check a no longer expects any row. Look at its side `expected`."}
      - eval_time: 21m
        alertname: RelmqSagasUndone
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, saga: a}
            exp_annotations: {summary: "Most sagas of the kind a are undone. Run `relmq saga list --state undone`."}
      - {eval_time: 22m, alertname: RelmqStandstill}
      - {eval_time: 22m, alertname: RelmqProblem}
      - {eval_time: 22m, alertname: RelmqCheckFailed}
      - {eval_time: 22m, alertname: RelmqCheckEmpty}
      - {eval_time: 22m, alertname: RelmqSagasUndone}

  - name: a target that is gone keeps its alerts for an hour
    interval: 1m
    input_series:
      - {series: 'relmq_build_info{job="relmq"}', values: 1+0x12 stale}
    alert_rule_test:
      - eval_time: 70m
        alertname: RelmqCannotInspect
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning}
            exp_annotations: {summary: "relmq cannot tell whether messages move. Run `relmq status`."}
      - {eval_time: 74m, alertname: RelmqCannotInspect}

  - name: tables that cannot be read end no alert
    interval: 1m
    input_series:
      - {series: 'relmq_check_failed{job="relmq", check="a"}', values: 1+0x19 stale}
      - {series: 'relmq_problem_unknown{job="relmq", problem="no-relay"}', values: _x20 1 1 stale}
    alert_rule_test:
      - eval_time: 21m
        alertname: RelmqCheckFailed
        exp_alerts:
          - exp_labels: {job: relmq, severity: warning, check: a}
            exp_annotations: {summary: "The last run of check a failed. `relmq status` shows the error."}
      - {eval_time: 22m, alertname: RelmqCheckFailed}

  - name: the answer of one instance ends an alert while another is down
    interval: 1m
    input_series:
      - {series: 'up{job="relmq", instance="a"}', values: 0+0x5}
      - {series: 'relmq_problem{job="relmq", instance="b", problem="rows-failed", subject="a"}', values: 1 1 1 stale}
      - {series: 'relmq_problem{job="relmq", instance="b", problem="rows-failed"}', values: 0+0x5}
    alert_rule_test:
      - {eval_time: 3m, alertname: RelmqProblem}
