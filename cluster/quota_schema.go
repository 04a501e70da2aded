package cluster

import "github.com/tidwall/btree"

// quotaTables holds quotas and usage.
type quotaTables struct {
	userQuotas    btree.Map[string, *Quota]      // project, user
	quotaClasses  btree.Map[string, *QuotaClass] // name
	userUsage     btree.Map[string, Usage]       // project, user
	quotas        btree.Map[ProjectID, *Quota]
	usage         btree.Map[ProjectID, Usage]
	storage       btree.Map[string, Usage]          // project, type of volumes and snapshots: what the project has of it
	archivedUsage btree.Map[string, *ArchivedUsage] // day, project; bounded
	deviceUsage   btree.Map[string, int64]          // project, alias

	meters           btree.Map[string, *meter]        // type, ID, project
	usageLines       btree.Map[string, *UsageLine]    // month, project, type, ID
	endedLines       btree.Map[string, int64]         // month, project
	serverPeriods    btree.Map[string, *ServerPeriod] // server, start
	serverPeriodEnds btree.Map[string, *ServerPeriod] // end, server, start
}

func (quotaTables) commands() []commandDef {
	return []commandDef{
		op("PutQuota", quotaState.saveQuota).
			guards(ungated, keepsCopies, noServer),
		op("DeleteQuota", quotaState.deleteQuota).
			guards(ungated, keepsCopies, noServer),
		op("PutQuotaClass", quotaState.saveQuotaClass).
			guards(ungated, keepsCopies, noServer),
	}
}

func (quotaTables) tables() []tableDef {
	return []tableDef{
		stored(15, func(t *tables) *btree.Map[ProjectID, *Quota] { return &t.quotas }, quotaState.putQuota),
		stored(32, func(t *tables) *btree.Map[string, *Quota] { return &t.userQuotas }, quotaState.putUserQuota),
		stored(33, func(t *tables) *btree.Map[string, *QuotaClass] { return &t.quotaClasses }, quotaState.putQuotaClass),
		stored(80, func(t *tables) *btree.Map[string, *ArchivedUsage] { return &t.archivedUsage }, quotaState.putArchivedUsage),
		stored(81, func(t *tables) *btree.Map[string, *meter] { return &t.meters }, quotaState.putMeter),
		stored(82, func(t *tables) *btree.Map[string, *UsageLine] { return &t.usageLines }, quotaState.putUsageLine),
		stored(83, func(t *tables) *btree.Map[string, *ServerPeriod] { return &t.serverPeriods }, quotaState.putServerPeriod),
		derived("ended lines of statements", func(t *tables) *btree.Map[string, int64] { return &t.endedLines }),
		derived("ends of servers' periods", func(t *tables) *btree.Map[string, *ServerPeriod] { return &t.serverPeriodEnds }),
		derived("usage of users", func(t *tables) *btree.Map[string, Usage] { return &t.userUsage }),
		derived("usage of volume types", func(t *tables) *btree.Map[string, Usage] { return &t.storage }),
		derived("usage of devices", func(t *tables) *btree.Map[string, int64] { return &t.deviceUsage }),
		derived("usage", func(t *tables) *btree.Map[ProjectID, Usage] { return &t.usage }),
	}
}
