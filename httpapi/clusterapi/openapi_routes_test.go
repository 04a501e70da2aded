package clusterapi_test

import (
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/sparse"
)

// operation is a route of the API. The OpenAPI description is generated from these.
type operation struct {
	route   string // the method and the path, then "?" and the query's parameters, separated by "&"
	access  string
	status  int
	request any // a value of the body's type, an object of such values, or nil
	reply   any // the same, or a mediaType
	summary string
	doc     string // a link from docs/reference/cluster-api.md; may be empty
}

// Who may call a route. Root on the local socket may call all.
const (
	admin  = "administrator"
	member = "member"
	reader = "reader"
	socket = "local socket"
)

// BackupTargetSummary is what callers who are not administrators see of a target.
type BackupTargetSummary struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Default  bool   `json:"default"`
	ReadOnly bool   `json:"read_only"`
	Status   string `json:"status"`

	KeepDeletedSeconds int64 `json:"keep_deleted_seconds"`
}

var (
	settingsBody    = object{"settings": clusterapi.Settings{}}
	operatorsBody   = object{"operators": []clusterapi.Operator{}}
	transferBody    = object{"transfer": clusterapi.Transfer{}}
	usageBody       = object{"usage": clusterapi.Usage{}}
	poolRequest     = object{"ceph_pool": clusterapi.CephPoolChange{}}
	poolBody        = object{"ceph_pool": clusterapi.CephPool{}}
	targetRequest   = object{"backup_target": clusterapi.BackupTargetRequest{}}
	standbyBody     = object{"standby": clusterapi.Standby{}}
	targetBody      = object{"backup_target": clusterapi.BackupTarget{}}
	visibleTarget   = anyOf{clusterapi.BackupTarget{}, BackupTargetSummary{}}
	backupBody      = object{"backup": clusterapi.Backup{}}
	snapshotBody    = object{"server_snapshot": clusterapi.ServerSnapshot{}}
	scheduleRequest = object{"backup_schedule": clusterapi.BackupScheduleRequest{}}
	scheduleBody    = object{"backup_schedule": clusterapi.BackupSchedule{}}

	snapshotScheduleRequest = object{"snapshot_schedule": clusterapi.BackupScheduleRequest{}}
	snapshotScheduleBody    = object{"snapshot_schedule": clusterapi.BackupSchedule{}}
	projectProtection       = object{"protection": clusterapi.ProjectProtection{}}
)

var operations = []operation{
	{"GET /", admin, 200, nil, clusterapi.Overview{}, "Show the cluster", "#cluster"},
	{"GET /addresses", reader, 200, nil, object{"addresses": []string{}}, "List addresses to try when a node is down", "#addresses"},
	{"GET /ca", reader, 200, nil, object{"ca": ""}, "Return the `ca` certificates that clients must trust, in PEM", ""},
	{"GET /quorum", admin, 200, nil, clusterapi.Quorum{}, "List the hosts that this node reaches, even without a quorum", ""},
	{"GET /state", admin, 200, nil, object{"state": clusterapi.State{}}, "Show the state's hash", "#cluster"},
	{"GET /check", admin, 200, nil, clusterapi.Check{}, "Predict the effect of losing each node", "#cluster"},
	{"GET /status?project_id&limit&probe", reader, 200, nil, object{"status": clusterapi.Status{}},
		"Show what a failure would cost, and which protection is missing", "../operations/protect.md#check"},
	{"POST /protect", admin, 200, object{"protect": clusterapi.ProtectRequest{}}, object{"plan": clusterapi.ProtectPlan{}},
		"Set up the backups, the recycle bin and the mail that are missing", "../operations/protect.md"},
	{"GET /file", admin, 200, nil, object{"file": ""}, "Export the cluster's configuration as YAML", "../operations/cluster-file.md"},
	{"POST /file/apply", admin, 200, object{"apply": clusterapi.ApplyRequest{}}, object{"plan": clusterapi.ApplyPlan{}},
		"Make the cluster match a file, or plan that", "../operations/cluster-file.md"},
	{"GET /cpu-models", admin, 200, nil, object{"cpu_models": clusterapi.CPUModels{}}, "List the CPU models that all nodes have", "#cluster"},
	{"GET /certificate", admin, 200, nil, object{"certificate": (*clusterapi.Certificate)(nil)}, "Show your certificate for the API, or null", ""},
	{"PUT /certificate", admin, 200, object{"certificate": clusterapi.NewCertificate{}}, object{"certificate": clusterapi.Certificate{}},
		"Replace the API's certificate on all nodes", ""},
	{"DELETE /certificate", admin, 204, nil, nil, "Delete your certificate for the API", ""},
	{"GET /settings", admin, 200, nil, settingsBody, "Show the cluster settings", "#cluster"},
	{"PUT /settings", admin, 200, settingsBody, settingsBody, "Change the cluster settings", "#cluster"},

	{"GET /nodes", admin, 200, nil, object{"nodes": []clusterapi.Node{}}, "List the nodes", "#nodes"},
	{"GET /nodes/{node}", admin, 200, nil, object{"node": clusterapi.Node{}}, "Show a node", "#nodes"},
	{"POST /nodes/{node}/drain", admin, 204, clusterapi.DrainRequest{}, nil, "Start a drain", "#nodes"},
	{"GET /nodes/{node}/drain-plan", admin, 200, nil, object{"drain_plan": clusterapi.DrainPlan{}}, "Show where a drain would move everything", "#nodes"},
	{"POST /nodes/{node}/undrain", admin, 204, nil, nil, "End a drain", ""},
	{"POST /nodes/{node}/confirm-dead", admin, 204, nil, nil, "Confirm that a node is off. Returns 409 if it is reachable.", ""},
	{"GET /nodes/{node}/replacement", admin, 200, nil, object{"replacement": clusterapi.Replacement{}},
		"Show how a dead host's servers would return, or how far they have", "../operations/host-failure.md#replace-a-dead-host"},
	{"POST /nodes/{node}/replace", admin, 202, object{"replacement": clusterapi.NewReplacement{}}, object{"replacement": clusterapi.Replacement{}},
		"Confirm that a node is off, bring its servers back, and remove it", "../operations/host-failure.md#replace-a-dead-host"},
	{"POST /nodes/{node}/end-replacement", admin, 204, nil, nil, "Cancel a replacement, or forget one that has ended", ""},
	{"GET /replacements", admin, 200, nil, object{"replacements": []clusterapi.Replacement{}}, "List the replacements of the last week", ""},
	{"GET /nodes/{node}/system", admin, 200, nil, object{"system": clusterapi.HostSystem{}}, "Show a host's kernel, updates and links", "../operations/upgrade.md#roll-through-the-hosts"},
	{"POST /nodes/{node}/check-updates", admin, 200, nil, object{"system": clusterapi.HostSystem{}}, "Download a host's package lists", "../operations/upgrade.md#roll-through-the-hosts"},
	{"GET /nodes/{node}/log?lines&kernel", admin, 200, nil, object{"lines": []string{}}, "Show the end of a host's log", "../operations/upgrade.md#roll-through-the-hosts"},
	{"GET /nodes/{node}/disks", admin, 200, nil, object{"disks": []clusterapi.HostDisk{}}, "List a host's disks", "../operations/pools.md#watch-the-disks"},
	{"GET /nodes/{node}/bmc", admin, 200, nil, object{"bmc": clusterapi.BMC{}}, "Show a host's BMC", ""},
	{"PUT /nodes/{node}/bmc", admin, 200, object{"bmc": clusterapi.NewBMC{}}, object{"bmc": clusterapi.BMC{}}, "Check and set a host's BMC", ""},
	{"DELETE /nodes/{node}/bmc", admin, 204, nil, nil, "Forget a host's BMC", ""},
	{"POST /nodes/{node}/bmc/check", admin, 200, nil, object{"bmc": clusterapi.BMC{}}, "Update a BMC's status", ""},
	{"POST /nodes/{node}/power-on", admin, 200, nil, object{"bmc": clusterapi.BMC{}}, "Power a host on", ""},
	{"GET /nodes/{node}/loss", admin, 200, nil, object{"loss": clusterapi.HostLoss{}}, "Predict what the loss of a host would do to each server", "status.md#what-a-loss-would-cost"},
	{"GET /nodes/{node}/removal", admin, 200, nil, object{"removal": clusterapi.Removal{}}, "Preview a forced removal", "#removal-preview"},
	{"DELETE /nodes/{node}?force", admin, 204, nil, nil, "Remove a node. `?force=true` also removes one that is up, has servers or holds replicas.", ""},
	{"GET /nodes/{node}/usage?range", admin, 200, nil, usageBody, "Show a host's usage history", "usage.md"},
	{"GET /usage", admin, 200, nil, object{"nodes": []clusterapi.NodeUsage{}}, "Show the latest usage of all nodes", "usage.md#latest-samples"},

	{"GET /tokens", admin, 200, nil, object{"tokens": []clusterapi.Token{}}, "List the join tokens", "#join-tokens"},
	{"POST /tokens", admin, 201, clusterapi.TokenRequest{}, clusterapi.Token{}, "Create a join token", "#join-tokens"},
	{"DELETE /tokens/{token}", admin, 204, nil, nil, "Revoke a join token by its ID", ""},
	{"POST /users/{user}/reset-totp", admin, 204, nil, nil, "Remove a user's second factor", "../operations/second-factor.md#reset-it"},
	{"GET /network-grants", admin, 200, nil, object{"network_grants": []clusterapi.NetworkGrant{}}, "List the network grants", "#network-grants"},
	{"POST /network-grants/revoke-kept", admin, 200, clusterapi.RevokeRequest{}, object{"revoked": 0}, "Revoke the grants that an upgrade has kept", "#network-grants"},
	{"GET /keys", admin, 200, nil, object{"keys": []clusterapi.Rotation{}}, "Show the key rotations", "#keys"},
	{"POST /keys/{keys}/rotate", admin, 200, clusterapi.RotateRequest{}, clusterapi.Rotation{}, "Start or force a rotation", "#keys"},

	{"GET /search?q&limit", reader, 200, nil, object{"results": []clusterapi.Found{}, "total": 0}, "Find objects by name, address or ID", "search.md#search"},
	{"GET /server-tree?by&open&q&all_projects&limit", reader, 200, nil, clusterapi.ServerTree{}, "Group servers by host or project", "search.md#tree"},
	{"GET /statement?month&project", reader, 200, nil, object{"statement": clusterapi.Statement{}},
		"Show what each project and each server used in a month", "usage.md#monthly-statement"},
	{"GET /capacity?range&node&project&pool", reader, 200, nil, object{"capacity": clusterapi.Capacity{}},
		"Show the history and the trends of the cluster, a node, a project or a pool", "usage.md#capacity"},
	{"GET /names?ids", reader, 200, nil, object{"results": []clusterapi.Found{}}, "Look up the names of objects", "search.md#names"},
	{"GET /instances?q&status&tag&cd&host&protected&elsewhere&all_projects&sort&descending&limit&offset", reader, 200, nil, clusterapi.Instances{},
		"List servers with their load and protection", "search.md#servers"},
	{"POST /instances/{instance}/exec", member, 200, object{"exec": clusterapi.ExecRequest{}}, object{"exec": clusterapi.ExecResult{}},
		"Run a program in a server", "#exec"},
	{"GET /instances/{instance}/placement", admin, 200, nil, clusterapi.Placement{}, "Explain a server's placement", "#servers"},
	{"GET /instances/{instance}/protection", reader, 200, nil, clusterapi.Protection{}, "Show whether a server would fail over", "#servers"},
	{"PUT /instances/{instance}/protection", member, 200, object{"protection": clusterapi.ProtectionChange{}}, clusterapi.Protection{},
		"Turn a server's HA on or off, or mark it as disposable", "../operations/protect.md"},
	{"PUT /projects/{project}/protection", admin, 200, projectProtection, projectProtection, "Make HA the default of a project", "../operations/protect.md"},
	{"GET /snapshot-schedules?project_id&all_projects", reader, 200, nil, object{"snapshot_schedules": []clusterapi.BackupSchedule{}},
		"List the snapshot schedules", "#server-snapshots"},
	{"POST /snapshot-schedules", member, 201, snapshotScheduleRequest, snapshotScheduleBody, "Create a snapshot schedule", "#server-snapshots"},
	{"GET /snapshot-schedules/{schedule}", reader, 200, nil, snapshotScheduleBody, "Show a snapshot schedule", ""},
	{"PATCH /snapshot-schedules/{schedule}", member, 200, snapshotScheduleRequest, snapshotScheduleBody, "Change a snapshot schedule", ""},
	{"DELETE /snapshot-schedules/{schedule}", member, 204, nil, nil, "Delete a snapshot schedule, and keep its snapshots", ""},
	{"POST /snapshot-schedules/{schedule}/run", member, 202, nil, snapshotScheduleBody, "Run a snapshot schedule now", ""},
	{"GET /templates?project_id&all_projects", reader, 200, nil, object{"templates": []clusterapi.Template{}}, "List templates", "#servers"},
	{"GET /program", reader, 200, nil, mediaType("application/octet-stream"), "Download this node's executable, which is also the client", ""},
	{"GET /server-options", reader, 200, nil, clusterapi.ServerOptions{}, "Show which sizes and volume types can be used", "#servers"},
	{"GET /instances/{instance}/replica", admin, 200, nil, clusterapi.Copies{}, "Show a server's replica", "#servers"},
	{"GET /instances/{instance}/copies", admin, 200, nil, clusterapi.DiskCopies{}, "List the surviving copies of a server's disks", ""},
	{"DELETE /instances/{instance}/copies/{copy}", admin, 204, nil, nil, "Delete a kept copy of a server's disks", ""},
	{"POST /instances/{instance}/recover", admin, 204, clusterapi.ServerRecovery{}, nil, "Start a server from a copy of its disks", ""},
	{"GET /volumes/{volume}/copies", admin, 200, nil, clusterapi.DiskCopies{}, "List the copies of a volume", ""},
	{"DELETE /volumes/{volume}/copies/{copy}", admin, 204, nil, nil, "Delete a copy of a volume that is set aside", ""},
	{"POST /volumes/{volume}/recover", admin, 204, clusterapi.ServerRecovery{}, nil, "Give a volume the content of one of its copies", ""},
	{"GET /instances/{instance}/scrub", admin, 200, nil, clusterapi.Scrub{}, "Show the comparison of a server's copies", ""},
	{"GET /instances/{instance}/operators", admin, 200, nil, operatorsBody, "List a server's operators", ""},
	{"POST /instances/{instance}/operators", admin, 200, object{"operator": clusterapi.NewOperator{}}, operatorsBody, "Add an operator", ""},
	{"DELETE /instances/{instance}/operators/{operator}", admin, 204, nil, nil, "Remove an operator", ""},
	{"GET /instances/{instance}/transfer?project&network", admin, 200, nil, transferBody, "Preview a move to another project", ""},
	{"POST /instances/{instance}/transfer", admin, 200, object{"transfer": clusterapi.NewTransfer{}}, transferBody, "Move a server to another project", ""},
	{"POST /instances/{instance}/scrub", admin, 204, nil, nil, "Compare a server's copies now", ""},
	{"GET /instances/{instance}/usage?range", reader, 200, nil, usageBody, "Show a server's usage history", "usage.md"},
	{"GET /instances/{instance}/slowness?at", reader, 200, nil, clusterapi.Slowness{}, "Explain why a server is slow", "usage.md#causes-of-a-slow-server"},

	{"GET /tasks?limit", reader, 200, nil, clusterapi.Tasks{}, "List running and recent tasks", "tasks.md#tasks"},
	{"GET /incidents", reader, 200, nil, object{"incidents": []clusterapi.Incident{}},
		"List the hosts that do not answer, with their servers", "tasks.md#incidents"},
	{"GET /events?limit&before&after&since&until&q&server&object&user&project&type&action&result&follow", reader, 200, nil, clusterapi.Events{},
		"List or stream events", "events.md"},
	{"GET /webhooks", admin, 200, nil, object{"webhooks": []clusterapi.Webhook{}}, "List the webhooks", "events.md#webhooks"},
	{"POST /webhooks", admin, 201, object{"webhook": clusterapi.NewWebhook{}}, object{"webhook": clusterapi.Webhook{}},
		"Create a webhook", "events.md#webhooks"},
	{"DELETE /webhooks/{webhook}", admin, 204, nil, nil, "Delete a webhook", ""},

	{"GET /storage-pools", reader, 200, nil, object{"storage_pools": []clusterapi.StoragePool{}}, "List the pools that the caller may use", "../operations/pools.md"},
	{"GET /storage-pools/{pool}", reader, 200, nil, object{"storage_pool": clusterapi.StoragePool{}}, "Show a pool", "../operations/pools.md"},
	{"POST /storage-pools", admin, 201, object{"storage_pool": clusterapi.StoragePoolChange{}}, object{"storage_pool": clusterapi.StoragePool{}}, "Add a pool, or nodes to one", "../operations/pools.md"},
	{"PATCH /storage-pools/{pool}", admin, 200, object{"storage_pool": clusterapi.StoragePoolSettings{}}, object{"storage_pool": clusterapi.StoragePool{}}, "Change when the replicas of a pool's disks are synced", "../operations/replicas.md"},
	{"DELETE /storage-pools/{pool}?node", admin, 204, nil, nil, "Remove an empty pool, or with `?node` only its directory on that node", "../operations/pools.md"},
	{"POST /storage-pools/{pool}/check", admin, 204, nil, nil, "Repeat the proof of a SAN pool's fence", "../operations/san.md"},
	{"POST /storage-pools/{pool}/grow", admin, 204, nil, nil, "Use all of a SAN pool's LUN", "../operations/san.md"},
	{"POST /storage-pools/{pool}/nodes/{node}/unfence", admin, 204, nil, nil, "Stop waiting for the fence of a removed node", "../operations/san.md"},
	{"GET /san", admin, 200, nil, object{"san": clusterapi.SANSurvey{}}, "Ask each hypervisor for its LUNs and its iSCSI name", "../operations/san.md"},
	{"POST /iscsi-portals", admin, 204, object{"login": clusterapi.ISCSILogin{}}, nil, "Log all hypervisors in to an iSCSI array", "../operations/san.md"},
	{"DELETE /iscsi-portals/{portal}", admin, 204, nil, nil, "Forget an iSCSI portal", "../operations/san.md"},
	{"GET /ceph-pools", admin, 200, nil, object{"ceph_pools": []clusterapi.CephPool{}}, "List the Ceph pools", "#ceph-pools"},
	{"POST /ceph-pools", admin, 201, poolRequest, poolBody, "Register a Ceph pool", "#ceph-pools"},
	{"GET /ceph-pools/{pool}", admin, 200, nil, poolBody, "Show a Ceph pool", "#ceph-pools"},
	{"GET /ceph-pools/{pool}/space", admin, 200, nil, object{"space": clusterapi.Space{}}, "Measure a Ceph pool", "#free-space"},
	{"GET /shared-dir/space", admin, 200, nil, object{"space": clusterapi.Space{}}, "Measure the shared directory", "#free-space"},
	{"PATCH /ceph-pools/{pool}", admin, 200, poolRequest, poolBody, "Change a Ceph pool", "#ceph-pools"},
	{"DELETE /ceph-pools/{pool}", admin, 204, nil, nil, "Remove a Ceph pool", "#ceph-pools"},
	{"POST /ceph-pools/{pool}/nodes/{node}/unfence", admin, 204, nil, nil, "Lift a node's fence", "../operations/ceph.md#lift-a-fence-by-hand"},

	{"GET /backup-targets", reader, 200, nil, object{"backup_targets": arrayOf{visibleTarget}}, "List the backup targets", "#backup-targets"},
	{"POST /backup-targets", admin, 201, targetRequest, targetBody, "Add a backup target", "#backup-targets"},
	{"GET /backup-targets/{target}", reader, 200, nil, object{"backup_target": visibleTarget}, "Show a backup target", "#backup-targets"},
	{"PATCH /backup-targets/{target}", admin, 200, targetRequest, targetBody, "Change a backup target", "#backup-targets"},
	{"DELETE /backup-targets/{target}?force", admin, 204, nil, nil, "Remove a backup target", "#backup-targets"},
	{"GET /backup-targets/{target}/recovery-key", admin, 200, nil, object{"recovery_key": ""},
		"Return the `recovery_key`, and record an event. Only the local socket shows the key of a target that was added there.", ""},
	{"POST /backup-targets/{target}/verify", admin, 202, nil, targetBody, "Verify all of a target's backups", ""},
	{"POST /backup-targets/{target}/collect?now", admin, 202, nil, targetBody, "Collect a target's garbage", ""},
	{"POST /backup-targets/{target}/restore-project", admin, 202, object{"project_restore": clusterapi.NewProjectRestore{}},
		object{"project_restore": clusterapi.ProjectRestore{}}, "Restore a whole project", "#restores"},

	{"GET /backups?kind&status&name&search&server&volume&target&schedule&project_id&all_projects&limit&marker", reader, 200, nil, clusterapi.Backups{},
		"List backups", "#backups"},
	{"POST /backups", member, 202, object{"backup": clusterapi.NewBackup{}}, backupBody, "Create a backup", "#backups"},
	{"GET /backups/{backup}", reader, 200, nil, backupBody, "Show a backup", "#backups"},
	{"DELETE /backups/{backup}?force&purge", member, 204, nil, nil, "Delete a backup", "#backups"},
	{"POST /backups/{backup}/verify", member, 202, nil, backupBody, "Verify a backup", ""},
	{"POST /backups/{backup}/restore", member, 202, object{"restore": clusterapi.NewRestore{}}, object{"restore": clusterapi.Restore{}},
		"Restore a backup", "#restores"},
	{"GET /instances/{instance}/restore", reader, 200, nil, clusterapi.ServerRestore{}, "Show the restore of a server", "#restores"},
	{"POST /instances/{instance}/cancel-restore?discard_writes", member, 204, nil, nil,
		"Cancel the restore of a server. One that has started from its backup needs `?discard_writes=true`.", "#restores"},
	{"GET /standbys", admin, 200, nil, clusterapi.Standbys{}, "List standbys", "#standbys"},
	{"POST /standbys", admin, 201, object{"standby": clusterapi.NewStandby{}}, standbyBody, "Create a standby, or replace its settings", "#standbys"},
	{"GET /standbys/{standby}", admin, 200, nil, standbyBody, "Show a standby", "#standbys"},
	{"DELETE /standbys/{standby}", admin, 204, nil, nil, "Delete a standby with its copies", "#standbys"},
	{"POST /standbys/{standby}/activate", admin, 202, object{"activation": clusterapi.NewStandbyActivation{}}, standbyBody, "Activate a standby", "#standbys"},
	{"POST /projects/{project}/hand-over", admin, 202, object{"hand_over": clusterapi.HandOver{}}, object{"hand_over": clusterapi.HandedOver{}},
		"Stop and save servers for another cluster to take over", "#standbys"},
	{"GET /project-sites", admin, 200, nil, clusterapi.ProjectSites{}, "List where the projects with a second site run", "#standbys"},
	{"POST /projects/{project}/reclaim", admin, 202, object{"hand_over": clusterapi.HandOver{}}, object{"hand_over": clusterapi.HandedOver{}},
		"Let servers that were taken over run here again", "#standbys"},
	{"POST /projects/{project}/end-drill", admin, 200, nil, object{"drill": clusterapi.DrillEnd{}}, "End a drill", "#restores"},
	{"POST /backups/{backup}/protect", member, 200, object{"protection": clusterapi.BackupProtection{}}, backupBody, "Protect a backup", "#backups"},
	{"POST /backups/{backup}/recover", member, 200, nil, backupBody, "Recover a deleted backup", "#backups"},
	{"POST /backups/{backup}/test", admin, 202, nil, backupBody, "Request a restore test", "#backups"},
	{"GET /instances/{instance}/restore-point?before", reader, 200, nil, object{"restore_point": clusterapi.RestorePoint{}},
		"Find a server's newest backup, also by the name of a deleted server", "../operations/restore.md"},
	{"GET /backups/{backup}/files?path", member, 200, nil, clusterapi.BackupFiles{}, "List files in a backup", "../operations/restore.md#api"},
	{"GET /backups/{backup}/download?path&ticket", member, 200, nil, mediaType("*/*"),
		"Download a file or a folder from a backup", "../operations/restore.md#api"},
	{"POST /backups/{backup}/download-link", member, 201, object{"download_link": clusterapi.NewDownloadLink{}},
		object{"download_link": clusterapi.DownloadLink{}}, "Create a download link for a browser", "../operations/restore.md#api"},
	{"GET /backup-coverage?days&project_id&all_projects", reader, 200, nil, object{"backup_coverage": clusterapi.BackupCoverage{}},
		"List the servers without a recent backup", ""},

	{"GET /backup-schedules?project_id&all_projects", reader, 200, nil, object{"backup_schedules": []clusterapi.BackupSchedule{}},
		"List the backup schedules", "#backup-schedules"},
	{"POST /backup-schedules", member, 201, scheduleRequest, scheduleBody, "Create a backup schedule", "#backup-schedules"},
	{"GET /backup-schedules/{schedule}", reader, 200, nil, scheduleBody, "Show a backup schedule", "#backup-schedules"},
	{"PATCH /backup-schedules/{schedule}", member, 200, scheduleRequest, scheduleBody, "Change a backup schedule", "#backup-schedules"},
	{"DELETE /backup-schedules/{schedule}", member, 204, nil, nil, "Delete a backup schedule", ""},
	{"POST /backup-schedules/{schedule}/run", member, 202, nil, scheduleBody, "Run a backup schedule at once", ""},

	{"GET /nodes/{node}/hardware", admin, 200, nil, object{"hardware": clusterapi.HostHardware{}}, "Show a node's NUMA cells and devices", ""},
	{"GET /devices", admin, 200, nil, devicesBody, "List the offered devices of all nodes", ""},
	{"POST /devices/offer", admin, 200, object{"devices": clusterapi.DeviceSelection{}}, devicesBody, "Offer devices to servers", ""},
	{"POST /devices/withdraw", admin, 200, object{"devices": clusterapi.DeviceSelection{}}, devicesBody, "End the offer of devices", ""},
	{"POST /devices/release", admin, 200, object{"devices": clusterapi.DeviceSelection{}}, devicesBody,
		"Let storage devices, given by `node` and `addresses`, go to any project again", "../operations/devices.md#disks"},
	{"GET /failover", admin, 200, nil, object{"failover": clusterapi.Failover{}}, "Show what holds failover back", ""},
	{"POST /failover/pause", admin, 204, clusterapi.FailoverPauseRequest{}, nil, "Pause failover", ""},
	{"POST /failover/resume", admin, 204, nil, nil, "Resume failover", ""},
	{"GET /rebalance?moves", admin, 200, nil, rebalanceBody, "Show the moves that would even out the load", ""},
	{"POST /rebalance", admin, 202, nil, rebalanceBody, "Start a run of rebalancing", ""},
	{"POST /rebalance/stop", admin, 200, nil, rebalanceBody, "End that run", ""},
	{"GET /shutdown", admin, 200, nil, shutdownBody, "Show the progress of the cluster's shutdown", ""},
	{"POST /shutdown", admin, 202, object{"shutdown": clusterapi.NewShutdown{}}, shutdownBody, "Shut down all servers", ""},
	{"POST /start", admin, 202, nil, shutdownBody, "End the shutdown", ""},
	{"POST /host-shutdown", socket, 200, nil, clusterapi.HostShutdown{}, "Shut down this host's guests until its daemon restarts", ""},
	{"GET /verification", admin, 200, nil, verificationBody, "Show this node's latest verification of the cluster", "../operations/verify.md"},
	{"POST /verification", admin, 202, object{"verification": clusterapi.NewVerification{}}, verificationBody, "Have this node verify the cluster", ""},
	{"POST /verification/cancel", admin, 204, nil, nil, "End this node's verification, which then cleans up", ""},
	{"GET /support-bundle", admin, 200, nil, mediaType("application/gzip"), "Download the logs and the state of this node's host", ""},
	{"GET /roll", admin, 200, nil, rollBody, "Show the latest upgrade or reboot of all nodes", ""},
	{"POST /roll", admin, 202, object{"roll": clusterapi.NewRoll{}}, rollBody, "Upgrade or reboot all nodes, one at a time", ""},
	{"POST /roll/package?node&timeout_seconds", admin, 202, mediaType("application/octet-stream"), rollBody, "Upgrade all nodes to a Debian package", ""},
	{"POST /roll/pause", admin, 200, nil, rollBody, "Pause the roll", ""},
	{"POST /roll/resume", admin, 200, nil, rollBody, "Resume a paused or failed roll", ""},
	{"POST /roll/cancel", admin, 200, nil, rollBody, "Cancel the roll", ""},

	{"POST /import-previews", admin, 200, object{"import": clusterapi.ImportOrder{}}, object{"import_preview": clusterapi.ImportPreview{}},
		"List the machines of a vSphere, or plan their import", ""},
	{"POST /imports", admin, 202, object{"import": clusterapi.ImportOrder{}}, object{"import": clusterapi.ImportJob{}}, "Have this node import from vSphere", ""},
	{"GET /imports", admin, 200, nil, object{"imports": []clusterapi.ImportJob{}}, "List the running imports and the last 20 others", ""},
	{"POST /imports/{import}/cancel", admin, 204, nil, nil, "Stop an import; a second request does not wait for its node", ""},
	{"POST /project-imports", admin, 200, object{"project_import": clusterapi.NewProjectImport{}}, object{"project_import": clusterapi.ProjectImport{}},
		"Plan or take a step of a project's move from another cloud", "#imports"},
	{"POST /import-plans", member, 200, object{"import_plan": clusterapi.NewImportPlan{}}, object{"import_plans": []clusterapi.ImportPlan{}},
		"Translate the machines of an OVF descriptor", "#imports"},
	{"PUT /volumes/{volume}/import", member, 200, object{"import": clusterapi.VolumeImport{}}, object{"import": clusterapi.VolumeImport{}},
		"Begin, continue or end the import of a disk into a volume", "#imports"},
	{"PUT /volumes/{volume}/import/data?pass", member, 204, mediaType("application/octet-stream"), nil, "Write data of an imported disk", "#imports"},
	{"POST /volumes/{volume}/import/summary?pass", member, 200, object{"ranges": []sparse.ByteRange{}}, object{"summary": sparse.DiskSummary{}},
		"Show what an import has written so far", "#imports"},
	{"GET /instances/{instance}/secure-boot-certificates", reader, 200, nil, object{"certificates": clusterapi.SecureBootCertificates{}},
		"Show which Secure Boot certificates of 2023 a server has", ""},
	{"POST /instances/{instance}/secure-boot-certificates", member, 202, nil, object{"certificates": clusterapi.SecureBootCertificates{}},
		"Add the certificates of 2023 to a stopped server; BitLocker then asks for its recovery key unless it was suspended", ""},
	{"GET /instances/{instance}/devices", reader, 200, nil, object{"devices": clusterapi.Devices{}}, "Show the models of a server's devices", ""},
	{"PUT /instances/{instance}/devices", member, 200, object{"devices": clusterapi.Devices{}}, object{"devices": clusterapi.Devices{}},
		"Change the models of a stopped server's devices", ""},

	{"GET /disk-moves?server&volume&project_id&all_projects", reader, 200, nil, clusterapi.DiskMoves{}, "List pending and recent moves of disks", ""},
	{"POST /disk-moves", member, 202, clusterapi.NewDiskMove{}, clusterapi.DiskMoves{}, "Move a server's disks, or a volume, to another pool", ""},
	{"GET /disk-moves/{move}", reader, 200, nil, clusterapi.DiskMove{}, "Show the move of a disk", ""},
	{"POST /disk-moves/{move}/cancel", member, 200, nil, clusterapi.DiskMove{}, "Cancel a move and those that wait for it", ""},
	{"GET /pool-drains", admin, 200, nil, object{"pool_drains": []clusterapi.PoolDrain{}}, "List the drains of pools", ""},
	{"GET /storage-pools/{pool}/drain?node", admin, 200, nil, clusterapi.PoolDrain{}, "Show the drain of a pool", ""},
	{"POST /storage-pools/{pool}/drain", admin, 202, clusterapi.NewPoolDrain{}, clusterapi.PoolDrain{}, "Move all disks out of a pool", ""},
	{"POST /storage-pools/{pool}/undrain?node", admin, 204, nil, nil, "Cancel the drain of a pool", ""},
	{"POST /storage-pools/{pool}/delete-snapshots?node", admin, 202, nil, clusterapi.PoolDrain{}, "Delete the snapshots that a finished drain has left", ""},
	{"GET /server-snapshots?server&project_id&all_projects", reader, 200, nil, object{"server_snapshots": []clusterapi.ServerSnapshot{}},
		"List snapshots of servers", "#server-snapshots"},
	{"POST /server-snapshots", member, 202, object{"server_snapshot": clusterapi.NewServerSnapshot{}}, snapshotBody,
		"Take a snapshot of a server", "#server-snapshots"},
	{"GET /server-snapshots/{snapshot}", reader, 200, nil, snapshotBody, "Show a snapshot", "#server-snapshots"},
	{"DELETE /server-snapshots/{snapshot}", member, 204, nil, nil, "Delete a snapshot, or cancel its creation", ""},
	{"POST /server-snapshots/{snapshot}/rollback", member, 202, nil, object{"restore": clusterapi.Restore{}},
		"Roll the server back to a snapshot", "#server-snapshots"},
	{"POST /server-snapshots/{snapshot}/clone", member, 202, object{"clone": clusterapi.NewClone{}}, object{"restore": clusterapi.Restore{}},
		"Create a server from a snapshot", "#server-snapshots"},
	{"POST /instances/{instance}/clone", member, 202, object{"clone": clusterapi.NewClone{}}, object{"restore": clusterapi.Restore{}},
		"Clone a server as it is now", "#server-snapshots"},

	{"POST /confirm-restore", admin, 204, nil, nil, "Confirm that the cluster from which this one was restored is off", ""},
	{"GET /backup", socket, 200, nil, mediaType("application/octet-stream"), "Download the cluster state", "#backup-and-recovery"},
	{"GET /recovery-keys/{node}", socket, 200, nil, object{"recovery_keys": []clusterapi.HostRecoveryKey{}}, "Show the recovery keys of an encrypted host", "../operations/host-encryption.md"},
	{"GET /recovery", socket, 200, nil, clusterapi.RecoveryPlan{}, "Plan a recovery", "#backup-and-recovery"},
	{"POST /recovery", socket, 200, nil, clusterapi.RecoveryPlan{}, "Perform a recovery", "#backup-and-recovery"},
}

// parameterSchemas are those of the parameters that are not plain strings. A key that begins with
// a path applies only there.
var parameterSchemas = map[string]object{
	"force": {"type": "boolean"}, "now": {"type": "boolean"}, "follow": {"type": "boolean"}, "all_projects": {"type": "boolean"},
	"limit": {"type": "integer"}, "before": {"type": "integer"}, "after": {"type": "integer"},
	"discard_writes": {"type": "boolean"},
	"protected":      {"type": "boolean"}, "descending": {"type": "boolean"}, "offset": {"type": "integer"},
	"purge": {"type": "boolean"}, "probe": {"type": "boolean"}, "days": {"type": "integer"},
	"lines": {"type": "integer"}, "kernel": {"type": "boolean"}, "timeout_seconds": {"type": "integer"},
	"/instances/{instance}/restore-point before": {"type": "string", "format": "date-time"},

	"/instances status": {"type": "string"},
	"since":             {"type": "string", "format": "date-time"},
	"until":             {"type": "string", "format": "date-time"},
	"range":             {"type": "string", "enum": []string{"hour", "day", "week", "month", "year"}},
	"/capacity range":   {"type": "string", "enum": []string{"day", "week", "month", "year"}},
	"by":                {"type": "string", "enum": []string{"project", "host"}},
	"keys":              {"type": "string", "enum": enums["Rotation.keys"]},
	"result":            {"type": "string", "enum": enums["Event.result"]},
	"kind":              {"type": "string", "enum": enums["Backup.kind"]},
	"status":            {"type": "string", "enum": enums["Backup.status"]},
}

// schemaNames replace the names of Go types that would mislead a client.
var schemaNames = map[string]string{
	"EventJSON": "Event", "Copies": "Replication", "Named": "Sample", "Terms": "LeaseTerms", "Awaited": "AwaitedNode",
	"RevokeRequest": "revokeRequest",
}

// The rest is what Go's types do not say. Keys are a schema's name and a property.

var enums = map[string][]string{
	"Trend.state":               {"full", "too_little_history", "no_growth", "growing", "distant", "filling"},
	"StatementLine.type":        {"server", "volume", "floating_ip", "others"},
	"Capacity.kind":             {"cluster", "node", "project", "pool"},
	"CapacityResource.unit":     {"count", "bytes", "share"},
	"Remedy.action":             clusterapi.RemedyActions(),
	"Node.state":                {"up", "down"},
	"Node.role":                 {"hypervisor", "witness"},
	"Node.raft":                 {"leader", "voter", "spare", "stream", "none"},
	"AwaitedNode.state":         {"up", "down"},
	"Rotation.keys":             {"gossip", "authority"},
	"Rotation.step":             {"", "added", "used", "done"},
	"Protection.ha":             {"off", "protected", "unprotected"},
	"Protection.replica":        {"off", "missing", "building", "current", "stale"},
	"Task.state":                {"running", "succeeded", "failed"},
	"Incident.state":            {"suspected", "down", "dead"},
	"IncidentServer.outlook":    {"restarting", "will_restart", "no_capacity", "waiting", "failed"},
	"IncidentServer.evacuation": {"keeps_data", "loses_data", "impossible"},
	"DataLoss.outcome":          {"failover", "intact", "restore", "partial", "lost"},
	"Replacement.status":        {"planned", "running", "ended"},
	"ReturningServer.from":      {"replica", "shared", "copy", "backup", "none"},
	"ReturningServer.state":     {"waiting", "returning", "copying", "back", "failed", "left"},
	"SoleCopy.type":             {"server", "volume", "volume_snapshot", "server_snapshot", "image"},
	"DiskCopy.state":            {"current", "outdated", "incomplete", "changed", "damaged", "unavailable", "set-aside"},
	"Protection.third":          {"missing", "building", "current", "stale"},
	"Replica.state":             {"building", "current", "stale"},
	"Event.result":              {"succeeded", "failed"},
	"BackupFile.type":           {"filesystem", "folder", "file", "link", "other"},
	"Backup.kind":               {"server", "volume", "cluster"},
	"Backup.status":             {"creating", "available", "restoring", "deleting", "deleted", "error"},
	"RestoreTest.status":        {"queued", "running", "passed", "failed"},
	"RestoredItem.status":       {"waiting", "restoring", "restored", "unchanged", "error"},
	"ProjectSite.state":         {"here", "handing_over", "handed_over", "activating", "elsewhere", "split"},
	"ServerSnapshot.status":     {"creating", "available", "restoring", "moving", "error"},
	"BackupTarget.status":       {"available", "degraded", "error"},
}

// nullLists are the lists that are null when they are empty.
var nullLists = []string{"CephNode.addresses", "RecoveryPlan.others"}

// allOptional are the requests whose fields may be left out although they lack "omitempty".
var allOptional = []string{"DrainRequest", "TokenRequest", "RotateRequest"}

var shutdownBody = object{"shutdown": clusterapi.Shutdown{}}

var rollBody = object{"roll": clusterapi.Roll{}}

var (
	devicesBody   = object{"devices": []clusterapi.HostDevice{}}
	rebalanceBody = object{"rebalance": clusterapi.Rebalancing{}}
)
