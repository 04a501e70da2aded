package clusterapi_test

import "github.com/kilonova/kilonova/httpapi/clusterapi"

// BackupTargetSummary is what callers who are not administrators see of a target.
type BackupTargetSummary struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Default  bool   `json:"default"`
	ReadOnly bool   `json:"read_only"`
	Status   string `json:"status"`

	KeepDeletedSeconds int64 `json:"keep_deleted_seconds"`
}

var visibleTarget = anyOf{clusterapi.BackupTarget{}, BackupTargetSummary{}}

// otherReplies replace the declared types of replies that have a second form, or may be null.
var otherReplies = map[string]any{
	"GET /backup-targets":          arrayOf{visibleTarget},
	"GET /backup-targets/{target}": visibleTarget,
	"GET /certificate":             (*clusterapi.Certificate)(nil),
	"GET /verification":            (*clusterapi.Verification)(nil),
	"POST /verification":           (*clusterapi.Verification)(nil),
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
	"RevokeRequest": "revokeRequest", "Diagnosis": "Slowness",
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
