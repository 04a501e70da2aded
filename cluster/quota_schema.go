package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for quotas and usage.
const (
	KindPutQuota      Kind = 33
	KindDeleteQuota   Kind = 34
	KindPutQuotaClass Kind = 84
)

// quotaTables holds quotas and usage.
type quotaTables struct {
	userQuotas    btree.Map[string, *Quota]      // project, user
	quotaClasses  btree.Map[string, *QuotaClass] // name
	userUsage     btree.Map[string, Usage]       // project, user
	quotas        btree.Map[ProjectID, *Quota]
	usage         btree.Map[ProjectID, Usage]
	archivedUsage btree.Map[string, *ArchivedUsage] // day, project; bounded
}

func (quotaTables) commands() []commandDef {
	return []commandDef{
		op(KindPutQuota, "PutQuota", (*state).saveQuota),
		op(KindDeleteQuota, "DeleteQuota", (*state).deleteQuota),
		op(KindPutQuotaClass, "PutQuotaClass", (*state).saveQuotaClass),
	}
}

func (quotaTables) tables() []tableDef {
	return []tableDef{
		stored(15, func(t *tables) *btree.Map[ProjectID, *Quota] { return &t.quotas }, (*state).putQuota),
		stored(32, func(t *tables) *btree.Map[string, *Quota] { return &t.userQuotas }, (*state).putUserQuota),
		stored(33, func(t *tables) *btree.Map[string, *QuotaClass] { return &t.quotaClasses }, (*state).putQuotaClass),
		stored(80, func(t *tables) *btree.Map[string, *ArchivedUsage] { return &t.archivedUsage }, (*state).putArchivedUsage),
		derived("usage of users", func(t *tables) *btree.Map[string, Usage] { return &t.userUsage }),
		derived("usage", func(t *tables) *btree.Map[ProjectID, Usage] { return &t.usage }),
	}
}
