# Unit tests for "promtool test rules". In each, the cluster is healthy for an hour and then has
# one fault. The alert must not fire before its delay has passed, and must fire afterwards.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  - name: KilonovaScrapeFailing
    interval: 1m
    input_series:
      - series: 'up{job="kilonova",instance="n1:8774"}'
        values: 1x60 0x60
    alert_rule_test:
      - {alertname: KilonovaScrapeFailing, eval_time: 65m}
      - alertname: KilonovaScrapeFailing
        eval_time: 73m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "Prometheus cannot scrape n1:8774."
              description: Check the node, its certificate and the application credential of the scrape job.

  - name: KilonovaNodeDown
    interval: 1m
    input_series:
      - series: 'kilonova_cluster_node_up{job="kilonova",instance="n1:8774",node="n2"}'
        values: 1x60 0x60
    alert_rule_test:
      - {alertname: KilonovaNodeDown, eval_time: 62m}
      - alertname: KilonovaNodeDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: "kilonova", node: "n2", severity: "critical"}
            exp_annotations:
              summary: "Node n2 is down."
              description: Its servers are down unless they have failed over. Run kilonova node list.

  - name: KilonovaNoLeader
    interval: 1m
    input_series:
      - series: 'kilonova_raft_has_leader{job="kilonova",instance="n1:8774"}'
        values: 1x60 0x60
    alert_rule_test:
      - {alertname: KilonovaNoLeader, eval_time: 61m}
      - alertname: KilonovaNoLeader
        eval_time: 69m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "critical"}
            exp_annotations:
              summary: "n1:8774 has no Raft leader."
              description: The node is cut off, or the cluster has lost its quorum and accepts no changes.

  - name: KilonovaLeaseExpired
    interval: 1m
    input_series:
      - series: 'kilonova_lease_remaining_seconds{job="kilonova",instance="n1:8774"}'
        values: 10x60 0x60
      - series: 'kilonova_node_ha_protected_instances{job="kilonova",instance="n1:8774"}'
        values: 2x60 2x60
    alert_rule_test:
      - {alertname: KilonovaLeaseExpired, eval_time: 61m}
      - alertname: KilonovaLeaseExpired
        eval_time: 69m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "critical"}
            exp_annotations:
              summary: "The lease of n1:8774 has expired."
              description: The node has stopped its HA-protected servers. Restore its connection to the leader.

  - name: KilonovaHypervisorNotReady
    interval: 1m
    input_series:
      - series: 'kilonova_node_ready{job="kilonova",instance="n1:8774"}'
        values: 1x60 0x60
    alert_rule_test:
      - {alertname: KilonovaHypervisorNotReady, eval_time: 65m}
      - alertname: KilonovaHypervisorNotReady
        eval_time: 73m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "The hypervisor of n1:8774 is not ready."
              description: The node accepts no servers. Run kilonova node list for the reason.

  - name: KilonovaQuorumAtRisk
    interval: 1m
    input_series:
      - series: 'kilonova_check_quorum_kept{job="kilonova",instance="n1:8774",node="n2"}'
        values: 1x60 0x60
      - series: 'kilonova_nodes{job="kilonova",instance="n1:8774",state="up"}'
        values: 3x60 2x60
      - series: 'kilonova_nodes{job="kilonova",instance="n1:8774",state="down"}'
        values: 0x60 1x60
      - series: 'kilonova_raft_leader{job="kilonova",instance="n1:8774"}'
        values: 1x60 1x60
    alert_rule_test:
      - {alertname: KilonovaQuorumAtRisk, eval_time: 70m}
      - alertname: KilonovaQuorumAtRisk
        eval_time: 78m
        exp_alerts:
          - exp_labels: {job: "kilonova", node: "n2", severity: "warning"}
            exp_annotations:
              summary: "The loss of node n2 would cost the quorum."
              description: Bring back or remove the voters that are down. Clusters of one or two nodes do not raise this alert.

  - name: KilonovaFailoverImpossible
    interval: 1m
    input_series:
      - series: 'kilonova_check_instances{job="kilonova",instance="n1:8774",node="n2",outcome="pinned"}'
        values: 0x60 1x60
      - series: 'kilonova_check_instances{job="kilonova",instance="n1:8774",node="n2",outcome="waiting"}'
        values: 5x60 5x60
    alert_rule_test:
      - {alertname: KilonovaFailoverImpossible, eval_time: 75m}
      - alertname: KilonovaFailoverImpossible
        eval_time: 83m
        exp_alerts:
          - exp_labels: {job: "kilonova", node: "n2", severity: "warning"}
            exp_annotations:
              summary: "Servers on node n2 request HA but could not fail over."
              description: Run kilonova cluster check for the servers and the reasons.

  - name: KilonovaReserveMissing
    interval: 1m
    input_series:
      - series: 'kilonova_check_reserve_missing{job="kilonova",instance="n1:8774"}'
        values: 0x60 1x60
    alert_rule_test:
      - {alertname: KilonovaReserveMissing, eval_time: 75m}
      - alertname: KilonovaReserveMissing
        eval_time: 83m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "The capacity reserved for failover is not available."
              description: No new servers are scheduled. Add a node or delete servers.

  - name: KilonovaReplicasMissing
    interval: 1m
    input_series:
      - series: 'kilonova_replicas_requested{job="kilonova",instance="n1:8774",of="instances"}'
        values: 3x60 3x60
      - series: 'kilonova_replicas_current{job="kilonova",instance="n1:8774",of="instances"}'
        values: 3x60 2x60
    alert_rule_test:
      - {alertname: KilonovaReplicasMissing, eval_time: 90m}
      - alertname: KilonovaReplicasMissing
        eval_time: 98m
        exp_alerts:
          - exp_labels: {job: "kilonova", of: "instances", severity: "warning"}
            exp_annotations:
              summary: "Some instances that request a replica have no current one."
              description: Their data is on one node only. Run kilonova cluster check.

  - name: KilonovaCertificateExpiring
    interval: 1m
    input_series:
      - series: 'kilonova_certificate_expiry_timestamp_seconds{job="kilonova",instance="n1:8774",certificate="peer"}'
        values: 2592000x60 864000x60
    alert_rule_test:
      - {alertname: KilonovaCertificateExpiring, eval_time: 70m}
      - alertname: KilonovaCertificateExpiring
        eval_time: 78m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", certificate: "peer", severity: "warning"}
            exp_annotations:
              summary: "The peer certificate of n1:8774 expires within 14 days."
              description: Replace an api-stored or api-custom certificate, or rotate the CA. A node renews its other certificates 30 days ahead, so check its log.

  - name: KilonovaDiskAlmostFull
    interval: 1m
    input_series:
      - series: 'kilonova_node_disk_used_bytes{job="kilonova",instance="n1:8774"}'
        values: 80x60 95x60
      - series: 'kilonova_node_disk_size_bytes{job="kilonova",instance="n1:8774"}'
        values: 100x60 100x60
    alert_rule_test:
      - {alertname: KilonovaDiskAlmostFull, eval_time: 70m}
      - alertname: KilonovaDiskAlmostFull
        eval_time: 78m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "The data disk of n1:8774 is more than 90 % full."
              description: Guests are paused when the disk is full. Free space or migrate servers.

  - name: KilonovaMemoryAlmostFull
    interval: 1m
    input_series:
      - series: 'kilonova_node_memory_used_bytes{job="kilonova",instance="n1:8774"}'
        values: 90x60 99x60
      - series: 'kilonova_node_memory_size_bytes{job="kilonova",instance="n1:8774"}'
        values: 100x60 100x60
    alert_rule_test:
      - {alertname: KilonovaMemoryAlmostFull, eval_time: 70m}
      - alertname: KilonovaMemoryAlmostFull
        eval_time: 78m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "The memory of n1:8774 is more than 95 % used."
              description: The kernel may kill guests. Migrate servers to other nodes.

  - name: KilonovaCPUSaturated
    interval: 1m
    input_series:
      - series: 'kilonova_node_cpu_seconds_total{job="kilonova",instance="n1:8774"}'
        values: 0+60x60 3840+240x60
      - series: 'kilonova_node_cpus{job="kilonova",instance="n1:8774"}'
        values: 4x60 4x60
    alert_rule_test:
      - {alertname: KilonovaCPUSaturated, eval_time: 90m}
      - alertname: KilonovaCPUSaturated
        eval_time: 98m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "The CPUs of n1:8774 are more than 90 % busy."
              description: Guests wait for CPU time. Migrate servers to other nodes.

  - name: KilonovaSamplingStalled
    interval: 1m
    input_series:
      - series: 'kilonova_usage_sample_timestamp_seconds{job="kilonova",instance="n1:8774",of="guests"}'
        values: 0+60x60 3600x60
    alert_rule_test:
      - {alertname: KilonovaSamplingStalled, eval_time: 65m}
      - alertname: KilonovaSamplingStalled
        eval_time: 73m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", of: "guests", severity: "warning"}
            exp_annotations:
              summary: "n1:8774 cannot sample the usage of its guests."
              description: Check the node's log. libvirtd may be down, or guests may hang on their storage.

  - name: KilonovaAPIErrors
    interval: 1m
    input_series:
      - series: 'kilonova_http_request_seconds_count{job="kilonova",instance="n1:8774",status="200"}'
        values: 0+100x60 6100+100x60
      - series: 'kilonova_http_request_seconds_count{job="kilonova",instance="n1:8774",status="503"}'
        values: 0+1x60 110+50x60
    alert_rule_test:
      - {alertname: KilonovaAPIErrors, eval_time: 70m}
      - alertname: KilonovaAPIErrors
        eval_time: 78m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: "More than 5 % of the API requests to n1:8774 fail."
              description: Check the node's log for requests with status 500 or 503.

  - name: KilonovaBackupFailed
    interval: 1m
    input_series:
      - series: 'kilonova_backup_last_failure_timestamp_seconds{job="kilonova",instance="n1:8774"}'
        values: 0x60 3600x120
    alert_rule_test:
      - {alertname: KilonovaBackupFailed, eval_time: 50m}
      - alertname: KilonovaBackupFailed
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "A backup failed in the last hour."
              description: Run kilonova backup list --status error, and read its fault.
      - {alertname: KilonovaBackupFailed, eval_time: 125m}

  - name: KilonovaBackupScheduleFailing
    interval: 1m
    input_series:
      - series: 'kilonova_backup_schedule_failures{job="kilonova",instance="n1:8774",project="p",schedule="nightly"}'
        values: 0x60 1x60
    alert_rule_test:
      - {alertname: KilonovaBackupScheduleFailing, eval_time: 63m}
      - alertname: KilonovaBackupScheduleFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: "kilonova", project: "p", schedule: "nightly", severity: "warning"}
            exp_annotations:
              summary: "The last run of backup schedule nightly did not save everything."
              description: Run kilonova backup schedule list, and read its last fault.

  - name: KilonovaStatusProblem
    interval: 1m
    input_series:
      - series: 'kilonova_status_problems{job="kilonova",instance="n1:8774"}'
        values: 0x60 1x60
    alert_rule_test:
      - {alertname: KilonovaStatusProblem, eval_time: 80m}
      - alertname: KilonovaStatusProblem
        eval_time: 95m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "Data is lost, or some protection has failed."
              description: Run kilonova status, which names each problem and its cure.

  - name: KilonovaBackupDamaged
    interval: 1m
    input_series:
      - series: 'kilonova_backups_damaged{job="kilonova",instance="n1:8774"}'
        values: 0x60 1x60
    alert_rule_test:
      - {alertname: KilonovaBackupDamaged, eval_time: 60m}
      - alertname: KilonovaBackupDamaged
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "critical"}
            exp_annotations:
              summary: "A backup failed its verification."
              description: It cannot be restored. Take a new backup, check the storage of the target, and verify the target.

  - name: KilonovaBackupTargetDown
    interval: 1m
    input_series:
      - series: 'kilonova_backup_targets{job="kilonova",instance="n1:8774",status="error"}'
        values: 0x60 1x60
    alert_rule_test:
      - {alertname: KilonovaBackupTargetDown, eval_time: 70m}
      - alertname: KilonovaBackupTargetDown
        eval_time: 80m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "A backup target cannot be used."
              description: Backups to it fail. Run kilonova backup target list.

  - name: KilonovaStandbyTooOld
    interval: 1m
    input_series:
      - series: 'kilonova_standby_age_seconds{job="kilonova",instance="n1:8774",standby="s"}'
        values: 300x30 360+60x30
      - series: 'kilonova_standby_max_age_seconds{job="kilonova",instance="n1:8774",standby="s"}'
        values: 900x61
    alert_rule_test:
      - {alertname: KilonovaStandbyTooOld, eval_time: 30m}
      - alertname: KilonovaStandbyTooOld
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: "kilonova", standby: "s", severity: "critical"}
            exp_annotations:
              summary: "Standby s is too old."
              description: Its first site may be down. Run kilonova standby list.

  - name: KilonovaStandbyDegraded
    interval: 1m
    input_series:
      - series: 'kilonova_standby_degraded{job="kilonova",instance="n1:8774",standby="s"}'
        values: 0x30 1x30
    alert_rule_test:
      - {alertname: KilonovaStandbyDegraded, eval_time: 30m}
      - alertname: KilonovaStandbyDegraded
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: "kilonova", standby: "s", severity: "warning"}
            exp_annotations:
              summary: "Standby s has a fault."
              description: Its copies are not all updated. Run kilonova standby list.

  - name: KilonovaStandbyBlocked
    interval: 1m
    input_series:
      - series: 'kilonova_standby_activation_problems{job="kilonova",instance="n1:8774",standby="s"}'
        values: 0x30 2x30
    alert_rule_test:
      - {alertname: KilonovaStandbyBlocked, eval_time: 30m}
      - alertname: KilonovaStandbyBlocked
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: "kilonova", standby: "s", severity: "warning"}
            exp_annotations:
              summary: "Standby s could not be activated in full."
              description: Run kilonova status to see what it lacks.

  - name: KilonovaBackupCollectionFailing
    interval: 1m
    input_series:
      - series: 'kilonova_backup_targets_collection_failed{job="kilonova",instance="n1:8774"}'
        values: 0x60 1x240
    alert_rule_test:
      - {alertname: KilonovaBackupCollectionFailing, eval_time: 200m}
      - alertname: KilonovaBackupCollectionFailing
        eval_time: 250m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "The garbage collection of a backup target fails."
              description: Deleted backups free no space. The event backup_target.collected has the reason.

  - name: KilonovaBackupVerificationFailing
    interval: 1m
    input_series:
      - series: 'kilonova_backup_targets_verification_failed{job="kilonova",instance="n1:8774"}'
        values: 0x10 1x30
    alert_rule_test:
      - {alertname: KilonovaBackupVerificationFailing, eval_time: 20m}
      - alertname: KilonovaBackupVerificationFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "A verification could not read backups from their target."
              description: These backups may not be restorable. Run kilonova backup target show for the reason.

  - name: KilonovaWebhookFailing
    interval: 1m
    input_series:
      - series: 'kilonova_webhook_failures_total{job="kilonova",instance="n1:8774"}'
        values: 0x30 1x60 2+1x60
    alert_rule_test:
      - {alertname: KilonovaWebhookFailing, eval_time: 80m}
      - alertname: KilonovaWebhookFailing
        eval_time: 130m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: "Events cannot be delivered to a webhook."
              description: Run kilonova webhook list, and read its last error.

  - name: KilonovaNeighborTableFull
    interval: 1m
    input_series:
      - series: 'kilonova_neighbor_table_overflows_total{job="kilonova",instance="n1:8774",family="ipv4"}'
        values: 3x9 4+1x20
    alert_rule_test:
      - {alertname: KilonovaNeighborTableFull, eval_time: 9m}
      - alertname: KilonovaNeighborTableFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", family: "ipv4", severity: "critical"}
            exp_annotations:
              summary: The ipv4 neighbour table of n1:8774 is full.
              description: Guests of all projects lose packets. Raise gc_thresh3 on that host.

  - name: KilonovaConntrackTableFull
    interval: 1m
    input_series:
      - series: 'kilonova_conntrack_entries{job="kilonova",instance="n1:8774",of="router"}'
        values: 10x9 950x20
      - series: 'kilonova_conntrack_limit{job="kilonova",instance="n1:8774"}'
        values: 1000x30
    alert_rule_test:
      - {alertname: KilonovaConntrackTableFull, eval_time: 9m}
      - alertname: KilonovaConntrackTableFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", of: "router", severity: "warning"}
            exp_annotations:
              summary: A connection table (router) on n1:8774 is nearly full.
              description: A full table refuses new connections. Run kilonova node show, which names its owner.

  - name: KilonovaConntrackHashOverloaded
    interval: 1m
    input_series:
      - series: 'kilonova_conntrack_entries_per_bucket{job="kilonova",instance="n1:8774"}'
        values: 1x9 9x20
    alert_rule_test:
      - {alertname: KilonovaConntrackHashOverloaded, eval_time: 9m}
      - alertname: KilonovaConntrackHashOverloaded
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: The hash table of tracked connections on n1:8774 is overloaded.
              description: It slows all networks down, and can refuse connections. Raise nf_conntrack_buckets on that host.

  - name: KilonovaPortAtConnectionLimit
    interval: 1m
    input_series:
      - series: 'kilonova_ports_at_connection_limit{job="kilonova",instance="n1:8774"}'
        values: 0x9 1x20
    alert_rule_test:
      - {alertname: KilonovaPortAtConnectionLimit, eval_time: 9m}
      - alertname: KilonovaPortAtConnectionLimit
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: "kilonova", instance: "n1:8774", severity: "warning"}
            exp_annotations:
              summary: A port on n1:8774 is at its connection limit.
              description: Its new connections are refused. Run kilonova node show, which names the port.

  - name: A problem with a fence in Ceph lasts
    interval: 1m
    input_series:
      - series: 'kilonova_ceph_fence_problems{job="kilonova",instance="n1:8774"}'
        values: 0x9 1x20
    alert_rule_test:
      - {alertname: KilonovaCephFenceProblem, eval_time: 12m}
      - alertname: KilonovaCephFenceProblem
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: "kilonova", severity: "warning"}
            exp_annotations:
              summary: A node cannot be fenced or unfenced in Ceph.
              description: Its servers cannot fail over, or cannot use Ceph. Run kilonova ceph show.

  - name: A cluster of one node cannot do better, and a node without HA servers stops nothing
    interval: 1m
    input_series:
      - series: 'kilonova_check_quorum_kept{job="kilonova",instance="n1:8774",node="n1"}'
        values: 0x60
      - series: 'kilonova_nodes{job="kilonova",instance="n1:8774",state="up"}'
        values: 1x60
      - series: 'kilonova_raft_leader{job="kilonova",instance="n1:8774"}'
        values: 1x60
      - series: 'kilonova_lease_remaining_seconds{job="kilonova",instance="n1:8774"}'
        values: 0x60
      - series: 'kilonova_node_ha_protected_instances{job="kilonova",instance="n1:8774"}'
        values: 0x60
    alert_rule_test:
      - {alertname: KilonovaQuorumAtRisk, eval_time: 30m}
      - {alertname: KilonovaLeaseExpired, eval_time: 30m}

  - name: A storage alert of level 1 lasts
    interval: 1m
    input_series:
      - series: 'kilonova_storage_alert{job="kilonova",instance="n1:8774",node="n2",kind="space"}'
        values: 1x10
    alert_rule_test:
      - {alertname: KilonovaPoolLowOnSpace, eval_time: 2m}
      - alertname: KilonovaPoolLowOnSpace
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: "kilonova", node: "n2", kind: "space", severity: "warning"}
            exp_annotations:
              summary: A pool is low on space.
              description: Run kilonova cluster check.

  - name: A storage alert of level 2 lasts
    interval: 1m
    input_series:
      - series: 'kilonova_storage_alert{job="kilonova",instance="n1:8774",node="n2",kind="disk"}'
        values: 2x10
    alert_rule_test:
      - {alertname: KilonovaStorageCritical, eval_time: 2m}
      - alertname: KilonovaStorageCritical
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: "kilonova", node: "n2", kind: "disk", severity: "critical"}
            exp_annotations:
              summary: A pool is almost full or unavailable, or a disk or mirror is failing.
              description: Run kilonova cluster check.
