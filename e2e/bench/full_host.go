package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	maxIdleGuestsPercent = 5 // of one core, for usageGoalGuests
	maxMiBPerGuest       = 0.5
	maxFailoverRatio     = 1.3
	maxDrainRatio        = 2

	drainedAtOnce = 2 // servers

	fullHostPoll    = 250 * time.Millisecond
	fullHostTimeout = 15 * time.Minute

	// idleGuestsFor has one of each periodic task of a node, such as both kinds of usage samples.
	idleGuestsFor = 2 * usageInterval
)

var fullHostFlags = []string{"--log-level", "info", "--cpu-ratio", "500", "--memory-ratio", "10", "--disk-ratio", "500"}

// fullHost is a cluster whose HA guests halt in their boot sector, so that they cost no CPU time.
type fullHost struct {
	*labCluster
	*bench
	ids []string
}

// measureFullHost fills one host, and measures its idle cost, its failover, and the drain of a host
// that has got half of its guests. Each run has a new cluster.
func measureFullHost(ctx context.Context, b *bench) error {
	figures := []figure{
		{Name: "an empty host, CPU time of the daemon and libvirtd", Unit: "% of a core"},
		{Name: fmt.Sprintf("the same with %d idle HA guests", b.guests), Unit: "% of a core"},
		{Name: fmt.Sprintf("the same, with the guests' part scaled to %d", usageGoalGuests), Unit: "% of a core", Limit: maxIdleGuestsPercent},
		{Name: "the daemon's memory for each guest", Unit: "MiB", Limit: maxMiBPerGuest},
		{Name: "failover, from the first guest to the last", Unit: "s"},
		{Name: "failover, relative to as many starts by virsh on the same hosts", Unit: "times", Limit: maxFailoverRatio},
		{Name: "drain of a host's servers and replicas", Unit: "s"},
		{Name: "drain, relative to the live migrations of its servers alone", Unit: "times", Limit: maxDrainRatio},
	}
	o := cloud.Options{Nodes: 3, Flags: fullHostFlags}
	return b.watched(func() (_ []figure, err error) {
		for run := 0; run < b.runs && err == nil; run++ {
			err = b.withLabOptions(ctx, o, func(t *labCluster) error {
				h, next := &fullHost{labCluster: t, bench: b}, 0
				for _, step := range []func(context.Context) ([]float64, error){h.idleCost, h.failover, h.drain} {
					values, err := step(ctx)
					if err != nil {
						return err
					}
					for _, v := range values {
						b.note("%s: %s %s", figures[next].Name, number(v), figures[next].Unit)
						figures[next].Values = append(figures[next].Values, v)
						next++
					}
				}
				return nil
			})
		}
		return figures, err
	})
}

// full is the host that gets all guests. It does not lead.
func (h *fullHost) full() *cloud.Node { return h.cloud.Nodes[1] }

func (h *fullHost) idleCost(ctx context.Context) ([]float64, error) {
	emptyCPU, emptyMiB, err := h.idleUse(ctx, settleTime)
	if err == nil {
		err = h.boot(ctx, h.full())
	}
	if err != nil {
		return nil, err
	}
	cpu, mib, err := h.idleUse(ctx, idleGuestsFor)
	n := float64(h.guests)
	return []float64{emptyCPU, cpu, emptyCPU + (cpu-emptyCPU)*usageGoalGuests/n, (mib - emptyMiB) / n}, err
}

// idleUse lets the full host settle. It returns the share of a core in per cent that its daemon and
// libvirtd then use, and the daemon's memory.
func (h *fullHost) idleUse(ctx context.Context, span time.Duration) (percent, mib float64, err error) {
	if err := sleep(ctx, 3*settleTime); err != nil {
		return 0, 0, err
	}
	before, err := programsOf(h.full().Host.PID())
	if err = errors.Join(err, sleep(ctx, span)); err != nil {
		return 0, 0, err
	}
	after, err := programsOf(h.full().Host.PID())
	if err != nil {
		return 0, 0, err
	}
	for _, program := range []string{"kilonova", "libvirtd"} {
		share := 100 * (after[program] - before[program]).Seconds() / span.Seconds()
		h.note("%s: %s %% of a core", program, number(share))
		percent += share
	}
	bytes, err := rssOf(h.full().Daemon.PID())
	return percent, float64(bytes) / (1 << 20), err
}

// boot spreads the guests over some hosts.
func (h *fullHost) boot(ctx context.Context, on ...*cloud.Node) error {
	sector := make([]byte, 1<<20)
	copy(sector, "\xfa\xf4\xeb\xfd") // cli; hlt; jmp to the hlt
	copy(sector[510:], "\x55\xaa")
	var image struct{ ID string }
	flavor, err := h.flavor(ctx, "least", map[string]any{"ram": 64, "vcpus": 1, "disk": 1})
	err = errors.Join(err, (&testCluster{admin: h.admin}).liftQuota(ctx, h.admin.where),
		h.admin.post(ctx, "/image/v2/images", map[string]any{"name": "halt", "disk_format": "raw", "container_format": "bare"}, &image))
	if err == nil {
		err = h.admin.put(ctx, "/image/v2/images/"+image.ID+"/file", clusterapi.Bytes(sector))
	}
	for len(h.ids) < h.guests && err == nil {
		var made struct{ Server struct{ ID string } }
		err = h.admin.post(ctx, "/compute/v2.1/servers", map[string]any{"server": map[string]any{
			"name": "guest", "imageRef": image.ID, "flavorRef": flavor, "networks": []map[string]any{{"uuid": h.resources.network}},
			"host": on[len(h.ids)%len(on)].Name(), "metadata": map[string]string{"kilonova:ha": "true", cluster.KeyReplicas: "2"},
		}}, &made)
		h.ids = append(h.ids, made.Server.ID)
	}
	if err != nil {
		return err
	}
	return h.awaitReplicas(ctx)
}

// await calls done until it is true.
func (h *fullHost) await(ctx context.Context, what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, fullHostTimeout)
	defer cancel()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := sleep(ctx, fullHostPoll); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}

// awaitReplicas waits until each server has a current replica, and none is on some nodes.
func (h *fullHost) awaitReplicas(ctx context.Context, notOn ...*cloud.Node) error {
	left := h.ids
	return h.await(ctx, "all replicas are current", func() (bool, error) {
		for ; len(left) > 0; left = left[1:] {
			name, err := (&replicated{labCluster: h.labCluster, id: left[0]}).currentOn(ctx)
			if name == "" || slices.ContainsFunc(notOn, func(n *cloud.Node) bool { return n.Name() == name }) {
				return false, err
			}
		}
		return true, nil
	})
}

// awaitServers waits until a number of servers are active on other nodes than some.
func (h *fullHost) awaitServers(ctx context.Context, count int, notOn ...*cloud.Node) error {
	return h.await(ctx, "the servers have left "+notOn[0].Name(), func() (bool, error) {
		active := 0
		for _, n := range h.cloud.Nodes {
			var found struct{ Servers []struct{ ID string } }
			if n.Witness || slices.Contains(notOn, n) {
				continue
			} else if err := h.admin.get(ctx, "/compute/v2.1/servers?status=ACTIVE&host="+n.Name(), &found); err != nil {
				h.note("%v", err) // The cluster may be electing a leader.
				return false, nil
			}
			active += len(found.Servers)
		}
		return active >= count, nil
	})
}

// cutPower returns the time until the first guest of some hosts runs elsewhere, and from then until the last does.
func (h *fullHost) cutPower(ctx context.Context, hosts ...*cloud.Node) (first, rest time.Duration, err error) {
	var group errgroup.Group
	began := time.Now()
	for _, n := range hosts {
		group.Go(n.Host.PowerCut)
	}
	err = errors.Join(h.awaitServers(ctx, 1, hosts...), group.Wait())
	if first = time.Since(began); err == nil {
		err = h.awaitServers(ctx, h.guests, hosts...)
	}
	return first, time.Since(began) - first, err
}

func (h *fullHost) failover(ctx context.Context) ([]float64, error) {
	dead := h.full()
	_, took, err := h.cutPower(ctx, dead)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(dead.PowerOn(ctx), dead.WaitReady(ctx), h.awaitReplicas(ctx)); err != nil {
		return nil, err
	}
	manual, err := h.startTwins(ctx)
	return []float64{took.Seconds(), took.Seconds() / manual.Seconds()}, err
}

// startTwins has one virsh on each host start a twin of each of its guests, and returns the time from
// the first running twin to the last.
func (h *fullHost) startTwins(ctx context.Context) (_ time.Duration, err error) {
	twins := map[*virshShell][]*twin{}
	for _, n := range h.cloud.Nodes {
		qemus, err := n.Host.QEMUs()
		if err != nil {
			return 0, err
		}
		x, err := newVirshShell(n.Host)
		if err != nil {
			return 0, err
		}
		defer x.close()
		for _, q := range qemus {
			t, err := newTwin(ctx, n, x, q.UUID)
			if err != nil {
				return 0, err
			}
			twins[x] = append(twins[x], t)
		}
	}
	var group errgroup.Group
	started := make(chan time.Time, h.guests)
	for x, all := range twins {
		group.Go(func() (err error) {
			for i := 0; i < len(all) && err == nil; i++ {
				_, _, err = x.do(ctx, "start", all[i].id)
				started <- time.Now()
			}
			return err
		})
	}
	err = group.Wait()
	took := time.Since(<-started)
	for x, all := range twins {
		for _, t := range all {
			err = errors.Join(err, x.all(ctx, []string{"destroy", t.id}, []string{"undefine", t.id}))
			_, removeErr := t.node.Host.Run(ctx, "rm", "-r", t.dir())
			err = errors.Join(err, removeErr)
		}
	}
	return took, err
}

// migrateAway moves servers onto their replicas' hosts, as many at once as a drain does.
func (h *fullHost) migrateAway(ctx context.Context, ids []string) error {
	var group errgroup.Group
	group.SetLimit(drainedAtOnce)
	for _, id := range ids {
		group.Go(func() error {
			r := &replicated{labCluster: h.labCluster, id: id}
			if err := r.awaitCurrent(ctx); err != nil {
				return err
			}
			to := r.replica.Name()
			body := map[string]any{"os-migrateLive": map[string]any{"host": to, "block_migration": "auto"}}
			err := h.admin.post(ctx, "/compute/v2.1/servers/"+id+"/action", body, nil)
			for host := ""; host != to && err == nil; {
				if err = sleep(ctx, statePoll); err == nil {
					host, err = h.waitActive(ctx, id)
				}
			}
			return err
		})
	}
	return group.Wait()
}

func (h *fullHost) drain(ctx context.Context) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*fullHostTimeout)
	defer cancel()
	drained := h.cloud.Nodes[2]
	qemus, err := drained.Host.QEMUs()
	var ids []string
	for _, q := range qemus {
		ids = append(ids, q.UUID)
	}
	began := time.Now()
	err = errors.Join(err, h.migrateAway(ctx, ids))
	migrations := time.Since(began)
	if err = errors.Join(err, h.migrateAway(ctx, ids), h.awaitReplicas(ctx)); err != nil { // They return.
		return nil, err
	}
	h.note("%d servers migrate in %v", len(ids), migrations.Round(time.Second/10))
	began = time.Now()
	if _, err = h.cloud.Nodes[0].Kilonova(ctx, "node", "drain", drained.Name()); err == nil {
		err = h.awaitServers(ctx, h.guests, drained)
	}
	if err != nil {
		return nil, err
	}
	h.note("the drain has moved them after %v", time.Since(began).Round(time.Second/10))
	err = h.awaitReplicas(ctx, drained)
	took := time.Since(began)
	return []float64{took.Seconds(), took.Seconds() / migrations.Seconds()}, err
}
