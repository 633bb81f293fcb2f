# Alerts for twothirds clusters; see docs/monitoring.md. The replicas of one cluster must share a job label that no
# other cluster has. The rules use replica_id, because Thanos is often set up to remove the label replica.
# The table in docs/monitoring.md is generated from this file: go test ./internal/dev/doctable -rewrite
groups:
  - name: twothirds
    rules:
      - alert: TwothirdsByzantineReplica
        expr: count by (job, culprit) (twothirds_evidence > 0)
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.culprit }} of {{ $labels.job }} is Byzantine; replicas that report proof: {{ $value }}.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/members.md#find-a-faulty-member

      - alert: TwothirdsWrongReplies
        # Only clients count wrong replies, so this rule needs the metrics of a gateway or a client.
        expr: sum by (job, peer) (increase(twothirds_client_peer_wrong_replies_total[10m])) > 10
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.peer }} sends wrong results to clients of {{ $labels.job }}.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#recover-a-diverged-replica

      - alert: TwothirdsNoQuorum
        # Replicas that are down, starting, stuck or no longer discovered report no margin. The rule remembers a
        # cluster for 24 hours after its last scrape.
        expr: group by (job) (last_over_time(twothirds_running[24h])) unless on (job) twothirds_fault_margin >= 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No replica of {{ $labels.job }} reports a quorum.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided

      - alert: TwothirdsAllTargetsDown
        expr: max by (job) (up{job=~".*twothirds.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus can scrape no target of {{ $labels.job }}.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable

      - alert: TwothirdsNoTargets
        expr: absent(up{job=~".*twothirds.*"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus has no target in any job with twothirds in its name.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#set-up-prometheus-and-grafana

      - alert: TwothirdsProblem
        expr: twothirds_problem == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} has a problem ({{ $labels.kind }}); its /status has the details.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#problems

      - alert: TwothirdsFilesDeleted
        expr: twothirds_problem{kind="deleted"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'Files of replica {{ $labels.replica_id }} of {{ $labels.job }} have been deleted or replaced. Do not stop it.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#files-are-deleted-under-a-running-replica

      - alert: TwothirdsSignerFailing
        expr: twothirds_signer_failing == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} cannot sign, because its external signer fails.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/keys.md#when-the-signer-fails

      - alert: TwothirdsDiskStuck
        expr: twothirds_log_write_age_seconds > 10
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} waits for a write to its log that does not return.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-stuck

      - alert: TwothirdsLoopStuck
        expr: twothirds_loop_age_seconds > 10 unless twothirds_signer_failing == 1 unless twothirds_log_write_age_seconds > 10
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} does not run its protocol loop.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-stuck

      - alert: TwothirdsReplicaNotReady
        expr: twothirds_ready == 0 unless twothirds_is_learner == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} is not ready.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#health-checks

      - alert: TwothirdsFaultMarginLow
        expr: max by (job) (twothirds_fault_margin) >= 0 < max by (job) (twothirds_faults_tolerated)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The fault margin of {{ $labels.job }} is down to {{ $value }}. At 0, one more failure stalls it.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable

      - alert: TwothirdsReplicaPartitioned
        expr: twothirds_fault_margin < 0 and on (job) max by (job) (twothirds_fault_margin) >= 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} runs but is cut off from the quorum.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable

      - alert: TwothirdsReplicaUnreachable
        expr: avg by (job, peer) (twothirds_peer_responsive) < 0.5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.peer }} of {{ $labels.job }} does not answer most of its peers.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable

      - alert: TwothirdsTargetDown
        expr: up{job=~".*twothirds.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus cannot scrape {{ $labels.instance }} of {{ $labels.job }}.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable

      - alert: TwothirdsReplicaStopped
        expr: |
          last_over_time(twothirds_stopped{reason=~"disk|application|protocol"}[1h])
          unless on (job, replica_id) twothirds_running == 1
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} has stopped because of a fault ({{ $labels.reason }}).'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#check-a-replicas-directory

      - alert: TwothirdsReplicaRestarting
        expr: resets(twothirds_verified_signatures_total[15m]) > 2
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} has restarted {{ $value }} times in 15 minutes.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#check-a-replicas-directory

      - alert: TwothirdsReplicaIsLearner
        expr: twothirds_is_learner == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} is a learner and counts as failed.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#replace-a-failed-disk

      - alert: TwothirdsReplicaLagging
        expr: twothirds_executed_block < on (job) group_left quantile by (job) (0.5, twothirds_executed_block offset 1m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} is more than a minute behind the others.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow

      - alert: TwothirdsReplicaStalled
        # If clients do not sign, an idle backup can hold a request whose client has given up.
        expr: |
          min_over_time(twothirds_pending_requests[2m]) > 0 and changes(twothirds_executed_block[2m]) == 0
          unless ignoring (condition) twothirds_condition{condition="idle"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} has pending requests and executes nothing.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided

      - alert: TwothirdsFrequentViewChanges
        # Under load the primary rotates, so only the reasons that show a failure count.
        expr: sum by (job, replica_id) (increase(twothirds_view_changes_total{reason=~"timeout|slow_primary|neglect|no_new_view|requested_by_others"}[10m])) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} keeps changing views.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow

      - alert: TwothirdsTermExceeded
        # One member leads only once in each round of terms, which is too rare for the rule above.
        expr: max by (job) (increase(twothirds_view_changes_total{reason="slow_primary"}[30m])) > 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A primary of {{ $labels.job }} keeps exceeding its term.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-primary-exceeds-its-term

      - alert: TwothirdsShortTerms
        # Each member's count is the median over the targets, which a faulty replica cannot forge. If all terms are short,
        # the cause is not a primary.
        expr: |
          quantile by (job, primary) (0.5, max by (job, instance, primary) (increase(twothirds_primary_short_terms_total[30m])))
          > on (job) group_left 3 + 2 * quantile by (job) (
            0.5, quantile by (job, primary) (0.5, max by (job, instance, primary) (increase(twothirds_primary_short_terms_total[30m])))
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Complaints keep ending the terms of replica {{ $labels.primary }} of {{ $labels.job }}, unlike the others.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#terms-are-short

      - alert: TwothirdsSlowPrimary
        # The replicas that find the member slow have more voting power than f. One that is scraped twice counts once.
        # A faulty replica can forge any value and any label except job and instance. So a report has the power that its
        # own target states, each target has one say about f, and one target is not enough.
        expr: |
          sum by (job, primary) (
            max by (job, replica_id, primary) (
              (twothirds_primary_slow == 1)
              * on (job, instance, replica_id) group_left max by (job, instance, replica_id) (twothirds_voting_power > 0)
            )
          )
          > on (job) group_left quantile by (job) (0.5, max by (job, instance) (twothirds_faults_tolerated))
          and count by (job, primary) (max by (job, instance, primary) (twothirds_primary_slow == 1)) > 1
        for: 1m
        labels:
          severity: info
        annotations:
          summary: 'Requests wait far longer under replica {{ $labels.primary }} of {{ $labels.job }} than under others. It may only be distant, or starved by its predecessor.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#slow-primaries

      - alert: TwothirdsStatesDiffer
        expr: twothirds_checkpoint_disputed == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} sees different application states at a checkpoint.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#recover-a-diverged-replica

      - alert: TwothirdsCompactionBlocked
        expr: twothirds_compaction_blocked == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} cannot compact its log because of its snapshots ({{ $labels.reason }}).'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#have-snapshots-tested

      - alert: TwothirdsDiskFillingUp
        expr: |
          twothirds_disk_free_bytes < 256 * 2^20
          or (
            twothirds_disk_free_bytes < ignoring (kind) sum without (kind) (twothirds_disk_used_bytes)
            and predict_linear(twothirds_disk_free_bytes[1h], 4 * 3600) < 0
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} has only {{ $value | humanize1024 }}B of disk space left.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk

      - alert: TwothirdsDiskFull
        expr: |
          group by (job, instance, replica_id) (
            twothirds_disk_free_bytes < 64 * 2^20
            or (
              (last_over_time(twothirds_stopped{reason="disk_full"}[1h]) or last_over_time(twothirds_disk_free_bytes[1h]) < 64 * 2^20)
              unless on (job, replica_id) twothirds_running == 1
            )
          )
        labels:
          severity: critical
        annotations:
          summary: 'The disk of replica {{ $labels.replica_id }} of {{ $labels.job }} is full.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk

      - alert: TwothirdsSlowDisk
        expr: histogram_quantile(0.99, rate(twothirds_log_sync_duration_seconds_bucket[5m])) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} needs {{ $value | humanizeDuration }} for its slowest syncs.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow

      - alert: TwothirdsSessionsFull
        expr: rate(twothirds_rejected_requests_total{reason="sessions_full"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Replica {{ $labels.replica_id }} of {{ $labels.job }} rejects new clients because its session table is full.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/configuration.md

      - alert: TwothirdsFewChangesLeft
        expr: min by (job) (twothirds_member_changes_left and 3 * twothirds_member_changes_left < twothirds_epoch)
        labels:
          severity: warning
        annotations:
          summary: 'The members of {{ $labels.job }} can change only {{ $value }} more times.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/members.md#the-limit-of-changes

      - alert: TwothirdsKeyStoreFillingUp
        expr: |
          twothirds_http_idempotency_bytes > 0.8 * twothirds_http_idempotency_limit_bytes
          or predict_linear(twothirds_http_idempotency_bytes[15m], 3600) > twothirds_http_idempotency_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The store of idempotency keys at {{ $labels.instance }} is filling up.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#size-the-store-of-keys

      - alert: TwothirdsKeyStoreFailing
        expr: increase(twothirds_http_idempotency_failures_total[5m]) > 0
        labels:
          severity: critical
        annotations:
          summary: 'The store of idempotency keys at {{ $labels.instance }} is {{ $labels.reason }}.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#when-the-store-of-keys-fails

      - alert: TwothirdsCertificateNotReloaded
        expr: increase(twothirds_certificate_reload_failures_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot reload its {{ $labels.role }} certificate.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#renew-a-certificate

      - alert: TwothirdsCertificateExpiring
        expr: twothirds_certificate_expiring == 1
        labels:
          severity: critical
        annotations:
          summary: 'The {{ $labels.role }} certificate of {{ $labels.instance }} is about to expire or is not valid.'
          runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#renew-a-certificate
