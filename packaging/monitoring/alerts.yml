# Prometheus alert rules for Kilonova. They expect one scrape job for each cluster, and
# KilonovaScrapeFailing expects it to be named "kilonova". The job needs an administrator's credential.
groups:
  - name: kilonova
    rules:
      - alert: KilonovaScrapeFailing
        expr: up{job="kilonova"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: Check the node, its certificate and the application credential of the scrape job.

      - alert: KilonovaNodeDown
        expr: min by (job, node) (kilonova_cluster_node_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} is down."
          description: Its servers are down unless they have failed over. Run kilonova node list.

      - alert: KilonovaNeighborTableFull
        expr: increase(kilonova_neighbor_table_overflows_total[10m]) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.family }} neighbour table of {{ $labels.instance }} is full."
          description: Guests of all projects lose packets. Raise gc_thresh3 on that host.

      - alert: KilonovaConntrackTableFull
        expr: kilonova_conntrack_entries / ignoring (of) group_left kilonova_conntrack_limit > 0.9
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A connection table ({{ $labels.of }}) on {{ $labels.instance }} is nearly full."
          description: A full table refuses new connections. Run kilonova node show, which names its owner.

      - alert: KilonovaConntrackHashOverloaded
        expr: kilonova_conntrack_entries_per_bucket >= 8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The hash table of tracked connections on {{ $labels.instance }} is overloaded."
          description: It slows all networks down, and can refuse connections. Raise nf_conntrack_buckets on that host.

      - alert: KilonovaPortAtConnectionLimit
        expr: kilonova_ports_at_connection_limit > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A port on {{ $labels.instance }} is at its connection limit."
          description: Its new connections are refused. Run kilonova node show, which names the port.

      - alert: KilonovaCephFenceProblem
        expr: max by (job) (kilonova_ceph_fence_problems) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node cannot be fenced or unfenced in Ceph.
          description: Its servers cannot fail over, or cannot use Ceph. Run kilonova ceph show.

      - alert: KilonovaNoLeader
        expr: kilonova_raft_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no Raft leader."
          description: The node is cut off, or the cluster has lost its quorum and accepts no changes.

      - alert: KilonovaLeaseExpired
        expr: kilonova_lease_remaining_seconds == 0 and kilonova_node_ha_protected_instances > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The lease of {{ $labels.instance }} has expired."
          description: The node has stopped its HA-protected servers. Restore its connection to the leader.

      - alert: KilonovaHypervisorNotReady
        expr: kilonova_node_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The hypervisor of {{ $labels.instance }} is not ready."
          description: The node accepts no servers. Run kilonova node list for the reason.

      - alert: KilonovaQuorumAtRisk
        expr: |
          min by (job, node) (kilonova_check_quorum_kept) == 0
          and on (job) sum by (job) (kilonova_nodes and on (job, instance) kilonova_raft_leader == 1) >= 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The loss of node {{ $labels.node }} would cost the quorum."
          description: Bring back or remove the voters that are down. Clusters of one or two nodes do not raise this alert.

      - alert: KilonovaFailoverImpossible
        expr: max by (job, node) (kilonova_check_instances{outcome=~"no_capacity|pinned"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Servers on node {{ $labels.node }} request HA but could not fail over."
          description: Run kilonova cluster check for the servers and the reasons.

      - alert: KilonovaReserveMissing
        expr: max by (job) (kilonova_check_reserve_missing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The capacity reserved for failover is not available."
          description: No new servers are scheduled. Add a node or delete servers.

      - alert: KilonovaReplicasMissing
        expr: max by (job, of) (kilonova_replicas_requested - kilonova_replicas_current) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Some {{ $labels.of }} that request a replica have no current one."
          description: Their data is on one node only. Run kilonova cluster check.

      - alert: KilonovaCertificateExpiring
        expr: kilonova_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days."
          description: Replace an api-stored or api-custom certificate, or rotate the CA. A node renews its other certificates 30 days ahead, so check its log.

      - alert: KilonovaDiskAlmostFull
        expr: kilonova_node_disk_used_bytes / kilonova_node_disk_size_bytes > 0.9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The data disk of {{ $labels.instance }} is more than 90 % full."
          description: Guests are paused when the disk is full. Free space or migrate servers.

      - alert: KilonovaMemoryAlmostFull
        expr: kilonova_node_memory_used_bytes / kilonova_node_memory_size_bytes > 0.95
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The memory of {{ $labels.instance }} is more than 95 % used."
          description: The kernel may kill guests. Migrate servers to other nodes.

      - alert: KilonovaCPUSaturated
        expr: rate(kilonova_node_cpu_seconds_total[5m]) / kilonova_node_cpus > 0.9
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The CPUs of {{ $labels.instance }} are more than 90 % busy."
          description: Guests wait for CPU time. Migrate servers to other nodes.

      - alert: KilonovaSamplingStalled
        expr: time() - kilonova_usage_sample_timestamp_seconds > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot sample the usage of its {{ $labels.of }}."
          description: Check the node's log. libvirtd may be down, or guests may hang on their storage.

      - alert: KilonovaAPIErrors
        expr: |
          sum by (job, instance) (rate(kilonova_http_request_seconds_count{status=~"500|503"}[5m]))
          / sum by (job, instance) (rate(kilonova_http_request_seconds_count[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5 % of the API requests to {{ $labels.instance }} fail."
          description: Check the node's log for requests with status 500 or 503.

      - alert: KilonovaStatusProblem
        expr: max by (job) (kilonova_status_problems) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Data is lost, or some protection has failed."
          description: Run kilonova status, which names each problem and its cure.

      - alert: KilonovaBackupFailed
        expr: time() - max by (job) (kilonova_backup_last_failure_timestamp_seconds > 0) < 3600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A backup failed in the last hour."
          description: Run kilonova backup list --status error, and read its fault.

      - alert: KilonovaBackupScheduleFailing
        expr: max by (job, project, schedule) (kilonova_backup_schedule_failures) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The last run of backup schedule {{ $labels.schedule }} did not save everything."
          description: Run kilonova backup schedule list, and read its last fault.

      - alert: KilonovaBackupDamaged
        expr: max by (job) (kilonova_backups_damaged) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A backup failed its verification."
          description: It cannot be restored. Take a new backup, check the storage of the target, and verify the target.

      - alert: KilonovaBackupTargetDown
        expr: max by (job) (kilonova_backup_targets{status="error"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A backup target cannot be used."
          description: Backups to it fail. Run kilonova backup target list.

      - alert: KilonovaStandbyTooOld
        expr: max by (job, standby) (kilonova_standby_age_seconds - kilonova_standby_max_age_seconds) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Standby {{ $labels.standby }} is too old."
          description: Its first site may be down. Run kilonova standby list.

      - alert: KilonovaStandbyDegraded
        expr: max by (job, standby) (kilonova_standby_degraded) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Standby {{ $labels.standby }} has a fault."
          description: Its copies are not all updated. Run kilonova standby list.

      - alert: KilonovaStandbyBlocked
        expr: max by (job, standby) (kilonova_standby_activation_problems) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Standby {{ $labels.standby }} could not be activated in full."
          description: Run kilonova status to see what it lacks.

      - alert: KilonovaBackupCollectionFailing
        expr: max by (job) (kilonova_backup_targets_collection_failed) > 0
        for: 3h
        labels:
          severity: warning
        annotations:
          summary: "The garbage collection of a backup target fails."
          description: Deleted backups free no space. The event backup_target.collected has the reason.

      - alert: KilonovaBackupVerificationFailing
        expr: max by (job) (kilonova_backup_targets_verification_failed) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A verification could not read backups from their target."
          description: These backups may not be restorable. Run kilonova backup target show for the reason.

      - alert: KilonovaWebhookFailing
        expr: sum by (job) (increase(kilonova_webhook_failures_total[15m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Events cannot be delivered to a webhook."
          description: Run kilonova webhook list, and read its last error.

      - alert: KilonovaPoolLowOnSpace
        expr: max by (job, node, kind) (kilonova_storage_alert) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A pool is low on space."
          description: Run kilonova cluster check.

      - alert: KilonovaStorageCritical
        expr: max by (job, node, kind) (kilonova_storage_alert) == 2
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A pool is almost full or unavailable, or a disk or mirror is failing."
          description: Run kilonova cluster check.
