package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/apicert"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/node/firmware"
	"github.com/kilonova/kilonova/node/images"
	"github.com/kilonova/kilonova/node/lead"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/localguests"
	"github.com/kilonova/kilonova/node/lognames"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/node/power"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/node/restores"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/node/simhost"
	"github.com/kilonova/kilonova/node/usage"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/raftfsm"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/image/chunk"
	"github.com/kilonova/kilonova/virt/volume"
)

// ErrRemoved ends a node that was taken out of the cluster. It stays so: whoever runs it again gets the same error.
var ErrRemoved = errors.New("this node was removed from the cluster: wipe its data directory to join as a new node")

// node is one running peer: its parts, in the order in which they are opened.
type node struct {
	cfg         *Config
	dir         *dataDir
	id          enrolment
	metrics     *prometheus.Registry
	instruments *instruments
	clocks      *gossip.Clocks
	logNames    *lognames.Handler
	customCert  *apicert.Source // nil without --api-cert
	storedCert  apicert.Stored

	transport *transport
	state     *consensus
	members   *members
	host      *host
	apiCert   certCache
	usage     atomic.Pointer[usage.Reader] // nil until the node serves
	ready     chan struct{}                // closed when every part is there
	fatal     chan error                   // holds one
	failed    func(error)                  // see limitCleanup
}

// host is this machine as a place for instances.
type host struct {
	driver          virt.Driver
	store           *chunk.Store
	images          *images.Store
	imageReplicator *images.Replicator
	publisher       *images.Publisher
	lease           *lease.Holder
	networking      *networking
	firmware        *firmware.Syncer
	power           *power.Agent
	loop            *reconcile.Loop
	localStops      *localguests.Stops
	operations      operations
	replicas        replicas
	setAside        *setaside.Store
	inventory       *inventory
	volumes         *volumes.Loop
	backups         *backups.Loop
	restores        *restores.Loop
}

// Run runs the node of an enrolled data directory until ctx ends, or until it cannot go on. Instances go on running.
// ErrNotEnrolled when the directory belongs to no cluster, ErrRemoved when its node is no longer part of one.
// If the replicated state has failed, Run may return before all cleanups have ended, and the process should exit.
func Run(ctx context.Context, cfg Config) error {
	if cfg.machine = simhost.From(ctx); cfg.machine != nil {
		cfg.ahead = cfg.machine.ClockLead
	}
	for {
		err := limitCleanup(func(failed func(error)) error { return runOnce(ctx, cfg, failed) })
		if !errors.Is(err, errRecovering) {
			return err
		}
	}
}

// runOnce runs the node until it ends; with errRecovering, to begin anew.
func runOnce(ctx context.Context, cfg Config, failed func(error)) error {
	dir, err := openEnrolled(cfg.DataDir)
	if err != nil {
		return err
	}
	defer dir.close()
	// Every component takes its logger from cfg.
	names := lognames.New(cmp.Or(cfg.Log, slog.Default()).Handler())
	cfg.Log = slog.New(names)
	id, err := dir.enrolment()
	if err != nil {
		return err
	}
	if id.ClusterID == "" {
		return dir.notEnrolled()
	}
	if err := sameRole(id, &cfg); err != nil {
		return err
	}
	if err := checkNoBridgedGuests(ctx, &cfg, id.ClusterID); err != nil {
		return err
	}
	if id, err = dir.relocate(ctx, id, &cfg); err != nil {
		return err
	}
	cfg.Bind, cfg.Witness = id.Bind, id.Witness
	if cfg.Name == "" {
		cfg.Name = id.Name
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	if err := dir.recoverIfOrdered(&cfg, id); err != nil {
		return err
	}
	n := &node{
		cfg: &cfg, dir: dir, id: id, logNames: names, metrics: prometheus.NewRegistry(), clocks: gossip.NewClocks(),
		ready: make(chan struct{}), fatal: make(chan error, 1), failed: failed,
	}
	n.instruments = newInstruments(n.metrics)
	defer n.close()
	collectLess()
	if err := n.open(); err != nil {
		return err
	}
	return n.run(ctx)
}

// open opens the parts. close ends those that were opened, also after an error.
func (n *node) open() error {
	steps := []func() error{n.openCustomCert, n.openTransport, n.openState, n.mayBegin, n.openGossip, n.checkUpgrade, n.openHost, n.openLocalStops}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	close(n.ready)
	return nil
}

func (n *node) openState() error {
	raft, err := raftfsm.Open(raftfsm.Config{
		ID: n.id.Node, Addr: n.cfg.at(PeerPort), Dir: n.dir.file(raftDir),
		Stream: raftStream{n.transport.port.Proto(peernet.ProtoRaft), n.transport.directory},
		Log:    n.cfg.Log, Metrics: n.metrics, SnapshotEvery: n.cfg.SnapshotEvery, ReserveBytes: n.cfg.raftReserve(),
		Clock:    n.cfg.shifted(n.clocks.Middle),
		Upstream: upstream{n.transport.directory, n.transport.client},
		Seats:    n.cfg.raftSeats(),
		OnLead:   n.lead,
		OnFatal:  n.stateFailed,
	})
	if err != nil {
		return fmt.Errorf("open the replicated state: %w", err)
	}
	n.transport.directory.raft.Store(raft)
	n.logNames.SetView(raft.View)
	a := &consensus{raft: raft, peers: n.transport.client, self: n.id.Node, at: n.cfg.at(PeerPort), log: n.cfg.Log, instruments: n.instruments}
	a.barrier, a.renewals = newSharedBarrier(a.readIndex), a.newRenewalBarrier()
	n.members = &members{consensus: a, clocks: n.clocks, self: n.id.Node, seats: n.cfg.raftSeats(), started: time.Now()}
	a.chooser = lead.NewChooser(seedOf(n.id.Node), raft.View, n.members.placementHints, n.instruments.chosen)
	n.members.refusals = &refusalWatch{awaitDisconnect: n.transport.client.AwaitDisconnect, changed: a.chooser.ExpireHints}
	n.state = a
	if a.machine = n.cfg.machine; a.machine != nil {
		a.machine.Opened(raft.View)
	}
	return nil
}

// seedOf makes equal nodes take turns in another order on every leader.
func seedOf(id cluster.NodeID) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	return h.Sum64()
}

func (n *node) openGossip() error {
	addr, err := netip.ParseAddr(n.cfg.Bind)
	if err != nil {
		return err
	}
	keys := n.id.GossipKeys
	if au := n.state.Local().Authority(); au != nil && au.Revision >= n.id.Keys {
		keys = au.GossipKeys
	}
	cfg := gossip.Config{
		Cluster: n.id.ClusterID, ID: n.id.Node, Addr: addr, Port: GossipPort, Keys: keys, Second: n.gossipLink(),
		Advert: n.advert(virt.Host{}), Log: n.cfg.Log, Peers: n.members.peers(n.id), Clocks: n.clocks,
	}
	if n.cfg.machine != nil {
		n.cfg.machine.Gossip(&cfg)
	}
	if n.members.gossip, err = gossip.Open(cfg); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	return n.metrics.Register(stateCollector{n.members})
}

// advert is what this node tells the others about itself.
func (n *node) advert(h virt.Host) gossip.Advert {
	api, _ := netip.ParseAddrPort(n.cfg.at(APIPort))
	a := gossip.Advert{
		Commands: n.cfg.commandVersion(), Version: n.cfg.Version, API: api, Role: gossip.RoleHypervisor,
		Total: cluster.Resources{VCPUs: int64(h.CPU.Count), MemoryMiB: h.MemoryMiB, DiskGiB: h.DiskGiB},
	}
	switch {
	case n.cfg.Witness:
		a.Role = 0
	case h.Type != "":
		a.Role |= gossip.RoleReady
	}
	a.Load = load(h)
	a.Load.DiskFull = a.Load.DiskFull || diskSpace{n.dir.path}.shortage() != ""
	return a
}

func (n *node) openHost() error {
	h := &host{}
	n.host = h
	boot := n.cfg.boot()
	lastBoot, err := n.dir.lastIncarnation()
	if err != nil {
		return err
	}
	if h.store, err = chunk.OpenStore(n.dir.path); err != nil {
		return fmt.Errorf("open the image store: %w", err)
	}
	san := n.openSAN()
	if h.driver, err = openDriver(n.cfg, n.dir, n.id.ClusterID, boot, san); err != nil {
		return err
	}
	files, err := volume.OpenUnchecked(n.dir.path, n.cfg.SharedDir, n.id.ClusterID)
	if err != nil {
		return err
	}
	n.openImages(h)
	pools := cephpools.New(cephpools.Config{Dir: n.dir.file(cephPoolsDir), Cluster: n.state, Log: n.cfg.Log, CheckNamespaces: n.checkRBDNamespaces})
	h.setAside = n.openSetAside(h)
	shared, named := n.openDirectories(files, h.setAside.ReportOutdated)
	backends := volumes.Directories(files, n.id.Node, n.cfg.Log).WithDirectories(named.Store, n.id.Node, n.cfg.Log)
	h.volumes = volumes.New(volumes.Config{
		Node: n.id.Node, Cluster: n.state, Backends: backends.WithPools(pools, n.cfg.Log).WithSAN(san),
		Driver: h.driver, Images: h.images, Publisher: h.publisher, Sources: n.transport.bulk, Log: n.cfg.Log,
		Replicating:  func(id cluster.VolumeID) bool { return h.replicas.makes("", id) },
		BeforeRemove: h.replicas.beforeRemoveVolume, BeforeGrow: h.replicas.beforeChange, GrowReplicated: h.replicas.growDisk,
		Replicas: &h.replicas,
		SetAside: h.setAside,
	})
	h.setAside.Volumes = h.volumes
	board, err := lease.OpenStore(n.leaseFileDir())
	if err != nil {
		return err
	}
	if h.lease, err = n.newHolder(h.driver, board, boot); err != nil {
		return err
	}
	h.replicas = n.openReplicas(h)
	h.networking = n.openNetworking()
	firmwareFiles, _ := h.driver.(virt.FirmwareFiles)
	h.firmware = firmware.New(firmware.Config{Node: n.id.Node, Cluster: n.state, Driver: firmwareFiles, Log: n.cfg.Log})
	h.power = n.newPowerAgent(h.driver, boot, lastBoot)
	h.loop = reconcile.New(reconcile.Config{
		Node: n.id.Node, Cluster: h.firmware, Driver: h.driver, Power: h.power, Log: n.cfg.Log,
		Network: h.networking.guests(), Replicas: h.replicas.gate(), Lease: n.guestLease(h.lease), Images: h.images, Volumes: h.volumes,
		Disks: h.replicas.disks(), Busy: h.busy, Starts: min(max(2, runtime.NumCPU()), maxStarts), Grace: n.cfg.Hypervisor.Shutdown,
		Incarnation: boot, LastKnown: lastBoot, BeforeRemoveDisks: h.replicas.receiver.KeepOldDisks,
		ReleaseDisks: h.setAside.ReleaseDisks, Changed: h.volumes.GuestsChanged, Fitted: h.volumes.VolumeHotplugged,
		Settled: func() {
			if err := durable.Replace(n.dir.file(incarnationFile), []byte(boot)); err != nil {
				n.cfg.Log.Warn("failed to record this boot of the host, the next daemon start may treat it as a reboot", "err", err)
			}
		},
	})
	h.operations, h.backups, h.restores = n.openOperations(h), n.openBackups(h), n.openRestores(h)
	h.inventory = &inventory{
		cfg: n.cfg, self: n.id.Node, consensus: n.state, driver: h.driver, quarantine: h.loop.Quarantined, log: n.cfg.Log,
		poolMonitors: poolMonitors{sharedDir: shared, pools: named, cephPools: pools, san: san},
		shortage:     diskSpace{n.dir.path}.shortage, imageWarning: h.images.Warning,
		skew: n.clocks.Ahead, leaves: h.power.Leaving(), customCert: n.customCert, dnsZone: n.newDNSZone(),
		feeds:      func(watchdog string) bool { return watchdog == h.lease.Device && !board.Unfed() },
		networking: h.networking, encryption: n.encryption(), reflinks: files.Reflinks(),
		advertise: func(found virt.Host) { n.members.gossip.SetAdvert(n.advert(found)) },
	}
	return nil
}

// lead runs a term of leadership, once every part is there.
func (n *node) lead(ctx context.Context) {
	select {
	case <-n.ready:
	case <-ctx.Done():
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	raft := n.state.raft
	wg.Go(func() { n.grantLeases(ctx) })
	wg.Go(func() { n.yieldWhenFull(ctx) })
	wg.Go(func() {
		if !n.awaitFloor(ctx) {
			return
		}
		wg.Go(func() { n.host.imageReplicator.Run(ctx) })
		wg.Go(func() { n.leadEvents(ctx) })
		wg.Go(func() { n.leadPoolAlerts(ctx) })
		wg.Go(func() { n.leadBackups(ctx) })
		wg.Go(func() { n.watchStandbys(ctx) })
		wg.Go(func() { n.leadCephFences(ctx) })
	})
	wg.Go(func() { n.members.refusals.run(ctx, n.id.Node, raft.View) })
	members := &raftMembership{raft: raft, self: n.id.Node, hints: n.members.hints, seats: n.cfg.raftSeats(), log: n.cfg.Log}
	lead.New(lead.Config{
		Cluster: &leaderState{Cluster: raft, prove: n.state.prove}, Chooser: n.state.chooser, Hints: n.members.hints, Lifecycle: n.cfg.Lifecycle,
		Duties: []lead.Duty{members.attend, n.state.loseSilent, n.newRollDirector().Attend}, Log: n.cfg.Log,
		Measure: n.measure,
	}).Run(ctx)
}

// fail ends the node. Only the first reason is told.
func (n *node) fail(err error) {
	select {
	case n.fatal <- err:
	default:
	}
}

// run runs the loops and the servers until ctx ends or one of them fails.
func (n *node) run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer n.holdLease()()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	servers, err := n.serve()
	if err != nil {
		return err
	}
	defer servers.close()
	// These upgrade or remove a node that is below the floor, or keep this one reachable.
	wg.Go(func() { n.host.inventory.run(ctx) })
	wg.Go(func() { n.runLinks(ctx) })
	wg.Go(func() { n.keepIdentity(ctx) })
	wg.Go(func() { n.customCert.Run(ctx) })
	wg.Go(func() { n.maintainClouds(ctx) })
	wg.Go(func() { n.tuneGC(ctx) })
	wg.Go(func() { n.watchMembers(ctx) })
	wg.Go(func() {
		if n.awaitFloor(ctx) {
			n.startLoops(ctx, &wg, servers)
		}
	})
	notifySystemd("READY=1")
	n.cfg.Log.Info("serving", "node", n.id.Node, "name", n.cfg.Name, "api", n.cfg.at(APIPort), "cluster", n.id.ClusterID)
	select {
	case err := <-n.fatal:
		return err
	case err := <-servers.failed:
		return err
	case <-ctx.Done():
		notifySystemd("STOPPING=1")
		n.cfg.Log.Info("shutting down, instances keep running")
		n.transferLeadership()
		return nil
	}
}

// startLoops starts the loops that wait for the floor.
func (n *node) startLoops(ctx context.Context, wg *sync.WaitGroup, servers *servers) {
	wg.Go(func() { n.host.loop.Run(ctx) })
	wg.Go(func() { n.host.networking.run(ctx) })
	wg.Go(func() { n.host.firmware.Run(ctx) })
	wg.Go(func() { n.host.power.Run(ctx) })
	wg.Go(func() { n.host.restores.Run(ctx) })
	wg.Go(func() { n.host.operations.loop.Run(ctx) })
	wg.Go(func() { n.host.replicas.run(ctx) })
	wg.Go(func() { n.host.inventory.monitorPools(ctx) })
	wg.Go(func() { n.host.volumes.Run(ctx) })
	wg.Go(func() { n.host.setAside.Run(ctx) })
	wg.Go(func() { n.host.backups.Run(ctx) })
	wg.Go(func() { n.runSnapshots(ctx) })
	wg.Go(func() { n.watchRestoreTests(ctx) })
	wg.Go(func() { n.host.images.RunSweep(ctx, n.state.Read) })
	wg.Go(func() { n.host.images.RunRepair(ctx) })
	wg.Go(func() { n.tendCephFence(ctx) })
	wg.Go(func() { n.runSANFences(ctx) })
	wg.Go(func() { n.checkBMCs(ctx) })
	wg.Go(func() { n.runRollHooks(ctx) })
	wg.Go(func() { n.watchCertificates(ctx) })
	wg.Go(func() { n.holdAPIAddress(ctx, servers.serveAPI) })
}
