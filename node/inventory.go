package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/apicert"
	"github.com/kilonova/kilonova/node/dnszone"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/node/storagewatch"
	"github.com/kilonova/kilonova/virt"
)

// How often a node looks at its hypervisor, and how long it waits for the answer.
const (
	inventoryEvery   = 10 * time.Second
	inventoryTimeout = 20 * time.Second
)

// reportBackoff spaces the attempts to report facts about this node to the cluster.
var reportBackoff = backoff.Policy{Min: 250 * time.Millisecond, Max: inventoryEvery}

// inventory keeps this node's record in the state true: what the machine has, whether the hypervisor answers, which
// bridges there are.
type inventory struct {
	poolMonitors
	cfg          *Config
	self         cluster.NodeID
	consensus    *consensus
	driver       virt.Driver
	quarantine   func() []string
	advertise    func(virt.Host) // tells gossip what was found
	shortage     func() string   // says that the disk is nearly full
	imageWarning func() string
	skew         func() time.Duration       // how far this host's clock is ahead of most others'; negative: behind
	feeds        func(watchdog string) bool // false also if the device is another program's
	reflinks     bool                       // local volumes can be copied with reflinks
	networking   *networking
	encryption   *storagewatch.Encryption // nil on a simulated host
	customCert   *apicert.Source
	dnsZone      *dnszone.Publisher
	log          *slog.Logger
	caughtUp     bool // it has read a current view
	leaves       <-chan struct{}
	goingDown    bool // leaves has said so
}

var errNotInState = errors.New("this node is not in the state yet")

// run looks and tells until ctx ends.
func (i *inventory) run(ctx context.Context) {
	retry := reportBackoff.Min
	for {
		wait := inventoryEvery
		if err := i.tell(ctx); err == nil {
			retry = reportBackoff.Min
		} else if ctx.Err() == nil {
			i.log.Info("failed to report node inventory, will retry", "err", err, "again_in", retry)
			wait = retry
			if !errors.Is(err, errNotInState) { // what was refused is refused again; what was not heard of will be
				retry = reportBackoff.Next(retry)
			}
		}
		if !i.wait(ctx, wait) {
			return
		}
	}
}

// tell proposes this node's record when it differs from the state's.
func (i *inventory) tell(ctx context.Context) error {
	view := i.consensus.Local()
	have, ok := view.Node(i.self)
	if !ok {
		return errNotInState
	}
	want := i.observe(ctx, view, have)
	if i.encryption != nil {
		if err := i.encryption.Observe(ctx, view, want); err != nil && ctx.Err() == nil { // The status says that the key is missing.
			i.log.Warn("failed to store the recovery key of this host, will retry", "err", err)
		}
	}
	want.Host.DNSProblem = ""
	if view.Settings().DNSZone != "" { // All nodes then know the field.
		want.Host.DNSProblem = printable.Text(i.dnsZone.Problem(), maxTrouble)
	}
	if i.goingDown {
		want.Host.Ready, want.Host.Trouble = false, cluster.TroubleGoingDown
	}
	if reflect.DeepEqual(have, want) {
		return nil
	}
	if !i.caughtUp && have.Address != i.cfg.MovedFrom {
		// A view from before an upgrade, in a log that is being replayed, would withdraw the facts that
		// need newer nodes. A node that has moved cannot wait for
		// a current view: the leader learns its address only after it has reported its command set.
		if _, err := i.consensus.Read(ctx); err != nil {
			return err
		}
		i.caughtUp = true
		return i.tell(ctx)
	}
	return loop.Propose(ctx, i.consensus, &cluster.UpdateNode{Node: *want})
}

// observe makes the record as it should be now.
func (i *inventory) observe(ctx context.Context, view *cluster.View, have *cluster.Node) *cluster.Node {
	n := have.Clone()
	n.Name, n.Version, n.Commands = i.cfg.Name, i.cfg.Version, i.cfg.commandVersion()
	badCert := i.customCert.Warning(time.Now())
	if i.cfg.Witness {
		n.Capacity, n.Host, n.Bridges, n.Open = cluster.Capacity{}, cluster.HostFacts{Trouble: printable.Text(badCert, maxTrouble)}, nil, nil
		i.advertise(virt.Host{})
		return n
	}
	ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()
	host, err := i.driver.Host(ctx)
	i.advertise(host)
	if err != nil {
		n.Host.Ready = false
		n.Host.Trouble = trouble(err)
		n.Host.Network = i.networkFacts(view)
		return n
	}
	n.Capacity = i.capacity(host)
	n.Host = facts(host, i.cfg.Hypervisor.Traits)
	n.Host.Platform = host.Platform
	n.Host.UUID = host.UUID
	n.Host.Capabilities = host.Capabilities
	n.Host.Network = i.networkFacts(view)
	unpinned := i.addHardware(ctx, view, n, have, host.Inventory)
	n.Host.Reflinks = i.reflinks
	device := findWatchdog("/")
	n.Host.Watchdog = device.hardware && i.feeds(device.path)
	shares, unshared := i.sharedDirFacts(ctx, have)
	if shares {
		n.Host.Traits = slices.Sorted(slices.Values(append(n.Host.Traits, cluster.TraitSharedVolumes)))
	}
	pools, unreached := i.cephPoolFacts(view, have)
	luns, troubles := i.san.Facts(view, have)
	pools, unreached = slices.Concat(pools, i.pools.Traits(view, have), luns), allTroubles(append(troubles, unreached)...)
	n.Host.Traits = orNil(slices.Compact(slices.Sorted(slices.Values(append(n.Host.Traits, pools...)))))
	n.Host.Quarantine = orNil(listed(i.quarantine()))
	var bridgeless string
	n.Bridges, bridgeless = bridges(i.cfg.Bridges, host)
	if i.networking.failed() {
		n.Bridges = nil // Flat networks need the switch too.
	}
	n.Host.Trouble = printable.Text(allTroubles(i.shortage(), bridgeless, unshared, unreached, unpinned, wrongClock(i.skew()), badCert, i.imageWarning()), maxTrouble) // the worst first
	n.Open = orNil(i.cfg.Open)
	return n
}

func (i *inventory) networkFacts(view *cluster.View) cluster.HostNetwork {
	facts := i.networking.facts()
	if self, ok := view.Node(i.self); ok && !facts.Ready {
		facts.Addresses = self.Host.Network.Addresses
		facts.Tunnel = self.Host.Network.Tunnel // The kernel keeps the tunnels of an earlier daemon.
		facts.EncryptionStep, facts.EncryptionEpoch = self.Host.Network.EncryptionStep, self.Host.Network.EncryptionEpoch
	}
	return facts
}

// badSkews are how far a clock may be off, the worst first, in the words for it. There are few, so that the state does not follow each second of it.
var badSkews = []struct {
	at   time.Duration
	word string
}{{24 * time.Hour, "a day"}, {time.Hour, "an hour"}, {5 * time.Minute, "five minutes"}, {time.Minute, "a minute"}, {5 * time.Second, "five seconds"}}

// wrongClock says what is wrong with a clock that is so far ahead of the others; "": nothing that matters.
func wrongClock(ahead time.Duration) string {
	where := "ahead of"
	if ahead < 0 {
		where = "behind"
	}
	for _, s := range badSkews {
		if ahead.Abs() > s.at {
			return "the clock is more than " + s.word + " " + where + " the clocks of most other hosts: is time synchronization running?"
		}
	}
	return ""
}

// trouble says in one line why a node takes no instances.
func trouble(err error) string {
	if errors.Is(err, virt.ErrUnavailable) {
		return "the hypervisor does not answer: is libvirtd running?"
	}
	return printable.Text(err.Error(), maxTrouble)
}

// What the state takes of a node's troubles.
const (
	maxTrouble    = 1024 // bytes
	maxQuarantine = 200  // domains
	maxStrange    = 200  // bytes about each
	maxDisplayed  = 255  // bytes of a short text, such as a version
)

// displayed fits a text that is only shown to users into the node's record, which would otherwise be
// refused as a whole.
func displayed(text string) string { return printable.Text(text, maxDisplayed) }

// listed bounds what is told about strange domains: there may be thousands, and their names are anybody's.
func listed(strange []string) []string {
	out := make([]string, 0, min(len(strange), maxQuarantine))
	for _, s := range strange {
		if len(out) == maxQuarantine-1 && len(strange) > maxQuarantine {
			return append(out, fmt.Sprintf("and %d more", len(strange)-len(out)))
		}
		out = append(out, printable.Text(s, maxStrange))
	}
	return out
}

func (i *inventory) capacity(h virt.Host) cluster.Capacity {
	r := i.cfg.Capacity
	if !h.Capabilities.Has(cluster.FeatureMemoryOvercommit) {
		r.Memory = min(r.Memory, 1)
	}
	return cluster.Capacity{
		VCPUs: int64(h.CPU.Count), MemoryMiB: h.MemoryMiB, DiskGiB: h.DiskGiB,
		VCPURatio: thousandths(r.CPU), MemoryRatio: thousandths(r.Memory), DiskRatio: thousandths(r.Disk),
		ReservedMemoryMiB: r.ReservedMemoryMiB, ReservedDiskGiB: r.ReservedDiskGiB,
	}
}

func thousandths(ratio float64) int64 { return int64(math.Round(ratio * 1000)) }

// facts are what is known of a host. Its traits are those that were found out, and those that its operator gives it.
func facts(h virt.Host, given []string) cluster.HostFacts {
	traits := slices.Concat(h.Traits, given)
	if h.AsRoot {
		traits = append(traits, cluster.TraitGuestsAsRoot)
	}
	if h.Unfiltered {
		traits = append(traits, cluster.TraitNoSeccomp)
	}
	if h.Revives {
		traits = append(traits, cluster.TraitGuestsAtBoot)
	}
	return cluster.HostFacts{
		Type: h.Type, Version: h.Version, Arch: h.CPU.Arch, CPUModel: displayed(h.CPU.Model), CPUVendor: displayed(h.CPU.Vendor),
		Sockets: h.CPU.Sockets, Cores: h.CPU.Cores, Threads: h.CPU.Threads, KVM: h.KVM,
		Traits: orNil(slices.Compact(slices.Sorted(slices.Values(traits)))), Ready: true, Confinement: displayed(h.Confinement),
	}
}

// bridges keeps the configured bridges that exist, and says which do not.
func bridges(configured map[string]string, h virt.Host) (there map[string]string, missing string) {
	for _, label := range slices.Sorted(maps.Keys(configured)) {
		if !h.Bridges[configured[label]] {
			missing = fmt.Sprintf("bridge %s of --bridge %s=%s does not exist on this host", configured[label], label, configured[label])
			continue
		}
		if there == nil {
			there = map[string]string{}
		}
		there[label] = configured[label]
	}
	return there, missing
}

// orNil turns an empty slice into nil, as decoding does, so that records compare equal.
func orNil(s []string) []string {
	if len(s) == 0 {
		return nil
	}
	return s
}
