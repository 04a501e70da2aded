package restores

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// This file ends a handover's code even if its withdrawal cannot be written. A site keeps rewriting
// the handovers that it offers, and the other site uses a code only after it has seen such a write.

const (
	// maxRenewalPause is the longest time between two renewals. They are more frequent at first,
	// because the servers of a switch are off until the other site has seen one.
	maxRenewalPause = 10 * time.Second

	// renewFor ends the renewals at a site that never learns of the activation.
	renewFor = 7 * cluster.Day

	// renewalTimeout is how long an activation waits for a renewal.
	renewalTimeout = 3 * maxRenewalPause
)

var errNotRenewed = errors.New("the other site no longer renews the handover, and may have reclaimed its servers. " +
	"If they are off there, activate the standby without the code")

// listedHandover is an entry of a target's list of handovers.
type listedHandover struct {
	cluster.HandoverNotice

	// Renewal is different in each write. It is empty if nothing could be reclaimed, and in a list of 0.7.0.
	Renewal string `json:"renewal,omitempty"`
}

// needsRenewal reports whether a handover offers anything that this site could still reclaim.
func needsRenewal(view *cluster.View, h *cluster.Handover) bool {
	return h.State == cluster.HandoverComplete || h.State == cluster.HandoverTaken && slices.ContainsFunc(h.Servers, func(id cluster.InstanceID) bool {
		in, ok := view.Instance(id)
		return ok && view.AwaitsActivation(in)
	})
}

// renewals remembers what each standby's activation has read first. It is safe for concurrent use.
type renewals struct {
	mu    sync.Mutex
	first map[string]firstRead // by the ID of the standby
}

type firstRead struct {
	activation uint64
	renewal    string
	at         time.Time
	expired    bool
}

// observe takes a renewal that was read after a standby's activation had begun, and reports whether
// the handover still stands.
func (r *renewals) observe(sb *cluster.Standby, renewal string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	first, ok := r.first[sb.ID]
	if !ok || first.activation != sb.Activation.Number {
		first = firstRead{activation: sb.Activation.Number, renewal: renewal, at: time.Now()}
	}
	stands := renewal == "" || renewal != first.renewal
	first.expired = !stands && time.Since(first.at) >= renewalTimeout
	if r.first == nil {
		r.first = map[string]firstRead{}
	}
	r.first[sb.ID] = first
	return stands
}

// check returns errNotRenewed if a standby's activation has waited for a renewal in vain.
func (r *renewals) check(sb *cluster.Standby) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first := r.first[sb.ID]; first.expired && awaitsLastBackups(sb) && first.activation == sb.Activation.Number {
		return errNotRenewed
	}
	return nil
}

// awaitsLastBackups reports whether a standby is being activated with a code that has not been accepted yet.
func awaitsLastBackups(sb *cluster.Standby) bool {
	return sb.Activating() && sb.Activation.Handover != "" && sb.Activation.Saved == nil
}
