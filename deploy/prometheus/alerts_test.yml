# Run with: promtool test rules alerts_test.yml
# An entry without exp_alerts says that the alert does not fire.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  # Two replicas obtain proof against replica 3, which also sends wrong results.
  - interval: 1m
    input_series:
      - series: 'twothirds_evidence{job="twothirds", replica_id="0", culprit="3", instance="r0"}'
        values: 0 0 1x20
      - series: 'twothirds_evidence{job="twothirds", replica_id="1", culprit="3", instance="r1"}'
        values: 0 0 2x20
      - series: 'twothirds_evidence{job="twothirds", replica_id="2", culprit="3", instance="r2"}'
        values: 0x22
      - series: 'twothirds_client_peer_wrong_replies_total{job="twothirds", peer="3"}'
        values: 0 0 0+5x20
      - series: 'twothirds_client_peer_wrong_replies_total{job="twothirds", peer="2"}'
        values: 0 1x21
    alert_rule_test:
      - alertname: TwothirdsByzantineReplica
        eval_time: 1m
      - alertname: TwothirdsByzantineReplica
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: "twothirds", culprit: "3", severity: "critical"}
            exp_annotations:
              summary: "Replica 3 of twothirds is Byzantine; replicas that report proof: 2."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/members.md#find-a-faulty-member
      - alertname: TwothirdsWrongReplies
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: "twothirds", peer: "3", severity: "warning"}
            exp_annotations:
              summary: "Replica 3 sends wrong results to clients of twothirds."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#recover-a-diverged-replica

  # Replica 2 is cut off at minute 2, and the others lose their quorum at minute 10.
  - interval: 1m
    input_series:
      - series: 'twothirds_fault_margin{job="twothirds", replica_id="0", instance="r0"}'
        values: 1 1 0x7 -1x5
      - series: 'twothirds_fault_margin{job="twothirds", replica_id="1", instance="r1"}'
        values: 1 1 0x7 -1x5
      - series: 'twothirds_fault_margin{job="twothirds", replica_id="2", instance="r2"}'
        values: 1 1 -2x13
      - series: 'twothirds_running{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x15
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x15
      - series: 'twothirds_peer_responsive{job="twothirds", replica_id="0", peer="2", instance="r0"}'
        values: 1 1 0x13
      - series: 'twothirds_peer_responsive{job="twothirds", replica_id="1", peer="2", instance="r1"}'
        values: 1 1 0x13
      - series: 'twothirds_peer_responsive{job="twothirds", replica_id="1", peer="0", instance="r1"}'
        values: 1x15
      - series: 'twothirds_peer_responsive{job="twothirds", replica_id="2", peer="0", instance="r2"}'
        values: 1 1 0x13
    alert_rule_test:
      - alertname: TwothirdsReplicaPartitioned
        eval_time: 1m
      - alertname: TwothirdsFaultMarginLow
        eval_time: 6m
      - alertname: TwothirdsReplicaPartitioned
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "2", instance: "r2", severity: "critical"}
            exp_annotations:
              summary: "Replica 2 of twothirds runs but is cut off from the quorum."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable
      - alertname: TwothirdsReplicaUnreachable
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: "twothirds", peer: "2", severity: "warning"}
            exp_annotations:
              summary: "Replica 2 of twothirds does not answer most of its peers."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable
      - alertname: TwothirdsFaultMarginLow
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "warning"}
            exp_annotations:
              summary: "The fault margin of twothirds is down to 0. At 0, one more failure stalls it."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable
      - alertname: TwothirdsNoQuorum
        eval_time: 9m
      - alertname: TwothirdsNoQuorum
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "critical"}
            exp_annotations:
              summary: "No replica of twothirds reports a quorum."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided
      - alertname: TwothirdsReplicaPartitioned
        eval_time: 12m

  # The disk of replica 0 fills up between two scrapes. The replica reports that once, and runs again at minute 20.
  - interval: 1m
    input_series:
      - series: 'twothirds_disk_free_bytes{job="twothirds", replica_id="0", instance="r0"}'
        values: 9000000000x2 stale _x15 9000000000x5
      - series: 'twothirds_running{job="twothirds", replica_id="0", instance="r0"}'
        values: 1 1 0 stale _x16 1x5
      - series: 'twothirds_stopped{job="twothirds", replica_id="0", reason="disk_full", instance="r0"}'
        values: _ _ 1 stale
      - series: 'up{job="twothirds", instance="r0"}'
        values: 1x2 0x16 1x5
      - series: 'up{job="other", instance="x"}'
        values: 0x25
    alert_rule_test:
      - alertname: TwothirdsDiskFull
        eval_time: 1m
      - alertname: TwothirdsDiskFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "critical"}
            exp_annotations:
              summary: "The disk of replica 0 of twothirds is full."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk
      - alertname: TwothirdsTargetDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: "twothirds", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Prometheus cannot scrape r0 of twothirds."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable
      - alertname: TwothirdsReplicaStopped
        eval_time: 15m
      - alertname: TwothirdsDiskFull
        eval_time: 21m

  # Replica 0 runs out of space and is not scraped again. Replica 1 is shut down with space left.
  - interval: 1m
    input_series:
      - series: 'twothirds_disk_free_bytes{job="twothirds", replica_id="0", instance="r0"}'
        values: 209715200x7 1000 stale
      - series: 'twothirds_disk_free_bytes{job="twothirds", replica_id="1", instance="r1"}'
        values: 9000000000x7 stale
      - series: 'twothirds_running{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x8 stale
      - series: 'twothirds_running{job="twothirds", replica_id="1", instance="r1"}'
        values: 1x7 stale
    alert_rule_test:
      - alertname: TwothirdsDiskFillingUp
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds has only 200MiB of disk space left."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk
      - alertname: TwothirdsDiskFull
        eval_time: 6m
      - alertname: TwothirdsDiskFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "critical"}
            exp_annotations:
              summary: "The disk of replica 0 of twothirds is full."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk
      - alertname: TwothirdsDiskFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "critical"}
            exp_annotations:
              summary: "The disk of replica 0 of twothirds is full."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk

  # Both logs grow by 16 MiB a minute, but only replica 0 uses more than is free.
  - interval: 1m
    input_series:
      - series: 'twothirds_disk_free_bytes{job="twothirds", replica_id="0", instance="r0"}'
        values: 2147483648-16777216x64
      - series: 'twothirds_disk_free_bytes{job="twothirds", replica_id="1", instance="r1"}'
        values: 2147483648-16777216x64
      - series: 'twothirds_disk_used_bytes{job="twothirds", replica_id="0", kind="log", instance="r0"}'
        values: 4294967296+16777216x64
      - series: 'twothirds_disk_used_bytes{job="twothirds", replica_id="1", kind="log", instance="r1"}'
        values: 0+1000x64
    alert_rule_test:
      - alertname: TwothirdsDiskFillingUp
        eval_time: 64m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds has only 1GiB of disk space left."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#size-the-disk

  # The application stops replica 0, replica 1 is closed, and replica 2 keeps restarting.
  - interval: 1m
    input_series:
      - series: 'twothirds_stopped{job="twothirds", replica_id="0", reason="application", instance="r0"}'
        values: 1 stale
      - series: 'twothirds_stopped{job="twothirds", replica_id="1", reason="closed", instance="r1"}'
        values: 1 stale
      - series: 'twothirds_verified_signatures_total{job="twothirds", replica_id="0", instance="r0"}'
        values: 0+9x9
      - series: 'twothirds_verified_signatures_total{job="twothirds", replica_id="1", instance="r1"}'
        values: 9 9 0+9x7
      - series: 'twothirds_verified_signatures_total{job="twothirds", replica_id="2", instance="r2"}'
        values: 9 1 9 1 9 1x4
    alert_rule_test:
      - alertname: TwothirdsReplicaStopped
        eval_time: 9m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", reason: "application", severity: "critical"}
            exp_annotations:
              summary: "Replica 0 of twothirds has stopped because of a fault (application)."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#check-a-replicas-directory
      - alertname: TwothirdsReplicaRestarting
        eval_time: 9m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "2", instance: "r2", severity: "warning"}
            exp_annotations:
              summary: "Replica 2 of twothirds has restarted 3 times in 15 minutes."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#check-a-replicas-directory

  # Replica 2 executes nothing. Replica 1 only seems behind, because it is scraped earlier.
  - interval: 1m
    input_series:
      - series: 'twothirds_executed_block{job="twothirds", replica_id="0", instance="r0"}'
        values: 5000+6000x10
      - series: 'twothirds_executed_block{job="twothirds", replica_id="1", instance="r1"}'
        values: 1000+6000x10
      - series: 'twothirds_executed_block{job="twothirds", replica_id="2", instance="r2"}'
        values: 100x10
      - series: 'twothirds_pending_requests{job="twothirds", replica_id="0", instance="r0"}'
        values: 5x10
      - series: 'twothirds_pending_requests{job="twothirds", replica_id="1", instance="r1"}'
        values: 5x10
      - series: 'twothirds_pending_requests{job="twothirds", replica_id="2", instance="r2"}'
        values: 5x10
    alert_rule_test:
      - alertname: TwothirdsReplicaLagging
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "2", instance: "r2", severity: "warning"}
            exp_annotations:
              summary: "Replica 2 of twothirds is more than a minute behind the others."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow
      - alertname: TwothirdsReplicaStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "2", instance: "r2", severity: "critical"}
            exp_annotations:
              summary: "Replica 2 of twothirds has pending requests and executes nothing."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided

  # An idle backup holds an unsigned request that its client has abandoned.
  - interval: 1m
    input_series:
      - series: 'twothirds_executed_block{job="twothirds", replica_id="1", instance="r1"}'
        values: 100x10
      - series: 'twothirds_pending_requests{job="twothirds", replica_id="1", instance="r1"}'
        values: 1x10
      - series: 'twothirds_condition{job="twothirds", replica_id="1", instance="r1", condition="idle"}'
        values: 1x10
    alert_rule_test:
      - alertname: TwothirdsReplicaStalled
        eval_time: 8m

  # Views time out at replica 0. Those of replica 1 end in a rolling restart.
  - interval: 1m
    input_series:
      - series: 'twothirds_view_changes_total{job="twothirds", replica_id="0", reason="timeout", instance="r0"}'
        values: 0+1x12
      - series: 'twothirds_view_changes_total{job="twothirds", replica_id="1", reason="resigned", instance="r1"}'
        values: 0+1x12
    alert_rule_test:
      - alertname: TwothirdsFrequentViewChanges
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds keeps changing views."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow

  # Two clusters rotate their primaries. One skips a member that is down, and in the other a member never hands over.
  - interval: 3m
    input_series:
      - series: 'twothirds_view_changes_total{job="skipping", replica_id="0", reason="term_ended", instance="r0"}'
        values: 0+6x10
      - series: 'twothirds_view_changes_total{job="skipping", replica_id="0", reason="primary_down", instance="r0"}'
        values: 0+2x10
      - series: 'twothirds_view_changes_total{job="twothirds", replica_id="0", reason="term_ended", instance="r0"}'
        values: 0+5x10
      - series: 'twothirds_view_changes_total{job="twothirds", replica_id="0", reason="slow_primary", instance="r0"}'
        values: 0+1x10
    alert_rule_test:
      - alertname: TwothirdsFrequentViewChanges
        eval_time: 30m
      - alertname: TwothirdsTermExceeded
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "warning"}
            exp_annotations:
              summary: "A primary of twothirds keeps exceeding its term."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-primary-exceeds-its-term

  # Each term of replica 1 ends early, and one target says so of replica 2. In the other cluster, all terms are short.
  - interval: 3m
    input_series:
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="0", instance="r0"}'
        values: 0+0x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="1", instance="r0"}'
        values: 0+2x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="2", instance="r0"}'
        values: 0+0x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="0", instance="r1"}'
        values: 0+0x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="1", instance="r1"}'
        values: 0+2x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="2", instance="r1"}'
        values: 0+0x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="0", instance="r2"}'
        values: 0+0x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="1", instance="r2"}'
        values: 0+2x10
      - series: 'twothirds_primary_short_terms_total{job="twothirds", primary="2", instance="r2"}'
        values: 0+100x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="0", instance="r0"}'
        values: 0+20x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="1", instance="r0"}'
        values: 0+22x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="2", instance="r0"}'
        values: 0+20x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="0", instance="r1"}'
        values: 0+20x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="1", instance="r1"}'
        values: 0+22x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="2", instance="r1"}'
        values: 0+20x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="0", instance="r2"}'
        values: 0+20x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="1", instance="r2"}'
        values: 0+22x10
      - series: 'twothirds_primary_short_terms_total{job="crowded", primary="2", instance="r2"}'
        values: 0+20x10
    alert_rule_test:
      - alertname: TwothirdsShortTerms
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: "twothirds", primary: "1", severity: "warning"}
            exp_annotations:
              summary: "Complaints keep ending the terms of replica 1 of twothirds, unlike the others."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#terms-are-short

  # With f = 2, voting power 3 finds replica 4 slow for a while. Only power 2 says so of replica 3, and replica 1 is scraped twice.
  - interval: 1m
    input_series:
      - series: 'twothirds_voting_power{job="twothirds", replica_id="0", instance="r0"}'
        values: 2x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="0", instance="r0"}'
        values: 2x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="1", instance="r1"}'
        values: 1x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="1", instance="r1"}'
        values: 2x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="2", instance="r2"}'
        values: 1x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="2", instance="r2"}'
        values: 2x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="1", instance="again"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="0", primary="4", instance="r0"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="1", primary="4", instance="r1"}'
        values: 1x5 0x3
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="0", primary="3", instance="r0"}'
        values: 0x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="1", primary="3", instance="r1"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="1", primary="3", instance="again"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="2", primary="3", instance="r2"}'
        values: 1x9
    alert_rule_test:
      - alertname: TwothirdsSlowPrimary
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: "twothirds", primary: "4", severity: "info"}
            exp_annotations:
              summary: "Requests wait far longer under replica 4 of twothirds than under others. It may only be distant, or starved by its predecessor."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#slow-primaries
      - alertname: TwothirdsSlowPrimary
        eval_time: 8m

  # The target r1 forges series, so as to hide that replicas 2 and 3 find it slow, and to have replica 0 named.
  - interval: 1m
    input_series:
      - series: 'twothirds_voting_power{job="twothirds", replica_id="2", instance="r2"}'
        values: 1x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="2", instance="r2"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="2", primary="1", instance="r2"}'
        values: 1x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="3", instance="r3"}'
        values: 1x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="3", instance="r3"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="3", primary="1", instance="r3"}'
        values: 1x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="1", instance="r1"}'
        values: 99x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="2", instance="r1"}'
        values: 0x9
      - series: 'twothirds_voting_power{job="twothirds", replica_id="4", instance="r1"}'
        values: -99x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="1", instance="r1"}'
        values: 9x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="1", primary="0", instance="r1"}'
        values: 1x9
      - series: 'twothirds_faults_tolerated{job="twothirds", replica_id="2", instance="r1"}'
        values: 9x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="2", primary="0", instance="r1"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="2", primary="1", instance="r1"}'
        values: 1x9
      - series: 'twothirds_primary_slow{job="twothirds", replica_id="4", primary="1", instance="r1"}'
        values: 1x9
    alert_rule_test:
      - alertname: TwothirdsSlowPrimary
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: "twothirds", primary: "1", severity: "info"}
            exp_annotations:
              summary: "Requests wait far longer under replica 1 of twothirds than under others. It may only be distant, or starved by its predecessor."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#slow-primaries

  # Replica 0 has lasting problems, and replica 1 has short ones.
  - interval: 1m
    input_series:
      - series: 'twothirds_is_learner{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x9
      - series: 'twothirds_is_learner{job="twothirds", replica_id="1", instance="r1"}'
        values: 0x9
      - series: 'twothirds_checkpoint_disputed{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x9
      - series: 'twothirds_checkpoint_disputed{job="twothirds", replica_id="1", instance="r1"}'
        values: 0x7 1 0
      - series: 'twothirds_compaction_blocked{job="twothirds", replica_id="0", reason="differ", instance="r0"}'
        values: 1x9
      - series: 'twothirds_compaction_blocked{job="twothirds", replica_id="1", reason="differ", instance="r1"}'
        values: 0x7 1 0
      - series: 'twothirds_rejected_requests_total{job="twothirds", replica_id="0", reason="sessions_full", instance="r0"}'
        values: 0+5x9
      - series: 'twothirds_rejected_requests_total{job="twothirds", replica_id="1", reason="sessions_full", instance="r1"}'
        values: 0 5x8
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="0", le="0.5", instance="r0"}'
        values: 0x9
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="1", le="0.5", instance="r1"}'
        values: 0+100x9
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="0", le="1", instance="r0"}'
        values: 0+100x9
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="1", le="1", instance="r1"}'
        values: 0+100x9
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="0", le="+Inf", instance="r0"}'
        values: 0+100x9
      - series: 'twothirds_log_sync_duration_seconds_bucket{job="twothirds", replica_id="1", le="+Inf", instance="r1"}'
        values: 0+100x9
    alert_rule_test:
      - alertname: TwothirdsReplicaIsLearner
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds is a learner and counts as failed."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#replace-a-failed-disk
      - alertname: TwothirdsStatesDiffer
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "critical"}
            exp_annotations:
              summary: "Replica 0 of twothirds sees different application states at a checkpoint."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/operations.md#recover-a-diverged-replica
      - alertname: TwothirdsCompactionBlocked
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", reason: "differ", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds cannot compact its log because of its snapshots (differ)."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#have-snapshots-tested
      - alertname: TwothirdsSessionsFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", reason: "sessions_full", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds rejects new clients because its session table is full."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/configuration.md
      - alertname: TwothirdsSlowDisk
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds needs 995ms for its slowest syncs."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#the-cluster-is-slow

  # The history of four members passes three quarters of its limit.
  - interval: 1m
    input_series:
      - series: 'twothirds_epoch{job="twothirds", replica_id="0", instance="r0"}'
        values: 3120 3121
      - series: 'twothirds_member_changes_left{job="twothirds", replica_id="0", instance="r0"}'
        values: 1040 1039
    alert_rule_test:
      - alertname: TwothirdsFewChangesLeft
        eval_time: 0m
      - alertname: TwothirdsFewChangesLeft
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "warning"}
            exp_annotations:
              summary: "The members of twothirds can change only 1039 more times."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/members.md#the-limit-of-changes

  # Replica 0 goes down at minute 2, and the last replica at minute 6.
  - interval: 1m
    input_series:
      - series: 'up{job="twothirds", instance="r0"}'
        values: 1 1 0x10
      - series: 'up{job="twothirds", instance="r1"}'
        values: 1x5 0x6
      - series: 'twothirds_running{job="twothirds", replica_id="1", instance="r1"}'
        values: 1x5 stale
      - series: 'twothirds_fault_margin{job="twothirds", replica_id="1", instance="r1"}'
        values: 0x5 stale
    alert_rule_test:
      - alertname: TwothirdsAllTargetsDown
        eval_time: 5m
      - alertname: TwothirdsNoQuorum
        eval_time: 5m
      - alertname: TwothirdsAllTargetsDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "critical"}
            exp_annotations:
              summary: "Prometheus can scrape no target of twothirds."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-unreachable
      - alertname: TwothirdsNoQuorum
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "critical"}
            exp_annotations:
              summary: "No replica of twothirds reports a quorum."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided
      - alertname: TwothirdsNoTargets
        eval_time: 10m

  # The targets of one cluster vanish at minute 2, and those of the last one at minute 11.
  - interval: 1m
    input_series:
      - series: 'up{job="twothirds", instance="r0"}'
        values: 1 1 stale
      - series: 'twothirds_running{job="twothirds", replica_id="0", instance="r0"}'
        values: 1 1 stale
      - series: 'twothirds_fault_margin{job="twothirds", replica_id="0", instance="r0"}'
        values: 1 1 stale
      - series: 'up{job="twothirds-b", instance="r1"}'
        values: 1x10 stale
      - series: 'twothirds_running{job="twothirds-b", replica_id="1", instance="r1"}'
        values: 1x10 stale
      - series: 'twothirds_fault_margin{job="twothirds-b", replica_id="1", instance="r1"}'
        values: 1x10 stale
    alert_rule_test:
      - alertname: TwothirdsNoQuorum
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "critical"}
            exp_annotations:
              summary: "No replica of twothirds reports a quorum."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided
      - alertname: TwothirdsNoTargets
        eval_time: 10m
      - alertname: TwothirdsNoTargets
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: "critical"}
            exp_annotations:
              summary: "Prometheus has no target in any job with twothirds in its name."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#set-up-prometheus-and-grafana

  # Three loops are stuck: for a signer, for a disk, and for another reason. The signer of replica 3 fails only briefly.
  - interval: 1m
    input_series:
      - series: 'twothirds_loop_age_seconds{job="twothirds", replica_id="0", instance="r0"}'
        values: 0+60x12
      - series: 'twothirds_loop_age_seconds{job="twothirds", replica_id="1", instance="r1"}'
        values: 0+60x12
      - series: 'twothirds_loop_age_seconds{job="twothirds", replica_id="2", instance="r2"}'
        values: 0+60x12
      - series: 'twothirds_signer_failing{job="twothirds", replica_id="0", instance="r0"}'
        values: 0 1x11
      - series: 'twothirds_signer_failing{job="twothirds", replica_id="3", instance="r3"}'
        values: 0 0 1 0x9
      - series: 'twothirds_log_write_age_seconds{job="twothirds", replica_id="1", instance="r1"}'
        values: 0+60x12
      - series: 'twothirds_running{job="twothirds", replica_id="0", instance="r0"}'
        values: 1x12
      - series: 'twothirds_ready{job="twothirds", replica_id="0", instance="r0"}'
        values: 1 0x11
      - series: 'twothirds_ready{job="twothirds", replica_id="4", instance="r4"}'
        values: 0x12
      - series: 'twothirds_is_learner{job="twothirds", replica_id="4", instance="r4"}'
        values: 1x12
    alert_rule_test:
      - alertname: TwothirdsSignerFailing
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "critical"}
            exp_annotations:
              summary: "Replica 0 of twothirds cannot sign, because its external signer fails."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/keys.md#when-the-signer-fails
      - alertname: TwothirdsDiskStuck
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "1", instance: "r1", severity: "critical"}
            exp_annotations:
              summary: "Replica 1 of twothirds waits for a write to its log that does not return."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-stuck
      - alertname: TwothirdsLoopStuck
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "2", instance: "r2", severity: "critical"}
            exp_annotations:
              summary: "Replica 2 of twothirds does not run its protocol loop."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#a-replica-is-stuck
      - alertname: TwothirdsNoQuorum
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: "twothirds", severity: "critical"}
            exp_annotations:
              summary: "No replica of twothirds reports a quorum."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#nothing-is-decided
      - alertname: TwothirdsReplicaNotReady
        eval_time: 9m
      - alertname: TwothirdsReplicaNotReady
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds is not ready."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#health-checks

  - name: stores of idempotency keys
    interval: 1m
    input_series:
      - series: 'twothirds_http_idempotency_bytes{instance="steady"}'
        values: 700x30
      - series: 'twothirds_http_idempotency_bytes{instance="high"}'
        values: 850x30
      - series: 'twothirds_http_idempotency_bytes{instance="rising"}'
        values: 0+20x30
      - series: 'twothirds_http_idempotency_limit_bytes{instance="steady"}'
        values: 1000x30
      - series: 'twothirds_http_idempotency_limit_bytes{instance="high"}'
        values: 1000x30
      - series: 'twothirds_http_idempotency_limit_bytes{instance="rising"}'
        values: 1000x30
      - series: 'twothirds_http_idempotency_failures_total{instance="steady", reason="full"}'
        values: 7x30
      - series: 'twothirds_http_idempotency_failures_total{instance="high", reason="full"}'
        values: 0x8 1x21
      - series: 'twothirds_http_idempotency_failures_total{instance="high", reason="unwritable"}'
        values: 0+60x12 720x17
      - series: 'twothirds_http_idempotency_failures_total{instance="rising", reason="damaged"}'
        values: 0+60x30
    alert_rule_test:
      - alertname: TwothirdsKeyStoreFillingUp
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "high", severity: "warning"}
            exp_annotations:
              summary: "The store of idempotency keys at high is filling up."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#size-the-store-of-keys
          - exp_labels: {instance: "rising", severity: "warning"}
            exp_annotations:
              summary: "The store of idempotency keys at rising is filling up."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#size-the-store-of-keys
      - alertname: TwothirdsKeyStoreFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: "high", reason: "full", severity: "critical"}
            exp_annotations:
              summary: "The store of idempotency keys at high is full."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#when-the-store-of-keys-fails
          - exp_labels: {instance: "high", reason: "unwritable", severity: "critical"}
            exp_annotations:
              summary: "The store of idempotency keys at high is unwritable."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#when-the-store-of-keys-fails
          - exp_labels: {instance: "rising", reason: "damaged", severity: "critical"}
            exp_annotations:
              summary: "The store of idempotency keys at rising is damaged."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#when-the-store-of-keys-fails
      - alertname: TwothirdsKeyStoreFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: "rising", reason: "damaged", severity: "critical"}
            exp_annotations:
              summary: "The store of idempotency keys at rising is damaged."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/http.md#when-the-store-of-keys-fails

  - name: certificates
    interval: 1m
    input_series:
      - series: 'twothirds_certificate_reload_failures_total{instance="renewed", role="server"}'
        values: 0x10 1x10
      - series: 'twothirds_certificate_reload_failures_total{instance="broken", role="server"}'
        values: 0+60x20
      - series: 'twothirds_certificate_expiring{instance="renewed", role="server"}'
        values: 0x20
      - series: 'twothirds_certificate_expiring{instance="broken", role="client_ca"}'
        values: 0x5 1x15
    alert_rule_test:
      - alertname: TwothirdsCertificateNotReloaded
        eval_time: 13m
        exp_alerts:
          - exp_labels: {instance: "broken", role: "server", severity: "warning"}
            exp_annotations:
              summary: "broken cannot reload its server certificate."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#renew-a-certificate
      - alertname: TwothirdsCertificateExpiring
        eval_time: 4m
      - alertname: TwothirdsCertificateExpiring
        eval_time: 7m
        exp_alerts:
          - exp_labels: {instance: "broken", role: "client_ca", severity: "critical"}
            exp_annotations:
              summary: "The client_ca certificate of broken is about to expire or is not valid."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/monitoring.md#renew-a-certificate

  # The clock of replica 0 is not synchronized from minute 2 to minute 6. That of replica 1 is behind only briefly.
  - interval: 1m
    input_series:
      - series: 'twothirds_problem{job="twothirds", replica_id="0", kind="clock", instance="r0"}'
        values: 0 0 1x4 0x4
      - series: 'twothirds_problem{job="twothirds", replica_id="0", kind="disk", instance="r0"}'
        values: 0x11
      - series: 'twothirds_problem{job="twothirds", replica_id="1", kind="clock", instance="r1"}'
        values: 0 0 0 1 0x7
      - series: 'twothirds_problem{job="twothirds", replica_id="1", kind="deleted", instance="r1"}'
        values: 0x4 1 0x5
    alert_rule_test:
      - alertname: TwothirdsFilesDeleted
        eval_time: 4m
      - alertname: TwothirdsFilesDeleted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "1", kind: "deleted", instance: "r1", severity: "critical"}
            exp_annotations:
              summary: "Files of replica 1 of twothirds have been deleted or replaced. Do not stop it."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/recovery.md#files-are-deleted-under-a-running-replica
      - alertname: TwothirdsProblem
        eval_time: 2m
      - alertname: TwothirdsProblem
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: "twothirds", replica_id: "0", kind: "clock", instance: "r0", severity: "warning"}
            exp_annotations:
              summary: "Replica 0 of twothirds has a problem (clock); its /status has the details."
              runbook_url: https://github.com/twothirds-bft/twothirds/blob/HEAD/docs/status.md#problems
      - alertname: TwothirdsProblem
        eval_time: 8m
