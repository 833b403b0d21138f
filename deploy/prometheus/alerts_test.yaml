# promtool test rules alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s

tests:
  - name: a crashed leader is succeeded, and no alert fires
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '1x8 _x40'}
      - {series: 'leaderelection_term{election="reports",instance="a"}', values: '7x8 _x40'}
      - {series: 'leaderelection_is_leader{election="reports",instance="b"}', values: '0x9 1x40'}
      - {series: 'leaderelection_term{election="reports",instance="b"}', values: '7x9 8x40'}
    alert_rule_test: &none
      - {eval_time: 3m, alertname: NobodyLeads}
      - {eval_time: 3m, alertname: MoreThanOneLeader}
      - {eval_time: 3m, alertname: LeaderChangesOften}
      - {eval_time: 10m, alertname: NobodyLeads}
      - {eval_time: 10m, alertname: MoreThanOneLeader}
      - {eval_time: 10m, alertname: LeaderChangesOften}

  - name: a handover that looks like two leaders in three scrapes
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '1x12 0x40'}
      - {series: 'leaderelection_term{election="reports",instance="a"}', values: '7x12 8x40'}
      - {series: 'leaderelection_is_leader{election="reports",instance="b"}', values: '0x9 1x43'}
      - {series: 'leaderelection_term{election="reports",instance="b"}', values: '7x9 8x43'}
    alert_rule_test: *none

  - name: nobody leads, since nobody is elected
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '1x8 0x40'}
      - {series: 'leaderelection_term{election="reports",instance="a"}', values: '7x50'}
      - {series: 'leaderelection_is_leader{election="invoices",instance="a"}', values: '1x50'}
      - {series: 'leaderelection_term{election="invoices",instance="a"}', values: '7x50'}
    alert_rule_test:
      - {eval_time: 3m, alertname: NobodyLeads}
      - eval_time: 4m
        alertname: NobodyLeads
        exp_alerts:
          - exp_labels: {election: reports, severity: page}
            exp_annotations: {summary: Nobody leads reports, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#nobody-leads}

  - name: nobody leads, since all instances are gone
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '1x8 stale'}
      - {series: 'leaderelection_term{election="reports",instance="a"}', values: '7x8 stale'}
    alert_rule_test:
      - eval_time: 30m
        alertname: NobodyLeads
        exp_alerts:
          - exp_labels: {election: reports, severity: page}
            exp_annotations: {summary: Nobody leads reports, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#nobody-leads}

  - name: nobody has ever led, since a new service can't reach its Redis
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '0x50'}
    alert_rule_test:
      - eval_time: 4m
        alertname: NobodyLeads
        exp_alerts:
          - exp_labels: {election: reports, severity: page}
            exp_annotations: {summary: Nobody leads reports, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#nobody-leads}

  - name: nobody leads a job between its runs
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="invoices",instance="a"}', values: '1x8 0x40'}
      - {series: 'leaderelection_term{election="invoices",instance="a"}', values: '7x50'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '43200x50'}
    alert_rule_test: *none

  - name: two lead
    interval: 15s
    input_series:
      - {series: 'leaderelection_is_leader{election="reports",instance="a"}', values: '1x50'}
      - {series: 'leaderelection_is_leader{election="reports",instance="b"}', values: '0x7 1x43'}
      - {series: 'leaderelection_is_leader{election="reports",instance="c"}', values: '0x50'}
      - {series: 'leaderelection_is_leader{election="invoices",instance="d"}', values: '1x50'}
    alert_rule_test:
      - eval_time: 4m
        alertname: MoreThanOneLeader
        exp_alerts:
          - exp_labels: {election: reports, severity: page}
            exp_annotations: {summary: '2 instances lead reports: a b', runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#more-than-one-leader}

  - name: the leader changes every two minutes
    interval: 15s
    input_series:
      - {series: 'leaderelection_term{election="reports",instance="a"}', values: '1x7 2x7 3x7 4x7 5x7 6x7 7x7 8x7'}
      - {series: 'leaderelection_term{election="each-minute",instance="a"}', values: '1x3 2x3 3x3 4x3 5x3 6x3 7x3 8x3 9x3 10x3'}
      - {series: 'leaderelection_job_per_seconds{election="each-minute",instance="a"}', values: '30x30 stale'} # started anew
    alert_rule_test:
      - {eval_time: 5m, alertname: LeaderChangesOften}
      - eval_time: 10m
        alertname: LeaderChangesOften
        exp_alerts:
          - exp_labels: {election: reports, severity: warn}
            exp_annotations: {summary: reports has changed its leader 5 times in 10 minutes, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#leader-changes-often}

  - name: renewals fail, once and again and again
    interval: 15s
    input_series:
      - {series: 'leaderelection_renewal_failures_total{election="once",instance="a"}', values: '0x4 5x100'}
      - {series: 'leaderelection_renewal_failures_total{election="reports",instance="a"}', values: '0+1x100'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RenewalsFail}
      - eval_time: 12m
        alertname: RenewalsFail
        exp_alerts:
          - exp_labels: {election: reports, severity: warn}
            exp_annotations: {summary: The leader of reports has trouble renewing its lease, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#renewals-fail}

  - name: work does not stop
    interval: 15s
    input_series:
      - {series: 'leaderelection_draining{election="reports",instance="a"}', values: '0x4 1x50'}
      - {series: 'leaderelection_draining{election="reports",instance="b"}', values: '0x4 1x2 0x50'}
    alert_rule_test:
      - {eval_time: 2m, alertname: WorkDoesNotStop}
      - eval_time: 3m
        alertname: WorkDoesNotStop
        exp_alerts:
          - exp_labels: {election: reports, instance: a, severity: warn}
            exp_annotations:
              summary: The work of reports on a still runs, a minute after its term has ended
              runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#work-does-not-stop

  - name: the work of a leader gives no sign of life
    interval: 15s
    input_series:
      - {series: 'leaderelection_terms_ended_total{election="reports",instance="a",reason="stopped"}', values: '0x4 1x100'}
      - {series: 'leaderelection_terms_ended_total{election="reports",instance="b",reason="stuck"}', values: '0x20 1x84'}
    alert_rule_test:
      - {eval_time: 4m, alertname: WorkIsStuck}
      - eval_time: 6m
        alertname: WorkIsStuck
        exp_alerts:
          - exp_labels: {election: reports, severity: warn}
            exp_annotations:
              summary: The work of reports was stuck, and its leader has given up the lead
              runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#work-is-stuck
      - {eval_time: 22m, alertname: WorkIsStuck}

  - name: an hourly job takes 20 minutes
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="reports",instance="a"}', values: '0x80 3600x60 7200x60'}
      - {series: 'leaderelection_job_per_seconds{election="reports",instance="a"}', values: '1800x202'}
      - {series: 'leaderelection_has_leader{election="reports",instance="a"}', values: '0x59 1x18 0x40 1x18 0x60'}
    alert_rule_test:
      - {eval_time: 77m, alertname: JobNotDone}
      - {eval_time: 80m, alertname: JobNotDone}
      - {eval_time: 100m, alertname: JobNotDone}
      - {eval_time: 140m, alertname: JobNotDone}

  - name: a job hangs
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="a"}', values: '0x200'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '1800x200'}
      - {series: 'leaderelection_has_leader{election="invoices",instance="a"}', values: '0x59 1x140'}
    alert_rule_test:
      - {eval_time: 105m, alertname: JobNotDone}
      - eval_time: 2h
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: The last run of invoices began 2h 0m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#job-not-done}

  - name: a job is not run that is due each hour, and each instance has been started anew
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="a"}', values: '0x4 stale'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '1800x4 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="a"}', values: '0x60 3600x60'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="a"}', values: '1800x120'}
    alert_rule_test:
      - {eval_time: 1h, alertname: JobNotDone}
      - eval_time: 80m
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: The last run of invoices began 1h 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#job-not-done}

  - name: a job has failed, and another that had is done since, by an instance that was started anew
    interval: 15s
    input_series:
      - {series: 'leaderelection_job_last_run_failed{election="invoices",instance="a"}', values: '1x50'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="a"}', values: '1000x50'}
      - {series: 'leaderelection_job_last_run_failed{election="mails",instance="a"}', values: '1x50'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="a"}', values: '1000x50'}
      - {series: 'leaderelection_job_last_run_failed{election="mails",instance="b"}', values: '0x10 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="b"}', values: '2000x10 stale'}
    alert_rule_test:
      - eval_time: 5m
        alertname: JobFailed
        exp_alerts:
          - exp_labels: {election: invoices, instance: a, severity: warn}
            exp_annotations: {summary: The last run of invoices has failed, runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#job-failed}
