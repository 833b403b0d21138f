# promtool test rules overdue_jobs_test.yaml
#
# promtool ignores the interval of a group, so the tests of JobNotDone need their own file.
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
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

  - name: an hourly job is next due after a break of four hours, and another was monthly until its last run
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="a"}', values: '0x300'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="a"}', values: '14400x300'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '1800x300'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="a"}', values: '0x4 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="a"}', values: '2592000x4 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="b"}', values: '_x180 10800x120'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="b"}', values: '_x180 14400x120'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="b"}', values: '_x180 1800x120'}
    alert_rule_test:
      - {eval_time: 255m, alertname: JobNotDone}
      - eval_time: 260m
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: Job invoices is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}
          - exp_labels: {election: mails, severity: page}
            exp_annotations: {summary: Job mails is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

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
            exp_annotations: {summary: Job invoices is overdue; it was due 1h 0m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: an hourly job does not run, and every instance has restarted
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
            exp_annotations: {summary: Job invoices is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: a new job misses its first time, with and without running instances, and another has its first run
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="a"}', values: '3600x90'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '1800x90'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="a"}', values: '3600x4 stale'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="a"}', values: '1800x4 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="reports",instance="a"}', values: '3600x4 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="reports",instance="b"}', values: '3600x60 7200x30'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="reports",instance="b"}', values: '_x61 3600x30'}
      - {series: 'leaderelection_job_per_seconds{election="reports",instance="b"}', values: '1800x90'}
    alert_rule_test:
      - {eval_time: 30m, alertname: JobNotDone}
      - {eval_time: 75m, alertname: JobNotDone}
      - eval_time: 80m
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: Job invoices is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}
          - exp_labels: {election: mails, severity: page}
            exp_annotations: {summary: Job mails is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: the first run of a job hangs, and another job without a schedule has completed its second attempt
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="a"}', values: '3600x120'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="a"}', values: '1800x120'}
      - {series: 'leaderelection_is_leader{election="invoices",instance="a"}', values: '0x59 1x60'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="a"}', values: '60x4 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="b"}', values: '_x5 0x120'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="b"}', values: '_x5 300x120'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="b"}', values: '43200x120'}
    alert_rule_test:
      - {eval_time: 110m, alertname: JobNotDone}
      - eval_time: 2h
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: Job invoices is overdue; it was due 1h 0m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: a deployment makes one job less frequent, and another more frequent
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="old"}', values: '0x9 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="old"}', values: '3600x9 stale'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="old"}', values: '1800x9 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="new"}', values: '_x10 0x90'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="new"}', values: '_x10 604800x90'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="new"}', values: '_x10 302400x90'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="old"}', values: '0x9 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="old"}', values: '604800x9 stale'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="old"}', values: '302400x9 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="mails",instance="new"}', values: '_x10 0x90'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="mails",instance="new"}', values: '_x10 3600x90'}
      - {series: 'leaderelection_job_per_seconds{election="mails",instance="new"}', values: '_x10 1800x90'}
    alert_rule_test:
      - {eval_time: 75m, alertname: JobNotDone}
      - eval_time: 80m
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: mails, severity: page}
            exp_annotations: {summary: Job mails is overdue; it was due 20m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: a deployment replaces the instance of a job that has failed and is overdue
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="old"}', values: '0x79 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="old"}', values: '3600x79 stale'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="old"}', values: '1800x79 stale'}
      - {series: 'leaderelection_job_last_run_failed{election="invoices",instance="old"}', values: '1x79 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="new"}', values: '_x82 0x10'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="new"}', values: '_x82 3600x10'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="new"}', values: '_x82 1800x10'}
      - {series: 'leaderelection_job_last_run_failed{election="invoices",instance="new"}', values: '_x82 1x10'}
    alert_rule_test:
      - eval_time: 83m
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: Job invoices is overdue; it was due 23m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}

  - name: a deployment interrupts a run, and the next attempt hangs
    interval: 1m
    input_series:
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="old"}', values: '0x64 3600 stale'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="old"}', values: '3600x64 7200 stale'}
      - {series: 'leaderelection_job_last_run_timestamp_seconds{election="invoices",instance="new"}', values: '_x66 0x60'}
      - {series: 'leaderelection_job_next_due_timestamp_seconds{election="invoices",instance="new"}', values: '_x66 3600x60'}
      - {series: 'leaderelection_job_per_seconds{election="invoices",instance="new"}', values: '_x66 1800x60'}
      - {series: 'leaderelection_is_leader{election="invoices",instance="new"}', values: '_x66 1x60'}
    alert_rule_test:
      - eval_time: 2h
        alertname: JobNotDone
        exp_alerts:
          - exp_labels: {election: invoices, severity: page}
            exp_annotations: {summary: Job invoices is overdue; it was due 1h 0m 0s ago, runbook_url: https://example.com/leaderelection/blob/main/docs/operations/runbook.md#job-not-done}
