package chaos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const (
	instances = "/cluster/v1/instances/"
	noCeiling = math.MaxInt32 // A kept copy may have every record.
)

var errLastCopyLost = errors.New("no good copy of the disks is left")

// diskCopies lists the copies of a server's disks, newest first.
type diskCopies struct {
	Copies            []audit.DiskCopy
	Recovering, Fault string
}

func (t *testCluster) copiesOf(ctx context.Context, id string) (got diskCopies, err error) {
	err = t.ask(ctx, cloud.Request{Path: instances + id + "/copies", Timeout: wordTimeout}, &got, http.StatusOK)
	return got, err
}

// has reports whether a copy is in a state.
func (d diskCopies) has(id, state string) bool {
	return slices.ContainsFunc(d.Copies, func(c audit.DiskCopy) bool { return c.ID == id && c.State == state })
}

// choose returns the copy with the most acknowledged writes. primaryIntact says that the server's own
// files are there, and that only its guest has written to them. They are then "changed" because the guest
// was started by hand, and have writes that the replica lacks.
func (d diskCopies) choose(primaryIntact bool) (string, error) {
	switch {
	case primaryIntact && d.has(audit.Primary, "changed"):
		return audit.Primary, nil
	case d.has(audit.Replica, "current"):
		return audit.Replica, nil
	case primaryIntact:
		return audit.Primary, nil
	}
	for _, c := range d.Copies {
		if c.State == "outdated" {
			return c.ID, nil
		}
	}
	return "", fmt.Errorf("%w: %+v", errLastCopyLost, d.Copies)
}

// recoverFrom asks to start a server from a copy.
func (t *testCluster) recoverFrom(ctx context.Context, id, from string, of diskCopies) error {
	err := t.once(ctx, cloud.Request{Method: http.MethodPost, Path: instances + id + "/recover", Timeout: wordTimeout,
		Body: map[string]string{"copy": from}}, http.StatusNoContent)
	t.said.say("the operator recovers %s from copy %s of %+v: %v", id, from, of, err)
	return err
}

// operate makes the choices that faults have left to an operator, and lists the servers that needed one.
func (t *testCluster) operate(ctx context.Context) (waiting []string) {
	var got struct{ Servers []audit.Server }
	if err := t.get(ctx, "/compute/v2.1/servers/detail?limit=1000", &got); err != nil {
		return []string{err.Error()}
	}
	for _, s := range got.Servers {
		copies, err := t.copiesOf(ctx, s.ID)
		if err == nil {
			err = t.operateOn(ctx, s, copies)
		}
		if err != nil {
			waiting = append(waiting, fmt.Sprintf("server %s (%s): %v", s.Name, s.ID, err))
		}
	}
	return waiting
}

// operateOn takes the next step for a server, and returns nil if it needs none.
func (t *testCluster) operateOn(ctx context.Context, s audit.Server, copies diskCopies) error {
	waits := fmt.Errorf("it waits for its recovery: %+v", copies)
	from, lost := copies.choose(s.Host != "")
	switch {
	case copies.Recovering != "":
		return waits
	case !s.Settled():
		return nil // The audit reports it.
	case copies.has(audit.Primary, "current"), lost != nil: // A wiped host may have had the only copy.
		return t.discardPinned(ctx, s.ID, copies)
	case from != audit.Primary && from != audit.Replica: // Its host was wiped while the replica was behind.
		if _, again := t.outdated.LoadOrStore(s.ID, true); !again {
			for _, d := range t.told.disksOf(s) {
				d.span.Floor = 0
				d.rollBack(noCeiling)
			}
		}
	}
	return errors.Join(waits, t.recoverFrom(ctx, s.ID, from, copies))
}

// discardPinned asks to discard a server's pinned copies, and returns nil if it had none.
func (t *testCluster) discardPinned(ctx context.Context, id string, copies diskCopies) (err error) {
	for _, c := range copies.Copies {
		if c.Pinned {
			refusal := t.once(ctx, cloud.Request{Method: http.MethodDelete, Path: instances + id + "/copies/" + c.ID}, http.StatusNoContent)
			t.said.say("the operator discards copy %s of %s: %v", c.ID, id, refusal)
			err = errors.Join(err, fmt.Errorf("copy %s is pinned", c.ID), refusal)
		}
	}
	return err
}
