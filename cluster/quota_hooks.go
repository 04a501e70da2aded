package cluster

import (
	"fmt"
	"strings"
)

func (quotaState) settleSteps() []settleStep {
	return []settleStep{
		settleAt(stageExpire, quotaState.forgetServerPeriods),
		settleAt(stageExpire, quotaState.forgetArchivedUsage),
		settleAt(stageExpire, quotaState.forgetUsageLines),
	}
}

// checkProjectEmpty covers everything that Usage counts, whichever domain stores it.
func (s quotaState) checkProjectEmpty(p ProjectID) *Error {
	u, _ := s.t.usage.Get(p)
	if u == (Usage{}) {
		return nil
	}
	var owns []string
	for _, of := range []struct {
		n    int64
		what string
	}{{u.Instances, "instances"}, {u.Ports, "ports"}, {u.Subnets, "subnets"}, {u.Networks, "networks"}, {u.Images, "images"},
		{u.Volumes, "volumes"}, {u.Snapshots, "volume snapshots"}, {u.Routers, "routers"}, {u.FloatingIPs, "floating IPs"}} {
		if of.n > 0 {
			owns = append(owns, fmt.Sprintf("%s: %d", of.what, of.n))
		}
	}
	return Errorf(Conflict, "Project %s still owns resources (%s)", p, strings.Join(owns, ", "))
}

func (s quotaState) dropProjects(gone deletedProjects) {
	s.dropUserQuotas(func(q *Quota) bool { return gone.has[q.Project] })
	for _, p := range gone.all {
		s.t.quotas.Delete(p.ID)
	}
}

func (quotaState) verify(c *verifier) {
	if !c.saved {
		c.meters()
	}
}

func (quotaState) nodeChanged(nodeChange)                   {}
func (quotaState) eventObjects() map[string]eventObjectType { return nil }
