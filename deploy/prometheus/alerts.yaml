# Alerts for the metrics in docs/metrics.md. Have Prometheus load this file (rule_files), and scrape
# every instance, followers too. They are written for a scrape every 15 s; where yours is slower than
# every 20 s, make the "for" of MoreThanOneLeader three times as long as that.
#
# If one Prometheus scrapes several environments with elections of the same name, add the label
# that tells them apart to each "by (election …)" and "on (election …)", and to the queries in
# the summaries.
# Each runbook_url is to lead to your copy of docs/runbook.md: replace example.com/leaderelection.
groups:
  - name: leaderelection
    rules:
      # An election that nobody leads now: also if all of its instances are gone, for an hour. An instance
      # that has only other elections now is not gone: its election was renamed or removed. New pods have new
      # addresses, so label_replace takes those of one Deployment, or of one name, for the same instance.
      # Nobody leads a job between its runs.
      - alert: NobodyLeads
        expr: |
          max by (election) (leaderelection_is_leader or (
              label_replace(max_over_time(leaderelection_is_leader[1h]) unless ignoring (election) leaderelection_is_leader,
                "pods_of", "$1", "pod", "(.+?)(-[^-aeiou]{6,10}-[^-aeiou]{5})?")
              unless on (cluster, job, namespace, container, pods_of) label_replace(leaderelection_is_leader{pod!=""},
                "pods_of", "$1", "pod", "(.+?)(-[^-aeiou]{6,10}-[^-aeiou]{5})?")))
            unless on (election) max by (election) (leaderelection_is_leader) == 1
            unless on (election) max by (election) (last_over_time(leaderelection_job_per_seconds[1h]))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Nobody leads {{ $labels.election }}
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#nobody-leads

      # Instances are not scraped at the same moment. So a handover looks like two leaders for a while.
      - alert: MoreThanOneLeader
        expr: sum by (election) (leaderelection_is_leader) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: >-
            {{ $value }} instances lead {{ $labels.election }}:
            {{- range printf "leaderelection_is_leader{election=%q} == 1" $labels.election | query | sortByLabel "instance" }} {{ .Labels.instance }}
            {{- range printf "leaderelection_settings{election=%q,instance=%q,store_server!=''}" .Labels.election .Labels.instance | query }}
            (server {{ .Labels.store_server }}{{ with .Labels.store_database }}, database {{ . }}{{ end }}){{ end }}{{ end }}
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#more-than-one-leader

      # Others lead, so nothing else shows that this instance could not take over.
      - alert: InstanceCannotTakePart
        expr: |
          leaderelection_has_leader == 0
            and ignoring (lock_ttl, store_server, store_database) leaderelection_settings
            and on (election) max by (election) (leaderelection_is_leader) == 1
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} cannot take part in {{ $labels.election }}"
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#instance-cannot-take-part

      # What an instance doesn't know is empty. After a failover, all know the new server within seconds.
      - alert: SettingsDiffer
        expr: |
          count by (election) (count by (election, lock_ttl) (leaderelection_settings)) > 1
            or count by (election) (count by (election, store_server) (leaderelection_settings{store_server!=""})) > 1
            or count by (election) (count by (election, store_database) (leaderelection_settings{store_database!=""})) > 1
        for: 5m # or as long as a rollout takes that changes LockTTL
        labels: {severity: warn}
        annotations:
          summary: >-
            The instances of {{ $labels.election }} have different settings:
            {{- range printf "leaderelection_settings{election=%q}" $labels.election | query | sortByLabel "instance" }}
            {{ .Labels.instance }} (LockTTL {{ .Labels.lock_ttl }}
            {{- with .Labels.store_server }}, server {{ . }}{{ end }}{{ with .Labels.store_database }}, database {{ . }}{{ end }}){{ end }}
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#settings-differ

      # A rollout changes the leader too, and so does the balancer of shards. But they end, and give no
      # instance the lead again and again. So one instance must have begun four terms, or the changes
      # must have gone on for a quarter of an hour. Five minutes without a change end the alert.
      - alert: LeaderChangesOften
        expr: |
          changes(max by (election) (leaderelection_term)[10m:15s]) > 3
            and changes(max by (election) (leaderelection_term)[5m:15s]) > 0
            and (max by (election) (increase(leaderelection_terms_total[10m])) > 3.5
              or min_over_time(changes(max by (election) (leaderelection_term)[5m:15s])[15m:15s]) > 0)
            unless on (election) max by (election) (last_over_time(leaderelection_job_per_seconds[1h]))
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.election }} has changed its leader {{ $value }} times in 10 minutes"
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#leader-changes-often

      # Two minutes without a failure end a fault. The next one counts anew.
      - alert: RenewalsFail
        expr: sum by (election) (increase(leaderelection_renewal_failures_total[2m])) > 0
        for: 10m
        labels: {severity: warn}
        annotations:
          summary: The leader of {{ $labels.election }} has trouble renewing its lease
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#renewals-fail

      - alert: WorkIsStuck
        expr: sum by (election) (increase(leaderelection_terms_ended_total{reason="stuck"}[15m])) > 0
        labels: {severity: warn}
        annotations:
          summary: The work of {{ $labels.election }} was stuck, and its leader has given up the lead
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#work-is-stuck

      - alert: WorkDoesNotStop
        expr: leaderelection_draining == 1
        for: 1m # or longer than your --grace or WithDrainTimeout: until then, a leader may finish its work
        labels: {severity: warn}
        annotations:
          summary: The work of {{ $labels.election }} on {{ $labels.instance }} still runs, a minute after its term has ended
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#work-does-not-stop

      # A run counts for half of the time between two runs, as docs/jobs.md advises. The next one
      # is late after 2.2 times that: a nightly job after 26 hours. What is known is when the last
      # run began that is done. So the limit is 3.5 times that while somebody is at the next one,
      # which may then take three quarters of the time between two. Runs are remembered for two
      # days, also if every instance was started anew since. leader status goes by the same limits.
      #
      # That fits runs that are evenly apart. For a job of weekdays, say, put {election!="reports"}
      # behind each metric here, and give it a rule of its own, with its longest pause:
      #   expr: time() - max(last_over_time(leaderelection_job_last_run_timestamp_seconds{election="reports"}[4d])) > 75 * 3600
      - alert: JobNotDone
        expr: |
          time() - max by (election) (last_over_time(leaderelection_job_last_run_timestamp_seconds[2d]))
            > (3.5 * max by (election) (last_over_time(leaderelection_job_per_seconds[2d]))
                and (max by (election) (leaderelection_is_leader) or max by (election) (leaderelection_has_leader)) == 1
              or 2.2 * max by (election) (last_over_time(leaderelection_job_per_seconds[2d])))
        for: 10m # a run that has just ended may not be known yet
        labels: {severity: page}
        annotations:
          summary: The last run of {{ $labels.election }} began {{ $value | humanizeDuration }} ago
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#job-not-done

      # Instances that have not asked for the job since know older runs only.
      - alert: JobFailed
        expr: |
          leaderelection_job_last_run_failed == 1
            and on (election, instance) leaderelection_job_last_run_timestamp_seconds
            == on (election) group_left max by (election) (last_over_time(leaderelection_job_last_run_timestamp_seconds[2d]))
        labels: {severity: warn}
        annotations:
          summary: The last run of {{ $labels.election }} has failed
          runbook_url: https://example.com/leaderelection/blob/main/docs/runbook.md#job-failed
