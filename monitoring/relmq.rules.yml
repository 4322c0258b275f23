# Prometheus rules for the metrics of `relmq serve`. The thresholds of problems are keys of relmq's `alerts`.
# Give each installation one scrape job whose name starts with "relmq". The instances of a job raise one alert.
groups:
  - name: relmq
    rules:
      # Only an answer ends an alert. While answers may be missing, each alert below that fires keeps itself firing:
      # when a scrape fails, for an hour after the job has lost its targets, and while the tables cannot be read.
      - record: job:relmq_answers_missing:present
        expr: |
          group by (job) (up{job=~"relmq.*"} == 0)
          or group by (job) (max_over_time(relmq_build_info[1h]) unless on (job) relmq_build_info)
          or group by (job) (relmq_problem_unknown{problem="no-relay"})

      - alert: RelmqStandstill
        expr: |
          max by (job) (relmq_standstill) == 1
          or (
            max by (job) (ALERTS{alertname="RelmqStandstill", alertstate="firing"})
            and on (job) (job:relmq_answers_missing:present or relmq_build_info)
            unless on (job) relmq_standstill
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Messages stand still. Run `relmq status --problems`.

      # An answer without a subject stands for all subjects that have none of their own.
      - alert: RelmqProblem
        expr: |
          max by (job, problem, subject) (relmq_problem) == 1
          or (
            max by (job, problem, subject) (ALERTS{alertname="RelmqProblem", alertstate="firing"})
            and on (job, problem) relmq_problem_unknown
            unless on (job, problem, subject) relmq_problem
          )
          or (
            max by (job, problem, subject) (ALERTS{alertname="RelmqProblem", alertstate="firing"})
            and on (job) job:relmq_answers_missing:present
            unless on (job, problem, subject) relmq_problem
            unless on (job, problem) relmq_problem{subject=""}
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.problem }}{{ with $labels.subject }}: {{ . }}{{ end }}. Run `relmq status --problems`."

      - alert: RelmqNotWatched
        expr: max by (job) (up{job=~"relmq.*"}) == 0 or absent(up{job=~"relmq.*"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Prometheus reaches no `relmq serve`, so problems go unseen.

      # While the problem cannot-check raises RelmqProblem, this alert would only repeat it.
      - alert: RelmqCannotInspect
        expr: |
          (
            max by (job) (relmq_build_info) unless on (job) relmq_standstill
            unless on (job) relmq_problem{problem="cannot-check"} == 1
          )
          or (
            max by (job) (ALERTS{alertname="RelmqCannotInspect", alertstate="firing"})
            and on (job) job:relmq_answers_missing:present
            unless on (job) relmq_standstill
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: relmq cannot tell whether messages move. Run `relmq status`.

      # A stuck saga raises RelmqProblem. This alert finds a step that fails while every undo works.
      - alert: RelmqSagasUndone
        expr: |
          (max by (job, saga) (relmq_sagas_recently_ended{state="undone"}) >= 20)
          > max by (job, saga) (relmq_sagas_recently_ended{state="done"})
          or (
            max by (job, saga) (ALERTS{alertname="RelmqSagasUndone", alertstate="firing"})
            and on (job) job:relmq_answers_missing:present
            unless on (job, saga) relmq_sagas_recently_ended{state="done"}
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Most sagas of the kind {{ $labels.saga }} are undone. Run `relmq saga list --state undone`."

      # Differences and late checks raise RelmqProblem. A failed run would do so only when the check has become late.
      - alert: RelmqCheckFailed
        expr: |
          max by (job, check) (relmq_check_failed) == 1
          or (
            max by (job, check) (ALERTS{alertname="RelmqCheckFailed", alertstate="firing"})
            and on (job) job:relmq_answers_missing:present
            unless on (job, check) relmq_check_failed
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The last run of check {{ $labels.check }} failed. `relmq status` shows the error."

      # Two empty sides are equal, so a SELECT that no longer matches any row raises no problem.
      - alert: RelmqCheckEmpty
        expr: |
          max by (job, check) (relmq_check_rows{side="expected"}) == 0
          and max by (job, check) (max_over_time(relmq_check_rows{side="expected"}[7d])) >= 100
          or (
            max by (job, check) (ALERTS{alertname="RelmqCheckEmpty", alertstate="firing"})
            and on (job) job:relmq_answers_missing:present
            unless on (job, check) relmq_check_rows
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Check {{ $labels.check }} no longer expects any row. Look at its side `expected`."

      - record: queue:relmq_latency_seconds:p99_5m
        expr: histogram_quantile(0.99, max by (job, queue, le) (rate(relmq_latency_seconds_bucket[5m])))

      - record: queue:relmq_consumed_messages:rate5m
        expr: max by (job, queue, outcome) (rate(relmq_consumed_messages_total[5m]))

      # Near 1: the partitions share the backlog evenly. Near their number: one of them has it all.
      - record: queue:relmq_partition_ready_messages:skew
        expr: |
          max by (job, queue) (relmq_partition_ready_messages) * max by (job, queue) (relmq_queue_partitions)
          / (sum by (job, queue) (max by (job, queue, partition) (relmq_partition_ready_messages)) > 0)
