package cephfence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// probeEvery is how often a node asks Ceph for its address although its routes have not changed.
const probeEvery = 10 * time.Minute

// Driver is the part of the hypervisor driver that finds and ends guests. See virt.Driver.
type Driver interface {
	Domains(ctx context.Context) ([]virt.Domain, error)
	Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error
}

// RunAgent does one node's part until ctx ends.
func RunAgent(ctx context.Context, c Config, node cluster.NodeID, driver Driver) {
	c.forEachCeph(ctx, "failed to record this node's address or to lift its fence in Ceph, will retry", func(l link) worker {
		return &agent{link: l, node: node, driver: driver, proc: "/proc", source: sourceAddress}
	})
}

type agent struct {
	link
	node   cluster.NodeID
	driver Driver
	proc   string                      // where procfs is mounted
	source func(netip.Addr) netip.Addr // see sourceAddress

	checkWriters func(context.Context, *cluster.View, *cluster.CephClient) error // nil: checkKernel

	probed   time.Time
	routed   time.Time    // when due last compared the routes
	monitors []netip.Addr // as of the last probe
	sources  []string     // of the routes to them, as of the last probe
}

func (a *agent) due(view *cluster.View, now time.Time) bool {
	c, ok := view.CephClient(a.ceph, a.node)
	switch {
	case !ok:
		return true
	case c.Fence.State != "":
		return c.Fence.State != cluster.CephFenceAdding
	case now.Sub(a.routed) < tick:
		return false
	}
	a.routed = now
	return now.Sub(a.probed) >= probeEvery || !slices.Equal(a.routeSources(a.monitors), a.sources)
}

func (a *agent) pass(ctx context.Context) error {
	view, err := a.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	c, ok := view.CephClient(a.ceph, a.node)
	switch {
	case !ok || c.Fence.State == "":
		return a.record(ctx, view, c)
	case c.Fence.State == cluster.CephFenceLifting:
		ceph, _, err := a.osdMap(ctx, view)
		if err == nil {
			err = a.lift(ctx, ceph, c)
		}
		return a.failed(ctx, c, err)
	case c.Fence.State == cluster.CephFenceRequired:
		return a.release(ctx, view, c) // Its problem is the leader's to note.
	case c.Fence.State == cluster.CephFenceActive:
		return a.failed(ctx, c, a.release(ctx, view, c))
	}
	return nil
}

// record commits the addresses that Ceph sees of this node. old is nil before the first time.
func (a *agent) record(ctx context.Context, view *cluster.View, old *cluster.CephClient) error {
	var seen netip.Addr
	var monitors map[netip.Addr]string
	err := a.connect(view, func(ceph Ceph) (err error) {
		if seen, err = ceph.Address(ctx); err == nil {
			monitors, err = ceph.Monitors(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	// A client takes its address from the monitor that answers first, so each route counts. Behind
	// NAT, the routes say nothing about what Ceph sees.
	reached := slices.Collect(maps.Keys(monitors))
	sources := a.routeSources(reached)
	addresses := sources
	if !slices.Contains(sources, seen.String()) {
		addresses = []string{seen.String()}
	}
	if old != nil && !slices.Equal(old.Addresses, addresses) {
		guests, err := a.guests(ctx, view)
		if err != nil || len(guests) > 0 { // A guest keeps the address that it started with.
			addresses = slices.Compact(slices.Sorted(slices.Values(slices.Concat(addresses, old.Addresses))))
		}
	}
	if old == nil || !slices.Equal(old.Addresses, addresses) {
		if err := loop.Propose(ctx, a.Cluster, &cluster.RecordCephAddresses{Ceph: a.ceph, Node: a.node, Addresses: addresses}); err != nil {
			return err
		}
	}
	a.probed, a.monitors, a.sources = time.Now(), reached, sources
	return nil
}

// routeSources returns the sorted addresses from which this host would connect to the monitors.
func (a *agent) routeSources(monitors []netip.Addr) []string {
	var sources []string
	for _, m := range monitors {
		if from := a.source(m); from.IsValid() {
			sources = append(sources, from.String())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(sources)))
}

// release reports that nothing is left here that the fence is for. If the blocklist has hit this
// node, it first kills all its guests in that Ceph cluster, because librbd does not recover.
func (a *agent) release(ctx context.Context, view *cluster.View, c *cluster.CephClient) error {
	guests, err := a.guests(ctx, view)
	if err != nil {
		return err
	}
	guests = slices.DeleteFunc(guests, func(d virt.Domain) bool { return a.onlyWaits(view, d) })
	if c.Fence.State == cluster.CephFenceActive && len(guests) > 0 {
		return a.kill(ctx, c, guests)
	}
	for _, d := range guests {
		if !a.isCurrent(view, d) {
			return fmt.Errorf("the old guest of instance %s still runs", d.ID)
		}
	}
	if view.AwaitsTombstones(c) {
		return nil // The reconciler is removing them.
	}
	check := a.checkWriters
	if check == nil {
		check = a.checkKernel
	}
	if err := check(ctx, view, c); err != nil {
		return err
	}
	return loop.Propose(ctx, a.Cluster, &cluster.ReleaseCephFence{Ceph: c.Ceph, Node: c.Node, Revision: c.Revision, Taken: c.Fence.Taken})
}

func (a *agent) kill(ctx context.Context, c *cluster.CephClient, guests []virt.Domain) error {
	if !c.Fence.Restarted { // first, or the reconciler would take them for guests that shut down
		op := &cluster.RestartFencedGuests{Ceph: c.Ceph, Node: c.Node}
		for _, d := range guests {
			op.Guests = append(op.Guests, d.ID)
		}
		if err := loop.Propose(ctx, a.Cluster, op); err != nil {
			return err
		}
	}
	var errs []error
	for _, d := range guests {
		a.Log.Warn("guest lost its volumes because this node is fenced, killing it", "instance", d.ID)
		if err := a.driver.Stop(ctx, d.ID, virt.Destroy); err != nil && !errors.Is(err, virt.ErrNotFound) {
			errs = append(errs, fmt.Errorf("kill the guest of instance %s: %w", d.ID, err))
		}
	}
	return errors.Join(errs...)
}

// checkKernel looks for writers that libvirt does not list: a QEMU that it has lost track of, and
// writes of a dead QEMU that TCP is still trying to deliver.
func (a *agent) checkKernel(ctx context.Context, view *cluster.View, c *cluster.CephClient) error {
	pid, err := findQEMU(a.proc, c.Fence.Volumes)
	if err != nil {
		return err
	}
	if pid != "" {
		return fmt.Errorf("process %s still has one of the volumes open", pid)
	}
	peers, err := orphanedSenders(a.proc)
	if err != nil || len(peers) == 0 {
		return err
	}
	_, m, err := a.osdMap(ctx, view)
	if err != nil {
		return err
	}
	for _, peer := range peers {
		if osd := m.OSDs[peer]; osd != "" {
			return fmt.Errorf("the kernel is still sending data of a dead process to %s", osd)
		}
	}
	return nil
}

// guests returns the domains that have a process and a volume in the Ceph cluster.
func (a *agent) guests(ctx context.Context, view *cluster.View) ([]virt.Domain, error) {
	all, err := a.driver.Domains(ctx)
	if err != nil {
		return nil, fmt.Errorf("list guests: %w", err)
	}
	return slices.DeleteFunc(all, func(d virt.Domain) bool { return d.Power == virt.PowerOff || len(a.volumes(view, d)) == 0 }), nil
}

// volumes returns those in the Ceph cluster that libvirt or the state says a domain has.
func (a *agent) volumes(view *cluster.View, d virt.Domain) []*cluster.Volume {
	var all []*cluster.Volume
	for id := range strings.SplitSeq(d.Disks, ",") {
		if v, ok := view.Volume(cluster.VolumeID(id)); ok {
			all = append(all, v)
		}
	}
	for v := range view.VolumesOf(d.ID) {
		all = append(all, v)
	}
	return slices.DeleteFunc(all, func(v *cluster.Volume) bool { return view.CephOf(v) != a.ceph })
}

// onlyWaits reports whether a domain has not opened any of its Ceph volumes yet. A domain that the
// state does not assign to this node never counts, because its volumes may have another writer.
func (a *agent) onlyWaits(view *cluster.View, d virt.Domain) bool {
	if !a.isCurrent(view, d) {
		return false
	}
	has := strings.Split(d.Disks, ",")
	for _, v := range a.volumes(view, d) {
		if at, _ := v.AttachmentTo(d.ID); at.Shown() != cluster.Attaching || slices.Contains(has, string(v.ID)) {
			return false
		}
	}
	plugs, ok := a.driver.(virt.HotplugReporter)
	return !ok || !plugs.HotplugPending(d.ID)
}

// isCurrent reports whether the state assigns a domain, with all its Ceph volumes, to this node.
func (a *agent) isCurrent(view *cluster.View, d virt.Domain) bool {
	in, ok := view.Instance(d.ID)
	if !ok || d.Stamp.Cluster != view.Authority().ClusterID {
		return false
	}
	for _, v := range a.volumes(view, d) {
		if _, attached := v.AttachmentTo(in.ID); !attached {
			return false
		}
	}
	arriving := in.Op != nil && in.Op.Step == cluster.StepMigrating && in.Op.Move.To == a.node
	return arriving || in.Node == a.node && in.Epoch == d.Stamp.Epoch
}
