package clusterapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The IDs of the copies that are in use. A kept copy's ID is its number.
const (
	primaryCopy = "primary"
	replicaCopy = "replica"
)

// Two of the states of a copy.
const (
	unavailableCopy = "unavailable" // its pool has failed on a node that is up
	setAsideState   = "set-aside"
)

// DiskCopy is one set of a server's local disks, or one file of a volume.
type DiskCopy struct {
	ID     string `json:"id"` // primary, replica, or the number of a kept copy
	Node   string `json:"node"`
	NodeUp bool   `json:"node_up"`
	State  string `json:"state"` // current, outdated, incomplete, changed, damaged, unavailable, set-aside

	// ConsistentAt is when the copy last had every write. It is null if the copy is incomplete.
	ConsistentAt *time.Time `json:"consistent_at"`

	Note   string `json:"note,omitempty"`
	Pinned bool   `json:"pinned"` // it stays until it is discarded

	// ExpiresAt is when a copy that is set aside is deleted. It goes earlier if its space is needed, and stays
	// for as long as the copy in use fails its check.
	ExpiresAt *time.Time `json:"expires_at,omitempty"`

	// MissingVolumes were attached later. A recovery from this copy detaches them.
	MissingVolumes []cluster.VolumeID `json:"missing_volumes,omitempty"`
}

// DiskCopies lists the copies of a server's disks or of a volume, newest first.
type DiskCopies struct {
	Copies     []DiskCopy `json:"copies"`
	SetAside   []DiskCopy `json:"set_aside,omitempty"`  // released in the last day
	Recovering string     `json:"recovering,omitempty"` // the copy that is being checked and put in place
	Fault      string     `json:"fault,omitempty"`      // why the last recovery failed

	// Problem says why the copy in use cannot stay so. It is absent if that copy is good.
	Problem string `json:"problem,omitempty"`
}

// describeProblem sets Problem, once all copies are listed. failed means that the server or the volume is in error.
func (d *DiskCopies) describeProblem(primary DiskCopy, failed bool) {
	others := len(d.SetAside) > 0 || slices.ContainsFunc(d.Copies, func(c DiskCopy) bool { return c.ID != primaryCopy })
	switch {
	case primary.Note != "":
		d.Problem, _, _ = strings.Cut(primary.Note, ". `") // A lost volume's note ends with a command.
	case primary.State != "current":
		d.Problem = "the copy in use is " + primary.State
	case failed && others:
		d.Problem = "it is in error"
	}
}

// ServerRecovery is the request to start a server from one of its copies.
type ServerRecovery struct {
	Copy string `json:"copy"` // DiskCopy.ID
}

func (s *server) listCopies(r *http.Request) (any, error) {
	view, in, _, err := s.visibleInstance(r)
	if err != nil {
		return nil, err
	}
	out := s.newCopyList(view)
	add := out.add
	latest := time.Now().UTC().Truncate(time.Second)
	if n, ok := view.Node(in.Node); ok && n.Lost != nil {
		latest = downSince(view, n, n.Lost.At.Std())
	}
	primary := DiskCopy{ID: primaryCopy, State: "current", ConsistentAt: &latest}
	if pool, failed := view.FailedPool(in); failed {
		primary.State, primary.Note = unavailableCopy, "the node cannot use the pool "+pool.Name()
	} else if in.CopiesDiffer() {
		primary.Note = "a scrub found that " + in.DisputeNote()
	}
	if d := in.Copies.Damage; d != nil {
		if primary.State, primary.Note, primary.ConsistentAt = "damaged", d.Note, new(d.Since.Std()); d.Changed {
			primary.State = "changed"
		}
	}
	add(in.Node, primary)
	switch c := in.Replica; {
	case c == nil:
	case in.CurrentReplica() != nil:
		add(c.Node, DiskCopy{ID: replicaCopy, State: "current", ConsistentAt: &latest})
	case in.RecoversFrom() != 0:
		out.Recovering = strconv.FormatUint(in.RecoversFrom(), 10)
	case strings.HasPrefix(c.Note, cluster.RecoveryFailed):
		out.Fault = strings.TrimPrefix(c.Note, cluster.RecoveryFailed)
	case !slices.ContainsFunc(in.Copies.Kept, func(k cluster.KeptCopy) bool { return k.Node == c.Node }):
		add(c.Node, DiskCopy{ID: replicaCopy, State: "incomplete", Note: "it is not in sync, and no consistent state of it is kept"})
	}
	for _, kept := range slices.Backward(in.Copies.Kept) {
		c := DiskCopy{ID: strconv.FormatUint(kept.Number, 10), State: "outdated", ConsistentAt: new(kept.Time.Std()), Note: kept.Note, Pinned: kept.Pinned}
		if kept.Damaged {
			c.State = "damaged"
		}
		add(kept.Node, withMissingVolumes(view, in, kept, c))
	}
	for _, aside := range slices.Backward(slices.Collect(view.SetAsideOf(string(in.ID)))) {
		if _, chosen := in.KeptCopy(aside.Copy.Number); !chosen {
			c := setAsideCopy(view, aside, strconv.FormatUint(aside.Copy.Number, 10), string(in.ID))
			add(aside.Copy.Node, withMissingVolumes(view, in, aside.Copy, c))
		}
	}
	out.describeProblem(primary, in.Status.VM == cluster.VMError)
	return out.DiskCopies, nil
}

// copyList collects copies with the names of their nodes.
type copyList struct {
	DiskCopies
	add func(cluster.NodeID, DiskCopy) // leaves out a copy that is on no node
}

func (s *server) newCopyList(view *cluster.View) *copyList {
	out, members := &copyList{DiskCopies: DiskCopies{Copies: []DiskCopy{}}}, s.Members.Members()
	out.add = func(node cluster.NodeID, c DiskCopy) {
		if n, ok := view.Node(node); ok {
			c.Node, c.NodeUp = n.Name, members[node].Up && !view.DeclaredDead(node)
			if c.State == setAsideState {
				out.SetAside = append(out.SetAside, c)
			} else {
				out.Copies = append(out.Copies, c)
			}
		}
	}
	return out
}

func withMissingVolumes(view *cluster.View, in *cluster.Instance, kept cluster.KeptCopy, c DiskCopy) DiskCopy {
	for _, v := range view.VolumesMissingFrom(in, kept) {
		c.MissingVolumes = append(c.MissingVolumes, v.ID)
	}
	return c
}

// setAsideCopy describes a copy of the server or the volume with the ID owner.
func setAsideCopy(view *cluster.View, aside *cluster.SetAsideCopy, id, owner string) DiskCopy {
	c := DiskCopy{ID: id, State: setAsideState, ConsistentAt: new(aside.Copy.Time.Std()), Note: aside.Copy.Note,
		ExpiresAt: new(aside.Released.Add(cluster.SetAsideFor).Std())}
	if aside.Copy.Damaged {
		c.Note = "it was reported as damaged: " + c.Note
	}
	if alert, held := view.StorageAlert(aside.Copy.Node, cluster.AlertUnproved, owner); held {
		c.Note, c.ExpiresAt = c.Note+"; "+alert.Message, nil
	}
	return c
}

func (s *server) recoverServer(r *http.Request) (any, error) {
	req, err := rest.DecodeStrict[ServerRecovery](r)
	if err != nil {
		return nil, err
	}
	op := &cluster.RecoverInstance{ID: cluster.InstanceID(chi.URLParam(r, "instance")), By: s.by(r), Replica: req.Copy == replicaCopy}
	if !op.Replica && req.Copy != primaryCopy {
		if op.Copy, err = strconv.ParseUint(req.Copy, 10, 64); err != nil || op.Copy == 0 {
			return nil, cluster.Errorf(cluster.Invalid, "The copy %.40q is not primary, replica or the number of a kept copy.", req.Copy)
		}
	}
	return nil, s.changeCopies(r, op)
}

func (s *server) discardCopy(r *http.Request) (any, error) {
	number, err := strconv.ParseUint(chi.URLParam(r, "copy"), 10, 64)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Only a kept copy can be discarded, and %.40q is not the number of one.", chi.URLParam(r, "copy"))
	}
	return nil, s.changeCopies(r, &cluster.DiscardCopy{ID: cluster.InstanceID(chi.URLParam(r, "instance")), Copy: number})
}

func (s *server) changeCopies(r *http.Request, op cluster.Op) error {
	view, in, _, err := s.visibleInstance(r)
	if err != nil {
		return err
	}
	if !view.AllKnow(cluster.SurvivingCopyCommands) {
		return cluster.Errorf(cluster.Conflict, "Servers cannot be recovered from a copy until all nodes are upgraded.")
	}
	if o, ok := op.(*cluster.RecoverInstance); ok && (o.Replica || o.Copy != 0) && !view.AllKnow(cluster.ExitCommands) {
		if err := view.CheckGuestEnded(in); err != nil && view.DeclaredDead(in.Node) { // Apply does not check that yet.
			return err
		}
	}
	_, err = rest.Change(r, s.Backend, op)
	return err
}

// addDisputed names the instances of a node whose copies differ although they no longer have a replica.
func (c *Check) addDisputed(view *cluster.View, node cluster.NodeID) {
	for in := range view.ProtectedOn(node) {
		if in.Replica == nil && in.CopiesDiffer() {
			c.Damaged.add(string(in.ID) + ": " + in.DisputeNote())
		}
	}
}
