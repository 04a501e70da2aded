package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// quotaCounts returns what a project uses of each quota to which a server's move can add.
func (t *tables) quotaCounts(p ProjectID) map[QuotaName]int64 {
	u, _ := t.usage.Get(p)
	backups, _ := t.backupTotals.Get(key(backupsByProject, string(p)))
	groups, rules := t.countSecurityGroups(p)
	counts := map[QuotaName]int64{
		QuotaInstances: u.Instances, QuotaCores: u.VCPUs, QuotaRAM: u.MemoryMiB, QuotaPorts: u.Ports, QuotaFloatingIP: u.FloatingIPs,
		QuotaVolumes: u.Volumes, QuotaSnapshots: u.Snapshots, QuotaGigabytes: u.GiB, QuotaBackups: backups.Backups,
		QuotaBackupGigabytes: backups.GiB, QuotaSecurityGroup: groups, QuotaSecurityGroupRule: rules,
	}
	t.storage.Ascend(string(p)+sep, func(k string, u Usage) bool {
		kind, own := strings.CutPrefix(k, string(p)+sep)
		if own && kind != "" {
			counts[QuotaVolumes.of(kind)], counts[QuotaSnapshots.of(kind)], counts[QuotaGigabytes.of(kind)] = u.Volumes, u.Snapshots, u.GiB
		}
		return own
	})
	return counts
}

// checkTransfer refuses a move that has raised the new project's usage above a limit. It names all such limits.
func (s quotaState) checkTransfer(x *transfer, before map[QuotaName]int64) *Error {
	var short []string
	var cause Cause
	after := s.t.quotaCounts(x.to.ID)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if after[name] > before[name] && s.exceeds(x.to.ID, name, after[name], 0) {
			short = append(short, fmt.Sprintf("%s is %d and must be %d", name, s.limit(x.to.ID, name), after[name]))
			cause = cmp.Or(cause, name.cause())
		}
	}
	if len(short) == 0 {
		return nil
	}
	err := x.refuse("the project's quota for %s.", strings.Join(short, ", and that for "))
	err.Code, err.Cause, err.Object = OverQuota, cause, string(x.to.ID)
	if cause != "" {
		return err.WithRemedy(RemedyRaiseQuota, err.Object)
	}
	return err
}
