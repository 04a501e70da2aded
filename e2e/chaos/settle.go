package chaos

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	settlePoll = 500 * time.Millisecond
	sweepLimit = 2 * time.Minute
)

// settle waits until the cluster is sound, and tells how long that took, or what is wrong when the time is over.
func (t *testCluster) settle(ctx context.Context) (took time.Duration, violations []string) {
	return t.settleFor(ctx, func() []string { return t.unhealthy(ctx) })
}

// settleFor waits until look finds nothing.
func (t *testCluster) settleFor(ctx context.Context, look func() []string) (took time.Duration, violations []string) {
	began := time.Now()
	for {
		violations = look()
		took = time.Since(began)
		if len(violations) == 0 || took > t.settleLimit() || !pause(ctx, settlePoll) {
			return took, violations
		}
	}
}

func (t *testCluster) settleLimit() time.Duration {
	if !t.sim || lab.IsBusy() {
		return busySettleLimit
	}
	return settleLimit
}

// unhealthy lists how the cluster differs from a healthy one without faults. It first does what an
// operator has to.
func (t *testCluster) unhealthy(ctx context.Context) []string {
	if violations := t.disagreed(ctx); len(violations) > 0 {
		return violations
	}
	if waiting := t.operate(ctx); len(waiting) > 0 {
		return waiting
	}
	a, err := t.account(ctx)
	if err != nil {
		return []string{err.Error()}
	}
	t.forgive(a)
	if t.sim {
		return slices.Concat(a.Violations(), t.forgetful(a), leftFrozen(a.Hosts), t.networkViolations(ctx, a.Servers))
	}
	qemus, err := t.Lab.QEMUs()
	if err != nil {
		return []string{err.Error()}
	}
	return slices.Concat(a.Violations(), strays(a.Servers, qemus), t.uncopied(ctx), t.networkViolations(ctx, a.Servers))
}

// uncopied says whether a volume that no server has, and that is to be on two hosts, is on one, or has an old copy. Where a copy is the account finds out, and not what it is good for.
func (t *testCluster) uncopied(ctx context.Context) []string {
	var got clusterapi.Check
	if err := t.get(ctx, "/cluster/v1/check", &got); err != nil {
		return []string{err.Error()}
	}
	if v := got.Volumes; v.Copied < v.Asked {
		return []string{fmt.Sprintf("%d of %d volumes that ask for a second copy, and that no server has, have one: %v", v.Copied, v.Asked, v.Failed.First)}
	}
	return nil
}

// forgetful lists the servers with a copy whose disk knows of fewer boots than there were: they were started from a copy that lacked something. Each
// boot is on the disk before anybody is told of it.
func (t *testCluster) forgetful(a *audit.Account) []string {
	var all []string
	for _, s := range a.Servers {
		if _, outdated := t.outdated.Load(s.ID); outdated || !a.Replicated(&s) || s.Status != "ACTIVE" {
			continue
		}
		if root := a.Hosts[s.Host][s.ID].Root(); root != nil && root.Notes.Boots < t.runHistory.Booted(s.ID) {
			all = append(all, fmt.Sprintf("the disk of server %s was booted %d times, and knows of %d", s.ID, t.runHistory.Booted(s.ID), root.Notes.Boots))
		}
	}
	return all
}

// fellBack is what a volume says whose host was lost between its attachment and its next copy: an older one is all that is left.
const fellBack = "Only a replica from"

// forgive lets pass what rests in error: servers that have no place, their volumes, and volumes that went with a host. Such a server may have a copy of its disk,
// which is kept.
func (t *testCluster) forgive(a *audit.Account) {
	homeless := map[string]bool{} // servers and what they have
	for i := range a.Servers {
		s := &a.Servers[i]
		if !neverMade(a, *s) {
			continue
		}
		s.Status = audit.Offloaded
		homeless[s.ID] = true
		for _, v := range s.Volumes {
			homeless[v.ID] = true // also one that it never got: then the volume does not say who was to have it
		}
	}
	for i := range a.Volumes {
		v := &a.Volumes[i]
		rests := homeless[v.ID] || t.wiped.Load() && v.Status == "error" && (v.Host == "" || strings.Contains(v.Trouble, fellBack))
		for _, at := range v.Attachments {
			rests = rests || homeless[at.Server]
		}
		if rests {
			v.Status, v.Attachments = "available", nil
		}
	}
}

// neverMade tells whether a server found no place when it was made, or lost it with a host that was wiped, and so holds nothing anywhere but a copy
// of its disk: a fault may leave no node that could take it.
func neverMade(a *audit.Account, s audit.Server) bool {
	if s.Status != "ERROR" || s.Task != nil || s.Host != "" {
		return false
	}
	for host, of := range a.Hosts {
		if of[s.ID] != nil && s.CopyOn(host) == nil {
			return false
		}
	}
	return true
}

// disagreed asks each node who leads, and looks whether all are members that take guests.
func (t *testCluster) disagreed(ctx context.Context) []string {
	var all []string
	leaders := map[string]bool{}
	for _, p := range t.peers {
		var got struct{ Nodes []audit.Machine }
		a, err := t.send(ctx, p, cloud.Request{Path: "/cluster/v1/nodes"})
		if err == nil {
			err = a.Want(http.StatusOK)
		}
		if err == nil {
			err = a.Into(&got)
		}
		if err != nil {
			all = append(all, fmt.Sprintf("%s: %v", p.Name(), err))
			continue
		}
		for _, n := range got.Nodes {
			if n.Raft == "leader" {
				leaders[n.Name] = true
			}
			if n.State != "up" || n.Status != "enabled" || n.Raft == "none" {
				all = append(all, fmt.Sprintf("%s has it that %s is %s, %s, %s", p.Name(), n.Name, n.State, n.Status, n.Raft))
			}
		}
	}
	if len(leaders) != 1 {
		all = append(all, fmt.Sprintf("those lead, as the nodes have it: %v", slices.Sorted(maps.Keys(leaders))))
	}
	return all
}

// account asks for everything, and looks at what the hosts hold.
func (t *testCluster) account(ctx context.Context) (*audit.Account, error) {
	a, err := audit.Ask(ctx, t.get, t.project)
	if err != nil {
		return nil, err
	}
	a.Left["the shared directory"] = audit.Files(filepath.Join(t.dir, "shared"), "volumes")
	if !t.sim {
		for _, p := range t.peers {
			if err := a.Look(ctx, p.Name(), p.Host); err != nil {
				return nil, err
			}
		}
		return a, nil
	}
	for _, p := range t.peers {
		p.catchUp()
		dir, err := p.Host.Path(p.Host.DataDir())
		if err != nil {
			return nil, err
		}
		a.Left[p.Name()] = audit.DataFiles(dir)
		a.LookAtKeptCopies(p.Name(), dir)
	}
	a.Hosts = t.runHistory.Hosts()
	return a, nil
}

// left gives the servers and the named volumes that are there.
func left(a *audit.Account) (servers, volumes []thing) {
	for _, s := range a.Servers {
		servers = append(servers, thing{s.ID, keyOf(s.Name)})
	}
	for _, v := range a.Volumes {
		if strings.HasPrefix(v.Name, "v") { // others came with a server
			volumes = append(volumes, thing{v.ID, v.Name})
		}
	}
	return servers, volumes
}

// sweep deletes everything, and tells what is left when that takes too long.
func (t *testCluster) sweep(ctx context.Context) error {
	until := time.Now().Add(sweepLimit)
	for {
		a, err := t.account(ctx)
		if err == nil {
			if len(a.Servers)+len(a.Volumes) == 0 {
				return t.deleteTenancy()
			}
			err = fmt.Errorf("%d servers and %d volumes are left: %+v %+v", len(a.Servers), len(a.Volumes), a.Servers, a.Volumes)
			t.drop(ctx, a)
		}
		if time.Now().After(until) || !pause(ctx, 2*settlePoll) {
			return fmt.Errorf("delete everything: %w", err)
		}
	}
}

// drop asks for the deletion of all that is there. What cannot be deleted now is tried again.
func (t *testCluster) drop(ctx context.Context, a *audit.Account) {
	for _, s := range a.Servers {
		if s.Task == nil || *s.Task != "deleting" {
			_ = t.ask(ctx, cloud.Request{Method: http.MethodDelete, Path: "/compute/v2.1/servers/" + s.ID}, nil, http.StatusNoContent)
		}
	}
	for _, v := range a.Volumes {
		if v.Status != "deleting" && len(v.Attachments) == 0 {
			_ = t.ask(ctx, cloud.Request{Method: http.MethodDelete, Path: "/volume/v3/" + t.project + "/volumes/" + v.ID}, nil, http.StatusAccepted)
		}
	}
}
