package cluster

import "maps"

// For returns the name of the same limit for the volumes and snapshots of one type. Renaming the
// type does not change it.
func (n QuotaName) For(t *VolumeType) QuotaName { return n.of(t.reference()) }

func (n QuotaName) of(kind string) QuotaName {
	if kind == "" {
		return n
	}
	return n + "_" + QuotaName(kind)
}

// storageQuotas are the limits that there are for each volume type, too.
var storageQuotas = []QuotaName{QuotaVolumes, QuotaSnapshots, QuotaGigabytes}

// charge is what a volume or a snapshot takes of its project's quotas.
type charge struct {
	kind string // its type, as its record has it
	more Usage
}

func (v *Volume) charge() charge { return charge{v.Type, Usage{Volumes: 1, GiB: v.SizeGiB}} }

func (n *VolumeSnapshot) charge() charge { return charge{n.Type, Usage{Snapshots: 1, GiB: n.SizeGiB}} }

// store adds a charge to what a project uses, so many times; -1 takes it away.
func (s quotaState) store(p ProjectID, c charge, times int64) {
	more := Usage{Volumes: times * c.more.Volumes, Snapshots: times * c.more.Snapshots, GiB: times * c.more.GiB}
	s.use(p, more)
	u := s.t.storageOf(p, c.kind).storing(more)
	if u == (Usage{}) {
		s.t.storage.Delete(key(string(p), c.kind))
		return
	}
	s.t.storage.Set(key(string(p), c.kind), u)
}

// storing is what is used when there are more volumes and snapshots.
func (u Usage) storing(more Usage) Usage {
	u.Volumes += more.Volumes
	u.Snapshots += more.Snapshots
	u.GiB += more.GiB
	return u
}

// StorageUsage is what a project uses of the quotas for one volume type.
func (v *View) StorageUsage(p ProjectID, t *VolumeType) Usage {
	return tablesOf(v).storageOf(p, t.reference())
}

// storageOf is what a project has of a type; "": of all.
func (t *tables) storageOf(p ProjectID, kind string) Usage {
	if kind == "" {
		u, _ := t.usage.Get(p)
		return u
	}
	u, _ := t.storage.Get(key(string(p), kind))
	return u
}

// checkStorage refuses charges that are together more than a project may have, of all types or of one.
func (s quotaState) checkStorage(p ProjectID, charges ...charge) *Error {
	used := map[string]Usage{}
	for _, c := range charges {
		for _, kind := range []string{"", c.kind} {
			u, counted := used[kind]
			if !counted {
				u = s.t.storageOf(p, kind)
			}
			if err := s.checkStorageOf(p, kind, u, c.more); err != nil {
				return err
			}
			used[kind] = u.storing(c.more)
		}
	}
	return nil
}

// checkStorageOf refuses more of one type than a project may have, in Cinder's words. kind is "" for all types together.
func (s quotaState) checkStorageOf(p ProjectID, kind string, used, more Usage) *Error {
	shown := ""
	if t, ok := s.t.volumeType(kind); ok && kind != "" {
		shown = t.Name
	}
	limit := func(n QuotaName) int64 { return s.limit(p, n.of(kind)) }
	remedy, ofType := RemedyRaiseQuota, ""
	if kind != "" { // Only OpenStack's clients can set the quota of a type.
		remedy, ofType = "", " of the type "+shown
	}
	switch {
	case more.Volumes > 0 && s.exceeds(p, QuotaVolumes.of(kind), used.Volumes, more.Volumes):
		return Errorf(OverQuota, "VolumeLimitExceeded: Maximum number of volumes allowed (%d) exceeded for quota '%s'.",
			limit(QuotaVolumes), QuotaVolumes.of(shown)).Because(CauseVolumeQuota).
			usedUp("volumes"+ofType).WithRemedy(remedy, string(p))
	case more.Snapshots > 0 && s.exceeds(p, QuotaSnapshots.of(kind), used.Snapshots, more.Snapshots):
		which := ""
		if kind != "" {
			which = " for quota '" + string(QuotaSnapshots.of(shown)) + "'."
		}
		return Errorf(OverQuota, "SnapshotLimitExceeded: Maximum number of snapshots allowed (%d) exceeded%s", limit(QuotaSnapshots), which).
			usedUp("snapshots"+ofType).WithRemedy(remedy, string(p))
	case more.GiB > 0 && s.exceeds(p, QuotaGigabytes.of(kind), used.GiB, more.GiB):
		return Errorf(OverQuota, "VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed %s quota. "+
			"Requested %dG, quota is %dG and %dG has been consumed.", QuotaGigabytes.of(shown), more.GiB, limit(QuotaGigabytes), used.GiB).Because(CauseVolumeQuota).
			lacksGiB(more.GiB, limit(QuotaGigabytes)-used.GiB).WithRemedy(remedy, string(p))
	}
	return nil
}

// checkVolumeSize refuses a volume that is larger than each of a project's may be.
func (s quotaState) checkVolumeSize(p ProjectID, gib int64) *Error {
	if most := s.limit(p, QuotaVolumeSize); most != Unlimited && gib > most {
		return Errorf(OverQuota, "VolumeSizeExceedsLimit: Requested volume size %dG is larger than maximum allowed limit %dG.", gib, most)
	}
	return nil
}

// forgetLimits takes the limits for a volume type that goes out of all quotas.
func (s quotaState) forgetLimits(t *VolumeType) {
	for _, q := range collect(values(&s.t.quotas)) {
		if left := limitsWithout(q.Limits, t); len(left) < len(q.Limits) {
			c := *q
			c.Limits, c.Revision = left, s.t.meta.Index
			s.putQuota(&c)
		}
	}
	for _, q := range collect(values(&s.t.quotaClasses)) {
		if left := limitsWithout(q.Limits, t); len(left) < len(q.Limits) {
			c := *q
			c.Limits, c.Revision = left, s.t.meta.Index
			s.putQuotaClass(&c)
		}
	}
}

func limitsWithout(limits map[QuotaName]int64, t *VolumeType) map[QuotaName]int64 {
	left := maps.Clone(limits)
	for _, n := range storageQuotas {
		delete(left, n.For(t))
	}
	return left
}
