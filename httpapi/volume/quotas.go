package volume

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// quota is one member of a quota set.
type quota struct {
	of   cluster.QuotaName
	kind *cluster.VolumeType // it is for volumes and snapshots of this type alone; nil: for all
}

func quotas(view *cluster.View) []quota {
	all := []quota{
		{of: cluster.QuotaVolumes}, {of: cluster.QuotaVolumeSize}, {of: cluster.QuotaSnapshots}, {of: cluster.QuotaGigabytes},
		{of: cluster.QuotaBackups}, {of: cluster.QuotaBackupGigabytes}, {of: cluster.QuotaVolumeGroups},
	}
	for _, t := range view.VolumeTypes() {
		all = append(all, quota{cluster.QuotaVolumes, t}, quota{cluster.QuotaGigabytes, t}, quota{cluster.QuotaSnapshots, t})
	}
	return all
}

// name is what clients call it.
func (q *quota) name() string {
	if q.kind != nil {
		return string(q.of) + "_" + q.kind.Name
	}
	return string(q.of)
}

// key is what the state calls it.
func (q *quota) key() cluster.QuotaName {
	if q.kind != nil {
		return q.of.For(q.kind)
	}
	return q.of
}

func (q *quota) limit(v *cluster.View, p cluster.ProjectID) int64 { return v.Limit(p, q.key()) }

func (q *quota) used(v *cluster.View, p cluster.ProjectID) int64 {
	u := v.Usage(p)
	if q.kind != nil {
		u = v.StorageUsage(p, q.kind)
	}
	switch q.of {
	case cluster.QuotaVolumes:
		return u.Volumes
	case cluster.QuotaSnapshots:
		return u.Snapshots
	case cluster.QuotaVolumeGroups:
		return v.VolumeGroupCount(p)
	case cluster.QuotaGigabytes:
		return u.GiB
	case cluster.QuotaBackups:
		return v.BackupUsage(p).Backups
	case cluster.QuotaBackupGigabytes:
		return v.BackupUsage(p).GiB
	}
	return 0
}

// quotaProject is the project of the path, if the caller may see its quota.
func (c *call) quotaProject() (cluster.ProjectID, error) {
	id := cluster.ProjectID(c.Param("project"))
	if !c.Caller.Sees(id) {
		return "", c.admin("volume_extension:quotas:show")
	}
	return id, nil
}

func (c *call) quotaSet(id string, of func(*quota) any) error {
	set := map[string]any{}
	for _, q := range quotas(c.View) {
		set[q.name()] = of(&q)
	}
	if id != "" {
		set["id"] = id
	}
	return c.reply(http.StatusOK, map[string]any{"quota_set": set})
}

func (c *call) showQuotas() error {
	p, err := c.quotaProject()
	if err != nil {
		return err
	}
	usage, _ := schema.Truth(c.R.URL.Query().Get("usage"))
	return c.quotaSet(string(p), func(q *quota) any {
		if !usage {
			return q.limit(c.View, p)
		}
		return map[string]int64{"limit": q.limit(c.View, p), "in_use": q.used(c.View, p), "reserved": 0, "allocated": 0}
	})
}

// standard is what a project may use for which nothing was set.
func (q *quota) standard(v *cluster.View) int64 { return v.DefaultLimit(q.key()) }

func (c *call) showDefaultQuotas() error {
	p, err := c.quotaProject()
	if err != nil {
		return err
	}
	return c.quotaSet(string(p), func(q *quota) any { return q.standard(c.View) })
}

func (c *call) showQuotaClass() error { return c.quotaClass(c.Param("class")) }

func (c *call) quotaClass(id string) error {
	set := map[string]any{}
	for _, q := range quotas(c.View) {
		set[q.name()] = q.standard(c.View)
	}
	if id != "" {
		set["id"] = id
	}
	return c.reply(http.StatusOK, map[string]any{"quota_class_set": set})
}

// updateQuotaClass sets the limits of all projects that have none of their own. No other class has an effect, so there is none.
func (c *call) updateQuotaClass() error {
	if err := c.admin("volume_extension:quota_classes"); err != nil {
		return err
	}
	if class := c.Param("class"); class != cluster.DefaultQuotaClass {
		return bad("There is only the quota class %s, not %s.", cluster.DefaultQuotaClass, clip(class))
	}
	body, err := osapi.Decode[struct {
		Set limits `json:"quota_class_set"`
	}](c.R, quotaSchema("quota_class_set"))
	if err != nil {
		return err
	}
	err = c.Update(func(v *cluster.View) (cluster.Op, error) {
		next := cluster.QuotaClass{Name: cluster.DefaultQuotaClass, Limits: map[cluster.QuotaName]int64{}}
		if old, ok := v.QuotaClass(next.Name); ok {
			next.Revision = old.Revision
			maps.Copy(next.Limits, old.Limits) // those of the compute service are among them
		}
		return &cluster.PutQuotaClass{Class: next}, c.setLimits(next.Limits, body.Set)
	})
	if err != nil {
		return err
	}
	return c.quotaClass("")
}

// quotaSchema is what a request for limits may hold: numbers, and for whom they are, as the stock clients repeat from the path.
func quotaSchema(name string) *schema.Schema {
	limits := schema.Map(`^(?:[\s\S]*)$`, schema.Int(cluster.Unlimited, maxSize).OrNull())
	limits.Object.Known = map[string]*schema.Schema{"tenant_id": schema.Text(0, 255), "id": schema.Text(0, 255), "class_name": schema.Text(0, 255)}
	return schema.Wrap(name, limits)
}

// limits are the numbers of a quota set. nil removes a limit, so that the default applies.
type limits map[string]*osapi.FlexInt

// UnmarshalJSON leaves out what says for whom they are.
func (l *limits) UnmarshalJSON(b []byte) error {
	var all map[string]json.RawMessage
	if err := json.Unmarshal(b, &all); err != nil {
		return err
	}
	delete(all, "tenant_id")
	delete(all, "id")
	delete(all, "class_name")
	*l = limits{}
	for name, raw := range all {
		var n *osapi.FlexInt
		if err := json.Unmarshal(raw, &n); err != nil {
			return err
		}
		(*l)[name] = n
	}
	return nil
}

func (c *call) updateQuotas() error {
	if err := c.admin("volume_extension:quotas:update"); err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Set limits `json:"quota_set"`
	}](c.R, quotaSchema("quota_set"))
	if err != nil {
		return err
	}
	p := cluster.ProjectID(c.Param("project"))
	err = c.Update(func(v *cluster.View) (cluster.Op, error) {
		if _, ok := v.Project(p); !ok {
			return nil, missing("Project", string(p))
		}
		next := cluster.Quota{Project: p, Limits: map[cluster.QuotaName]int64{}}
		if old, ok := v.Quota(p); ok {
			next.Revision = old.Revision
			maps.Copy(next.Limits, old.Limits)
		}
		if err := c.checkUsage(v, p, body.Set); err != nil {
			return nil, err
		}
		return &cluster.PutQuota{Quota: next}, c.setLimits(next.Limits, body.Set)
	})
	if err != nil {
		return err
	}
	return c.quotaSet("", func(q *quota) any { return q.limit(c.View, p) })
}

// checkUsage refuses limits below the project's usage, if the request has skip_validation=false.
func (c *call) checkUsage(v *cluster.View, p cluster.ProjectID, asked limits) error {
	if skip, err := c.flag("skip_validation"); err != nil || skip || !c.R.URL.Query().Has("skip_validation") {
		return err
	}
	for _, q := range quotas(v) {
		if n := asked[q.name()]; n != nil && *n >= 0 && int64(*n) < q.used(v, p) {
			return bad("Quota %s limit must be equal or greater than existing resources.", q.name())
		}
	}
	return nil
}

// setLimits takes over what a request says. Limits of what there is none of are kept, and limit nothing.
func (c *call) setLimits(into map[cluster.QuotaName]int64, asked limits) error {
	known := map[string]quota{}
	for _, q := range quotas(c.View) {
		known[q.name()] = q
	}
	for name, n := range asked {
		q, ok := known[name]
		if !ok {
			return bad("Bad key(s) in quota set: %s", clip(name))
		}
		if n == nil {
			delete(into, q.key())
		} else {
			into[q.key()] = int64(*n)
		}
	}
	return nil
}

func (c *call) deleteQuotas() error {
	if err := c.admin("volume_extension:quotas:delete"); err != nil {
		return err
	}
	p := cluster.ProjectID(c.Param("project"))
	err := c.Update(func(v *cluster.View) (cluster.Op, error) {
		old, ok := v.Quota(p)
		if !ok {
			return nil, nil
		}
		next := cluster.Quota{Project: p, Revision: old.Revision, Limits: maps.Clone(old.Limits)}
		for _, q := range quotas(c.View) {
			delete(next.Limits, q.key())
		}
		return &cluster.PutQuota{Quota: next}, nil
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusOK)
}

// limitsOfOthers is the microversion from which administrators see the limits of other projects.
const limitsOfOthers version = 39

// showLimits is what a project may use and what it uses.
func (c *call) showLimits() error {
	p := c.Caller.ProjectID()
	if q := c.R.URL.Query(); c.Version >= limitsOfOthers && c.Caller.Admin() {
		p = cmp.Or(cluster.ProjectID(q.Get("project_id")), cluster.ProjectID(q.Get("tenant_id")), p)
	}
	u, backups := c.View.Usage(p), c.View.BackupUsage(p)
	return c.reply(http.StatusOK, map[string]any{"limits": map[string]any{"rate": []any{}, "absolute": map[string]int64{
		"maxTotalVolumes": c.View.Limit(p, cluster.QuotaVolumes), "maxTotalSnapshots": c.View.Limit(p, cluster.QuotaSnapshots),
		"maxTotalVolumeGigabytes": c.View.Limit(p, cluster.QuotaGigabytes), "maxTotalBackups": c.View.Limit(p, cluster.QuotaBackups),
		"maxTotalBackupGigabytes": c.View.Limit(p, cluster.QuotaBackupGigabytes),
		"totalVolumesUsed":        u.Volumes, "totalGigabytesUsed": u.GiB, "totalSnapshotsUsed": u.Snapshots,
		"totalBackupsUsed": backups.Backups, "totalBackupGigabytesUsed": backups.GiB,
	}}})
}
