# What the fields of each schema mean, for the OpenAPI description. Links are relative to docs/reference.
Overview:
  cluster_id: The cluster's ID.
  node: The ID of the node that answered.
  version: The version of the node that answered.
  leader: The leader's ID; empty if none is known.
  leader_name: The leader's name; empty if none is known.
  api_address: The [virtual API address](../operations/api-access.md#add-a-virtual-api-address); empty if there
    is none.
  api_address_holder: The name of the node that holds the virtual API address; empty while it moves.
  nodes: The number of nodes.
  instances: The number of servers.
  in_recycle_bin: How many of them are in the recycle bin.
  index: The Raft log index of this response.
  restored: 'Only in a restored cluster: `from` (the old cluster''s ID), `at` and `confirmed`.'
Shutdown:
  status: '`none`, `stopping`, `failed` or `stopped`.'
  forced_off: The names of the servers whose power was cut.
TreeGroup:
  name: Empty for the servers that are on no host.
  failed: How many of its servers are in error.
  open: Whether `servers` was filled.
CapacityResource:
  used: The present value; null if it is unknown.
  limit: The capacity or the quota; null if there is none or it is unknown.
  values: The average of each step; null for a gap.
Trend:
  state: See [Trends](usage.md#trends).
  days: How many of the last 30 days have a value.
  per_day: The growth, in the resource's unit.
  full_on: A date in UTC, for the state `filling`.
StoragePool:
  kind: '`dir`, `shared-dir`, `ceph` or `san`.'
  status: '`ready`, `degraded` (some nodes cannot use it, or lack a path), `unavailable` or `draining`.'
  space: The total of all nodes; null for members, or if unknown.
  nodes: The nodes that have the pool; empty for members.
  missing_on: The nodes that lack a directory of the pool, as a new node does.
StoragePoolSpace:
  allocated_gib: The space that is promised to disks.
StoragePoolNode:
  path: Empty for Ceph and for built-in pools.
  space: Null if unknown, or if the pool is shared.
StoragePoolChange:
  nodes: With `dir`, names or IDs of nodes. The default is all that lack the pool.
  devices: One empty disk of one node to format, or two for a mirror.
  san: The WWID of a blank LUN.
StoragePoolLUN:
  no_fence: Why failover needs a BMC. It is empty if the array's fence is proved.
  lock: The node that is changing the pool.
SANPath:
  state: The ALUA or ANA state, such as `standby`, if it permits no reads and writes.
ISCSILogin:
  initiator_as_user: Each host's iSCSI name is its CHAP user, in place of `user`.
SANFence:
  state: '`required`, `adding`, `active` or `lifting`.'
HostSystem:
  reboot_reasons: Why installed updates need a reboot; empty if none does.
  updates_error: Why the pending updates are unknown.
  lists_from: When the package lists last changed; null if the host has none.
HostDisk:
  type: '`hdd`, `ssd` or `nvme`.'
  use: '`system`, `pool`, `holder`, `partitions`, `signature` or `empty`.'
  health: '`ok`, `warning`, `failing` or `unknown`.'
ShutdownNode:
  step: '`stopping`, `failed`, `stopped`, `down` or `returned`.'
  running: The names of its servers that are still on.
HostShutdown:
  waits_for: What the host waits for; empty when it may go down.
State:
  index: The Raft log index.
  hash: The SHA-256 of the state. Nodes with different hashes at the same index have diverged.
  violations: Invariants that do not hold. It should be empty.
Check:
  nodes: What would happen if each node died now.
  reserve: '`nodes`: how many node failures capacity is reserved for. `kept`: whether that capacity is free.'
  replicas: '`asked`: servers that ask for a replica. `current`: those that have a current one.'
  third_copies: The same for servers that ask for three copies. It is absent if none does.
  volumes: '`asked`: detached volumes that ask for a second copy. `copied`: those that have one. `failed`: those
    whose copy failed, with the reasons.'
  storage: The present [storage alerts](../operations/pools.md#alerts).
StorageAlert:
  kind: '`space`, `unavailable`, `disk` or `mirror`.'
  node: The node's name; empty for a pool that the nodes share.
  subject: A pool's name, a disk's serial number or an array's UUID.
Failover:
  unconfirmed: The nodes that have yet to confirm the [pause](../operations/high-availability.md#pause-failover).
  awaited: The nodes that are awaited after a cold start, until `wait_ends`.
  stranded: Dead nodes whose HA servers fail over only after `confirm-dead`.
Forecast:
  node: The node's name.
  restarted: The number of servers that would fail over.
  no_capacity: Servers that should fail over, but that no node has capacity for.
  cannot_fail_over: Servers that ask for high availability but cannot fail over, with the reasons.
  waiting: The number of servers that would wait for the node.
  replicas: The number of current replicas that the node holds for other nodes.
  quorum: Whether the other nodes would keep the quorum.
CPUModels:
  best: The common [CPU model](../operations/cpu-models.md) with the most features.
  models: All common models, best first.
  warnings: Differences between the nodes that prevent live migration with any model.
Settings:
  lease_expiry: Whether guests are frozen where possible (`freeze`) or all powered off (`poweroff`) when a lease expires.
  lease_freeze: The lease of guests that are frozen. If you change `lease_stop` or `lease_dead` and omit it, it follows `lease_stop`.
  lease_dead_frozen: The silence after which frozen guests fail over. It is only shown.
  lease_stop: A [lease time](../operations/high-availability.md#steps).
  lease_kill: A [lease time](../operations/high-availability.md#steps).
  lease_dead: A lease time. If you change `lease_stop` or `lease_kill` and omit it, it is set to its minimum.
  lease_dead_least: 'Read-only: the minimum for `lease_dead`.'
  lease_dead_former: 'Read-only: the previous `lease_dead`, while nodes may still hold leases with the old times.'
  restarts: How many servers fail over at once, up to 1,000.
  guest_overhead_mib: The memory in MiB that each new server reserves on its host besides its flavor's, up to 16384.
  reserve_nodes: How many node failures capacity is reserved for, up to 100. The default is 1.
  placement: '`spread` or `pack`.'
  rebalance: '`off`, `suggest` or `auto`; see [Rebalance the hosts](../operations/placement.md#rebalance-the-hosts).'
  replica_builds: How many replicas one node builds at once, as source or target.
  replica_build_mibps: Their combined speed limit on one node. 0 means none.
  recycle_bin: How long deleted servers can be restored. With 0s or off, each node's deferred-delete applies.
  scrub_days: The days between two scrubs of a server. 0 means only on request.
  scrub_mibps: How fast one node reads for scrubs.
  cold_start_wait: How long failover waits for slow hosts, from `0s` to `24h`.
  custom_sizes: Whether members may ask for [custom sizes](../operations/resize.md#allow-custom-sizes).
  custom_max_disk_gib: The largest root disk of a member's custom size.
  network_defaults: '`flat` or `neutron`; see [network defaults](network.md#network-defaults).'
  tunnel_port: The [UDP port of VXLAN](../operations/network-isolation.md#share-the-hosts-with-other-vxlan-software).
    A change gets 409 while there are private networks or routers.
  vni_range: '`FIRST-LAST`, from 1 through 16777214. When it is used up, a new private network or router gets 409.'
  tunnel_encryption: '`on` or `off`; see [Encrypt private networks](../operations/network-encryption.md).'
  plain_volume_keys: '`refuse` or `allow` [encrypted volumes on the hosts'' own disks](volume.md#volume-types) while a host is not encrypted.'
  tunnel_key_lifetime: A duration of at least `1m`.
  api_address: The [virtual API address](../operations/api-access.md#add-a-virtual-api-address), or `""` for none.
    An address outside the subnet of the node that answers gets 400, and a node's address gets 409.
  dns_zone: The domain in which the nodes [publish servers' names](../operations/dns.md), or `""` for none.
  tunnel_encryption_status: How far the nodes have followed `tunnel_encryption`.
Scrub:
  state: '`idle`, `waiting` or `running`.'
  error: Why it makes no progress.
LastScrub:
  result: '`clean`, `repaired`, `damaged` (the server''s own disks) or `differs`.'
ScrubFinding:
  kind: '`unreadable`, `outvoted` or `undecided`.'
  offset: Of the first such block of 256 KiB, in bytes; -1 if the sizes differ.
Certificate:
  fingerprint: The SHA-256 of the certificate.
  nodes_down: The nodes that serve it once they are back.
NewCertificate:
  chain: The certificate and its intermediates, in PEM.
  key: The private key in PEM, unless `chain` has it. It is never shown.
BMC:
  status: '`on` or `off` for the host''s power, or `unreachable`, `denied`, `wrong_host` or `error`.'
  problem: Why the BMC cannot be used.
  checked: When the status was recorded.
  fencing: The leader is confirming that the host is off, or is powering it off.
ImportSource:
  password: It is never stored or shown.
  thumbprint: The SHA-256 fingerprint of a certificate that the node does not trust.
ImportOrder:
  machines: A preview without them lists all machines.
  networks: The network for each network's name at the source.
ImportPreview:
  thumbprint: It is set if the certificate is not trusted. The password has then not been sent.
ImportJob:
  status: '`running`, `cancelling`, `succeeded`, `failed` or `cancelled`.'
ImportJobMachine:
  status: '`waiting`, `running`, `succeeded`, `failed` or `cancelled`.'
  progress: Per cent of the step that the message names.
NewBMC:
  address: '`ipmi://HOST[:PORT]`, or `https://HOST[:PORT][/redfish/v1/Systems/ID]` for Redfish.'
  password: It is never shown.
  ca_cert: The CA certificates of a Redfish BMC, in PEM.
  fingerprint: The SHA-256 of the only certificate to accept, instead of `ca_cert`.
  system_uuid: The UUID that the BMC must report. The default is the host's.
  power_off: '[When to cut the power](../operations/high-availability.md#fence-hosts-through-their-bmcs): `needed` (the default), `always` or `never`.'
  delay: The silence before a power-off. The default is `5m`.
Node:
  zone: Its availability zone.
  enrolled: When it joined.
  role: '`hypervisor` or `witness`.'
  raft: '`leader`, `voter`, `spare`, `stream` or `none`.'
  silent_for: How long it has been unreachable.
  status: '`enabled`, `disabled`, `draining`, `not ready`, `lost` (declared dead) or `given up` (excluded by a recovery).'
  why: The reason for the status, or a problem on the host.
  instances: The number of servers.
  vm_states: How many of its servers are in each of Nova's `vm_state`s, such as `active`.
  ha_protected: How many of its servers are HA-protected.
  replicated: How many of its servers have a current replica.
  without_replica: The IDs of up to 50 of its servers that ask for a replica and have no current one.
  used: Allocated capacity.
  limit: Total capacity.
  kvm: Whether guests use KVM.
  architecture: 'The processors'' architecture: `x86_64` or `aarch64`.'
  hypervisor: '`QEMU`, `Xen` or `fake`.'
  unsupported: The [features that its hypervisor lacks](../operations/xen.md#what-xen-hosts-lack).
  platform: 'What guests get: `accelerator`, `cpu_mode`, `cpu_model` and the default `machine_type`. Also the host''s
    `cpu_vendor`, and its closest named model as `host_cpu`.'
  bridges: The bridge of each provider network.
  open_networks: The provider networks that are open to project members.
  bridge_mtus: The [MTU of each bridge](../operations/bridges.md#mtu).
  tunnel_address: The address of its [tunnels](../operations/second-link.md#give-the-tunnels-their-own-link).
  data_address: The address of its [second link](../operations/second-link.md).
  management_link: '`up`, `degraded`, `down` or `unknown`.'
  data_link: Like `management_link`.
  tunnel_mtu: The path MTU of its tunnels.
  lease: '`stop`, `kill`, `dead`, and the `formula` for the minimum of `dead`.'
  lost: When it was declared dead (`at`), and whether an operator `confirmed` that.
  awaiting_fencing: Up to 50 servers that cannot start elsewhere until this node returns or is confirmed dead.
  warnings: Protections that the host lacks.
  quarantine: libvirt domains that the cluster does not recognize.
  drain: The progress of a drain.
Drain:
  cold: Whether cold moves are allowed.
  left: Servers that still have something on the node.
  moving: How many servers are moving.
  stuck: How many servers cannot move now.
  busy: How many stuck servers only wait for another operation to finish.
  replicas: Replicas that still have to leave.
  replicas_stuck: How many replicas cannot leave now.
  replica_instances: Up to 1,000 servers whose replicas still have to leave.
  volumes: Detached volumes, second copies and snapshots on the node.
  volumes_stuck: How many of `volumes` cannot leave now.
  blockers: Up to 50 stuck items, each with its ID and the reason.
Removal:
  failover: Servers that would restart elsewhere. One with a `why` needs `confirm-dead` first.
  lost: Servers that would enter `ERROR`.
  replicas_lost: Servers on other nodes that would lose their replica.
  last_copies: Servers that are not on the node, and would lose disks that only it has, such as those from before an evacuation.
  refetched: Servers and volumes that their standbys would fetch again.
  volumes: The IDs of volumes that would be lost.
  snapshots: The IDs of volume snapshots that would be lost.
  server_snapshots: The IDs of server snapshots that would be lost.
Rotation:
  keys: '`gossip` or `authority`.'
  step: '`added` (the new key is accepted), `used` (the new key is in use), `done`, or empty if the key was never
    rotated.'
  keep_until: The earliest removal of the old key.
  nodes: The number of nodes.
  confirmed: How many nodes have completed the current step.
  waiting: Up to 50 nodes that have not completed the current step.
  skipped: The number of nodes that the rotation does not wait for.
ExecRequest:
  command: The program and its arguments.
  stdin: Standard input, in Base64.
  timeout_seconds: 'How long to wait: 60 by default, and at most 300.'
ExecResult:
  exit_code: The program's status, 128 plus the number of the signal that ended it, or -1 after a timeout.
  stdout: Standard output, in Base64.
  stderr: Standard error, in Base64.
  truncated: Whether a stream was cut off after 1 MiB.
  timed_out: Whether the program is still running. The output is then empty.
Decision:
  at: The time of the decision.
  considered: The number of nodes examined.
  removed: For each `filter`, the number of `nodes` that it excluded.
  reasons: Why individual nodes did not fit.
  node: The chosen node; omitted if none fits.
  scores: The `score` that each `weigher` gave the chosen node.
Protection:
  ha: '`off` if the server does not ask for high availability, and otherwise `protected` or `unprotected`.'
  reason: Why it is unprotected. Only administrators see the names of hosts.
  replica: '`off`, `missing`, `building`, `current` or `stale`.'
  needs_replica: Whether it is unprotected because it has local disks and asks for no replica.
  disk_damaged: Whether a local disk is damaged, or was changed while the server was off.
  kept_copies: The number of outdated copies from which it can be [recovered](../operations/host-failure.md#recover-a-server-from-a-copy).
DiskCopy:
  id: '`primary`, `replica`, or the number of a kept copy.'
  consistent_at: When the copy last had every write; null if it is incomplete.
  pinned: Whether it stays until it is discarded.
  missing_volumes: The volumes that were attached later, which a recovery from this copy detaches.
DiskCopies:
  recovering: The copy that is being checked and put in place.
  fault: Why the last recovery failed.
ReplicaBuild:
  queue_position: The place among the builds that wait for one of its nodes, from 1. It is absent while the build runs.
  bytes_left: An estimate of the data that remains to be copied or compared.
  seconds_left: An estimate from the recent speed. It is absent without progress.
Replication:
  damage: What is wrong with the server's own disks.
  instance: The server's ID.
  asked: Whether the server, its flavor or one of its volumes asks for a replica.
  copyable: Whether a replica can be built now.
  why: Why no replica can be built now.
  replica: Null, or the replica's `node`, `state` (`building`, `current` or `stale`), `since`, `why` (if stale),
    `disk_gib` and `volumes`.
CephNode:
  removed: It is no longer a member, and is listed because it is fenced.
  reaches: Its guests can use the pool.
  addresses: The addresses that Ceph sees of it.
  fence: 'The [state of its fence](../design/leases.md#fencing-in-ceph): `required`, `adding`, `active`, `lifting`
    or empty.'
  problem: Why it cannot be fenced or unfenced, or has no address.
BackupTarget:
  name: Unique.
  default: Backups go here unless they name a target.
  dir: An absolute path, for a directory.
  s3: '[`url`](../operations/backups.md#targets-in-s3), `region`, `access_key`, `virtual_hosted` and `proxy`, whose
    password is hidden. Requests also have `secret_key` and `ca_cert` (PEM, at most 384 KiB), which are never shown.
    A new `url` needs `virtual_hosted` again.'
  recovery_key: Sent together with `adopt` or `read_only`. Only the response to POST shows it. Only POST sets it.
  may_hold_cluster_state: The target was added through the local socket. Others refuse backups of the kind `cluster`
    with 403.
  read_only: Read another cluster's repository. Such a target is never the default, and refuses new backups, schedules,
    deletions and collections with 409. `adopt` makes it writable. Only POST sets it.
  verify_days: The interval of automatic verification, up to 3650, or 0 for off. The default is 30, and 0 for a
    read-only target.
  ignore_takeovers: The cluster that writes to the target [cannot stop servers here](../operations/second-site.md#after-an-attack).
  keep_deleted_seconds: How long a deleted backup can be [recovered](../operations/backups.md#protect-backups). The default is 7 days, and 0 keeps none. In a request, -1 restores the default.
  object_lock: Protected backups are locked in the bucket.
  lock_fault: Why a protected backup is not locked.
  bandwidth_limit: Bytes per second for each node, at least 131072, or 0 for none.
  status: '`degraded` if `collect_fault`, `lock_fault` or `verify_fault` is set.'
  fault: The reason for the status `error`.
  warning: Set if the bucket keeps old versions.
  stored_bytes: The size at the last garbage collection, plus later uploads.
  waiting_bytes: The unused data that the last garbage collection kept. `POST .../collect?now=true` deletes it without
    the day of waiting.
  collector: The node that verifies and collects garbage.
  verifying: A requested verification is pending.
  collecting: A requested garbage collection is pending.
  last_verified: When a verification last ran.
  last_collected: When a garbage collection last ran.
  collect_fault: Why the last garbage collection failed.
  verify_fault: Why a verification could not read a backup, until all such backups are read or deleted.
BackupTargetRequest:
  adopt: Take the repository over from another cluster.
  for_copies_of: A target whose recovery key the new one gets. Only POST sets it.
  shared: Another cluster gets the recovery key, so the target never holds this cluster's state, even if root adds it. Only POST sets it.
Backup:
  schedule_id: Empty for a manual backup.
  kind: '`server`, `volume` or `cluster`.'
  source: The `id` of what was saved, and its `name` at the time.
  status: '`creating`, `available`, `restoring`, `deleting` or `error`. Only the list with `status=deleted` has
    the backups that can be recovered.'
  progress: Of the backup or the restore, from 0 to 100.
  waiting: Why a backup has not begun.
  fault: Why the backup is in error, or why its last restore failed.
  verifying: A requested verification is pending.
  damaged: The last verification found damage.
  unreadable: The last verification could not read the backup.
  size_bytes: The size of all disks.
  read_bytes: What the node read from the disks.
  uploaded_bytes: What the node wrote to the target.
  quiesced: The guest's file systems were frozen.
  protected_until: The end of its protection.
  locked_until: The end of its Object Lock.
  recoverable_until: The end of the time to recover it after its deletion.
  copy_of: The ID of its original on another target.
  excluded: The IDs of the volumes that it leaves out, and `swap`.
  restore_test: Null, or its `status` (`queued`, `running`, `passed` or `failed`), `finished` and `message`.
NewRestore:
  replace: Overwrite the server or volume that was saved, instead of creating one.
  take_place: Give the new server the [addresses of a lost one](../operations/restore.md#take-a-lost-servers-place).
  lost_server: That server. The default is the one that was saved.
  name: The name of the new server or volume.
  project: The project of the new server or volume. Only administrators can name another project.
  flavor: The flavor of the new server.
  security_groups: The security groups of the new server.
  networks: 'The networks of the new server. An entry is a network, `{"uuid": NETWORK}` or `{"port": ID}`.'
  volume_type: The type of new volumes.
  pool: The pool of the new volumes and of a new server's root disk. By default each disk stays in its pool.
NewClone:
  pool: The pool of the clone's root disk and volumes. By default each disk stays in its pool.
BackupSchedule:
  name: Unique in the project.
  project_id: The default is the server's project, or else the token's. It is empty for all projects and for the
    cluster state. Only POST sets it.
  target_id: Without one, the schedule gets the target that is the default at its creation. Requests may also call
    it `target`.
  copy_from: The target whose backups it copies.
  handovers: It only holds the last backups of the project's handovers.
  schedule: '[The times](backups.md#times).'
  time_zone: A zone such as `Europe/Berlin`. The default is `UTC`.
  keep: 'The [retention](backups.md#retention): `last`, `hourly`, `daily`, `weekly`, `monthly` and `yearly`. Unless
    the schedule is managed, their sum must be from 1 to 100.'
  protect_seconds: The protection of each backup. 0 clears it.
  exclude: What each backup leaves out. `[]` clears it.
  test_every_seconds: The time between runs with restore tests, which only administrators set. 0 clears it.
  expire_orphaned_seconds: All backups of a deleted server or volume are deleted once its last one is this old. 0 keeps that one.
  skip_freeze: The file systems of guests are not frozen, unless an image requires it.
  enabled: The default is true.
  managed: An administrator created it. Members get 403 when they change or run it.
  running: The last run has yet to request some of its backups.
  next_retry: When the failed backups of the last run are tried again, or null.
  last_fault: The first failure since the last run or retry began, and how many there were.
DiskMove:
  disk: '`root`, `ephemeral`, `swap`, or the name or ID of a volume.'
  volume_id: The volume that has the data after the move.
  status: '`queued`, `copying`, `switching`, `done`, `failed` or `cancelled`.'
  progress: In per cent.
NewDiskMove:
  disks: Roles such as `root`, devices such as `vdb`, or volumes. The default is all disks of the server.
  allow_no_ha: Move even if no failover or replica is possible in the pool.
PoolDrain:
  status: '`draining`, `blocked` while nothing that is left can move, or `drained`.'
  remaining: What else keeps a drained pool from being removed.
  snapshots: The snapshots that stay in the pool, and that `delete-snapshots` deletes.
ServerSnapshot:
  status: '`creating`, `available`, `restoring` during a rollback or a clone, `moving` to its server''s new host,
    or `error`.'
  fault: Why its creation, its move, its copy, or the last rollback or clone failed.
  survives_host: It is on two hosts that are up, or wholly in Ceph.
  copying: It is being copied to the host of its server's replica.
  size_gib: The size of all its disks, which counts towards the quota.
  quiesced: The guest's file systems were frozen.
  volume_ids: The volumes that must be attached for a rollback.
NewDryRun:
  path: The path of a POST request, such as `/compute/v2.1/servers`.
DryRun:
  refusal: Why the request would be refused, in plain words. It is absent if the request would be accepted.
  needs: What an accepted request would take of the quotas of the token's project, by their names.
NewFirstServer:
  request: The body of Nova's `POST /servers`.
FirstServer:
  server_id: Empty if the request asks for the ID of the reservation.
Quorum:
  node: The name of the node that answered.
  lost_since: Since when it has had no quorum; absent if it has one.
  needed: The number of voters in a quorum.
  hosts: The hosts that it last knew of, and whether each `answers` now.
RecoveryPlan:
  node: The node whose log the cluster continues with.
  log: 'The end of that log: `last` (index), `last_term`, and the newest known `term`.'
  others: Each other node's `id`, `name`, `address` and `log`, whether it is a `voter`, whether it `answers`, and
    whether it will be permanently excluded (`lost`).
Devices:
  firmware: '`bios` or `uefi`.'
  secure_boot: '`on` or `off`.'
  boot_order: This and the CPU and clock [settings](guest-hardware.md#change-a-servers-hardware) can be `default`.
ProjectPurge:
  state: '`deleting` while another request would get further, `blocked` if all items stay or a deletion has failed, or `deleted`.'
  recycle_bin: Deleted servers go there, and keep the project until they are erased.
  error: Why the project itself could not be deleted.
  agreement: Only in the plan. Each request of the purge sends it back, and gets 409 if it would delete anything else.
PurgeAgreement:
  ids: All that may be deleted, the project included.
PurgeItem:
  stays: Why the purge leaves it.
  error: Why this request could not delete it.
PoolContents:
  largest: At most 20 items, the largest first.
  by_kind: The bytes of all items.
  used_bytes: The sum of `largest`, `smaller_bytes` and `unexplained_bytes`.
  nominal: The pool is in Ceph or on a SAN, and the items are volumes with the sizes that guests see.
  unmeasured: The nodes that all figures leave out.
ServerDNS:
  name: Empty if the cluster has no zone, or the server is never published.
  addresses: Without any, the name does not resolve.
