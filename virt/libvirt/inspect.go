package libvirt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Domains lists every domain of this libvirtd, ours or not.
func (d *Driver) Domains(ctx context.Context) ([]virt.Domain, error) {
	began := time.Now()
	records, err := d.states(ctx)
	if err != nil {
		return nil, err
	}
	saved, err := d.withUsableMemory(ctx, records)
	if err != nil {
		return nil, err
	}
	list, known := make([]virt.Domain, 0, len(records)), secrets{}
	for _, r := range records {
		state, reason := r.state, r.reason
		if d.crash.terminated(r) {
			reason = int32(rpc.DomainShutoffCrashed)
		}
		hasMemory := saved[r.dom.UUID]
		if hasMemory && state == rpc.DomainShutoff && rpc.DomainShutoffReason(reason) == rpc.DomainShutoffCrashed {
			reason = int32(rpc.DomainShutoffSaved) // libvirtd died after it had saved the memory and ended QEMU.
		}
		if d.pausedBriefly(instanceID(r.dom.UUID), state, reason, began) {
			state, reason = rpc.DomainRunning, int32(rpc.DomainRunningUnpaused)
		}
		if state == rpc.DomainPaused && rpc.DomainPausedReason(reason) == rpc.DomainPausedStartingUp && d.checkInterruptedStart(r.dom) != nil {
			state, reason = rpc.DomainShutoff, int32(rpc.DomainShutoffCrashed) // It has no QEMU.
		}
		dom := virt.Domain{ID: instanceID(r.dom.UUID), Name: r.dom.Name}
		dom.Power, dom.Reason = power(state, reason)
		if state == rpc.DomainPmsuspended {
			dom.Power, dom.Asleep = virt.PowerRunning, true
		}
		dom.Moving = moving(state, reason)
		dom.Halted = state == rpc.DomainPaused && rpc.DomainPausedReason(reason) == rpc.DomainPausedIoerror
		if dom.Halted { // the event may have been lost
			d.crash.failed.Store(dom.ID, true)
		}
		v, err := d.viewOf(ctx, r.dom, dom.Power == virt.PowerRunning || dom.Power == virt.PowerPaused)
		if errors.Is(err, virt.ErrNotFound) {
			continue // it went away meanwhile
		}
		if err != nil {
			return nil, err
		}
		if !torn(state, reason) { // whose QEMU is still there
			d.crash.settle(&dom)
		}
		dom.Stamp, dom.Saved = v.stamp(dom.ID), hasMemory && dom.Power == virt.PowerOff
		v.fill(&dom)
		if dom.Saved {
			if err := d.fillSaved(ctx, r.dom, &dom); err != nil && !errors.Is(err, virt.ErrNotFound) {
				return nil, err
			}
		}
		dom.Torn = torn(state, reason) || d.tornHere(dom)
		if dom.Power == virt.PowerOff {
			lacks, err := d.lacks(ctx, v, &known)
			if err != nil {
				return nil, err
			}
			if lacks { // only a Build brings the passphrase, so the definition counts as out of date
				dom.Stamp.Generation = 0
			}
		}
		if (dom.Power == virt.PowerOff || dom.Power == virt.PowerCrashed) && !dom.Saved && (d.store.needsBuild(dom.ID) || v.hasBridgedNIC()) {
			dom.Stamp.Generation = 0
		}
		list = append(list, dom)
	}
	return list, nil
}

// stamp reads a domain's stamp; a domain without one has the zero stamp.
func (d *Driver) stamp(ctx context.Context, dom rpc.Domain) (virt.Stamp, error) {
	element, err := ask(ctx, d.rpc, "read metadata of domain "+dom.Name, func(l *rpc.Libvirt) (string, error) {
		return l.DomainGetMetadata(dom, int32(rpc.DomainMetadataElement), rpc.OptString{metadataNamespace}, 0)
	})
	if hasCode(err, rpc.ErrNoDomainMetadata) {
		return virt.Stamp{}, nil
	}
	if err != nil {
		return virt.Stamp{}, err
	}
	return decodeStamp(element, instanceID(dom.UUID)), nil
}

// find gives the domain of an instance, which must be ours. A missing one is virt.ErrNotFound, another's is
// errForeign.
func (d *Driver) find(ctx context.Context, id cluster.InstanceID) (rpc.Domain, error) {
	if err := d.checkNotFrozen(id); err != nil {
		return rpc.Domain{}, err
	}
	dom, _, err := d.findStamped(ctx, id)
	return dom, err
}

// findStamped is find, and gives the stamp too.
func (d *Driver) findStamped(ctx context.Context, id cluster.InstanceID) (rpc.Domain, virt.Stamp, error) {
	dom, err := d.lookUp(ctx, id)
	if err != nil {
		return rpc.Domain{}, virt.Stamp{}, err
	}
	stamp, err := d.stamp(ctx, dom)
	if err != nil {
		return rpc.Domain{}, virt.Stamp{}, err
	}
	if err := d.ours(dom, stamp, id); err != nil {
		return rpc.Domain{}, stamp, err
	}
	return dom, stamp, nil
}

// lookUp gives the domain that has an instance's ID, whoever made it.
func (d *Driver) lookUp(ctx context.Context, id cluster.InstanceID) (rpc.Domain, error) {
	u, err := parseID(id)
	if err != nil {
		return rpc.Domain{}, err
	}
	return ask(ctx, d.rpc, "look up domain", func(l *rpc.Libvirt) (rpc.Domain, error) {
		return l.DomainLookupByUUID(rpc.UUID(u))
	})
}

// ours is errForeign for a domain that does not carry the stamp of this cluster and the instance.
func (d *Driver) ours(dom rpc.Domain, s virt.Stamp, id cluster.InstanceID) error {
	if s.Instance != id || s.Cluster != d.cfg.ClusterID {
		return fmt.Errorf("%w: %s belongs to cluster %q", errForeign, dom.Name, s.Cluster)
	}
	return nil
}

// active tells whether a domain has a running (or paused) guest.
func (d *Driver) active(ctx context.Context, dom rpc.Domain) (bool, error) {
	n, err := ask(ctx, d.rpc, "check whether the domain is active", func(l *rpc.Libvirt) (int32, error) {
		return l.DomainIsActive(dom)
	})
	return n != 0, err
}

// stateOf picks state and reason out of a domain's statistics.
func stateOf(params []rpc.TypedParam) (state rpc.DomainState, reason int32) {
	for _, p := range params {
		n, ok := p.Value.I.(int32)
		if !ok {
			continue
		}
		switch p.Field {
		case rpc.DomainStatsStateState:
			state = rpc.DomainState(n)
		case rpc.DomainStatsStateReason:
			reason = n
		}
	}
	return state, reason
}

// The words that virsh domstate --reason has for the reasons of each state, in libvirt's order.
var (
	runningReasons = []string{"unknown", "booted", "migrated", "restored", "from snapshot", "unpaused",
		"migration canceled", "save canceled", "event wakeup", "crashed", "post-copy", "post-copy failed"}
	pausedReasons = []string{"unknown", "user", "migrating", "saving", "dumping", "I/O error", "watchdog",
		"from snapshot", "shutting down", "creating snapshot", "crashed", "starting up", "post-copy",
		"post-copy failed", "api error"}
	shutoffReasons = []string{"unknown", "shutdown", "destroyed", "crashed", "migrated", "saved", "failed",
		"from snapshot", "daemon"}
)

// moving tells whether a domain is in a migration that is not over: libvirt halts it, or lets it run at its destination while memory follows. At its
// destination that ends with the last step, which leaves one that is to stand still as if its user had paused it.
func moving(state rpc.DomainState, reason int32) bool {
	switch r := rpc.DomainPausedReason(reason); state {
	case rpc.DomainPaused:
		return r == rpc.DomainPausedMigration || r == rpc.DomainPausedStartingUp || r == rpc.DomainPausedPostcopy
	case rpc.DomainRunning:
		return rpc.DomainRunningReason(reason) == rpc.DomainRunningPostcopy
	}
	return false
}

// torn tells whether a migration broke when the memory was at both ends. QEMU waits there for the rest, for ever as far as we are concerned.
func torn(state rpc.DomainState, reason int32) bool {
	return state == rpc.DomainPaused && rpc.DomainPausedReason(reason) == rpc.DomainPausedPostcopyFailed ||
		state == rpc.DomainRunning && rpc.DomainRunningReason(reason) == rpc.DomainRunningPostcopyFailed
}

// power maps libvirt's states to ours.
func power(state rpc.DomainState, reason int32) (virt.Power, string) {
	word := func(list []string) string {
		if reason >= 0 && int(reason) < len(list) {
			return list[reason]
		}
		return fmt.Sprintf("reason %d", reason)
	}
	if torn(state, reason) {
		return virt.PowerCrashed, "post-copy failed"
	}
	switch state {
	case rpc.DomainRunning, rpc.DomainBlocked:
		return virt.PowerRunning, word(runningReasons)
	case rpc.DomainShutdown: // on its way down, but not there yet
		return virt.PowerRunning, "shutting down"
	case rpc.DomainPaused:
		if w := word(pausedReasons); strings.HasPrefix(w, "crashed") {
			return virt.PowerCrashed, w
		}
		return virt.PowerPaused, word(pausedReasons)
	case rpc.DomainPmsuspended:
		return virt.PowerPaused, "suspended by its guest"
	case rpc.DomainCrashed:
		return virt.PowerCrashed, "crashed"
	case rpc.DomainShutoff:
		if rpc.DomainShutoffReason(reason) == rpc.DomainShutoffCrashed {
			return virt.PowerCrashed, word(shutoffReasons)
		}
		return virt.PowerOff, word(shutoffReasons)
	}
	return virt.PowerUnknown, fmt.Sprintf("state %d", state)
}
