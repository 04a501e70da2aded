package clusterapi

import (
	"cmp"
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
	State  string `json:"state"` // current, outdated, incomplete, changed, damaged, disputed, unavailable, set-aside

	// ConsistentAt is when the copy last had every write. It is null if the copy is incomplete.
	ConsistentAt *time.Time `json:"consistent_at"`

	Note   string `json:"note,omitempty"`
	Pinned bool   `json:"pinned"` // it stays until it is discarded

	// Abandoned means that it has writes which a restore or a recovery has since gone back on.
	Abandoned bool `json:"abandoned,omitempty"`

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

	// Backup has the latest saved data of a volume with a problem. It may be a backup of a server.
	Backup *DiskBackup `json:"backup,omitempty"`
}

// describeProblem sets Problem, once all copies are listed. failed means that the server or the volume is in error.
func (d *DiskCopies) describeProblem(view *cluster.View, primary cluster.DiskCopy, failed bool) {
	others := len(d.SetAside) > 0 || slices.ContainsFunc(d.Copies, func(c DiskCopy) bool { return c.ID != primaryCopy })
	switch {
	case primary.Note != "" && primary.Condition != cluster.CopyIncomplete:
		d.Problem = view.ReplaceHosts(withoutCommand(primary.Note), "")
	case primary.Suspect():
		d.Problem = "the copy in use is " + string(primary.Condition)
	case failed && others:
		d.Problem = "it is in error"
	}
}

// ServerRecovery is the request to start a server from one of its copies.
type ServerRecovery struct {
	Copy string `json:"copy"` // DiskCopy.ID
}

var ListCopies = route("GET /instances/{instance}/copies", forAdmins, classRead, (*call).listCopies,
	spec{summary: "List the surviving copies of a server's disks"})

func (c *call) listCopies() (DiskCopies, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return DiskCopies{}, err
	}
	out := DiskCopies{Copies: []DiskCopy{}}
	list := copyList{view: c.view, members: c.Members.Members(), owner: string(in.ID), latest: time.Now().UTC().Truncate(time.Second)}
	if n, ok := c.view.Node(in.Node); ok && n.Lost != nil {
		list.latest = downSince(c.view, n, n.Lost.At.Std())
	}
	failedRecovery := in.Replica != nil && strings.HasPrefix(in.Replica.Note, cluster.RecoveryFailed)
	if in.RecoversFrom() != 0 {
		out.Recovering = strconv.FormatUint(in.RecoversFrom(), 10)
	} else if failedRecovery {
		out.Fault = c.view.ReplaceHosts(strings.TrimPrefix(in.Replica.Note, cluster.RecoveryFailed), "")
	}
	all := c.view.Copies(in)
	for _, held := range all {
		isKept := slices.ContainsFunc(in.Copies.Kept, func(k cluster.KeptCopy) bool { return k.Node == held.Node })
		switch {
		case held.Role == cluster.CopyThird: // A recovery cannot choose it.
		case held.Condition == cluster.CopyIncomplete && (isKept || failedRecovery || out.Recovering != ""):
		case held.Kept != nil:
			one := list.render(held, held.Kept.Number)
			for _, v := range c.view.VolumesMissingFrom(in, *held.Kept) {
				one.MissingVolumes = append(one.MissingVolumes, v.ID)
			}
			out.add(one)
		default:
			out.add(list.render(held, 0))
		}
	}
	out.describeProblem(c.view, all[0], in.Status.VM == cluster.VMError)
	return out, nil
}

// copyList renders the copies of one server or volume.
type copyList struct {
	view    *cluster.View
	members map[cluster.NodeID]Member
	owner   string    // the ID of the server or the volume
	latest  time.Time // up to which a good copy has every write
}

// copyStates has the names that the API has released for the conditions.
var copyStates = map[cluster.CopyCondition]string{cluster.CopyGood: "current", cluster.CopyLost: "damaged", cluster.CopyUnreachable: unavailableCopy}

// render describes a copy. number is the ID of one that is kept or set aside.
func (l copyList) render(c cluster.DiskCopy, number uint64) DiskCopy {
	out := DiskCopy{ID: string(c.Role), State: cmp.Or(copyStates[c.Condition], string(c.Condition)), Note: l.view.ReplaceHosts(c.Note, ""), Abandoned: c.Abandoned}
	if n, ok := l.view.Node(c.Node); ok {
		out.Node, out.NodeUp = n.Name, l.members[n.ID].Up && !l.view.DeclaredDead(n.ID)
	}
	if c.Condition == cluster.CopyUnreachable && c.Note == "" { // NodeUp says so.
		out.State = "current"
	}
	if c.Until != 0 {
		out.ConsistentAt = new(c.Until.Std())
	} else if !c.Wrong() && c.Condition != cluster.CopyIncomplete {
		out.ConsistentAt = &l.latest
	}
	if c.Kept != nil {
		out.ID, out.Pinned = strconv.FormatUint(number, 10), c.Kept.Pinned
	}
	if c.SetAside == nil {
		return out
	}
	out.State, out.ExpiresAt = setAsideState, new(c.SetAside.Released.Add(cluster.SetAsideFor).Std())
	if c.Condition == cluster.CopyDamaged {
		out.Note = "it was reported as damaged: " + out.Note
	}
	if alert, held := l.view.StorageAlert(c.Node, cluster.AlertUnproved, l.owner); held {
		out.Note, out.ExpiresAt = out.Note+"; "+alert.Message, nil
	}
	return out
}

// add leaves out a copy that is on no node.
func (d *DiskCopies) add(c DiskCopy) {
	switch {
	case c.Node == "":
	case c.State == setAsideState:
		d.SetAside = append(d.SetAside, c)
	default:
		d.Copies = append(d.Copies, c)
	}
}

var RecoverServer = bodyAction("POST /instances/{instance}/recover", forAdmins, classWrite, (*call).recoverServer,
	spec{noBarrier: true, summary: "Start a server from a copy of its disks"})

func (c *call) recoverServer(req ServerRecovery) (err error) {
	op := &cluster.RecoverInstance{ID: cluster.InstanceID(chi.URLParam(c.r, "instance")), By: c.by(), Replica: req.Copy == replicaCopy}
	if !op.Replica && req.Copy != primaryCopy {
		if op.Copy, err = strconv.ParseUint(req.Copy, 10, 64); err != nil || op.Copy == 0 {
			return cluster.Errorf(cluster.Invalid, "The copy %.40q is not primary, replica or the number of a kept copy.", req.Copy)
		}
	}
	return c.changeCopies(op)
}

var DiscardCopy = action("DELETE /instances/{instance}/copies/{copy}", forAdmins, classWrite, (*call).discardCopy,
	spec{noBarrier: true, summary: "Delete a kept copy of a server's disks"})

func (c *call) discardCopy() error {
	number, err := strconv.ParseUint(chi.URLParam(c.r, "copy"), 10, 64)
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "Only a kept copy can be discarded, and %.40q is not the number of one.", chi.URLParam(c.r, "copy"))
	}
	return c.changeCopies(&cluster.DiscardCopy{ID: cluster.InstanceID(chi.URLParam(c.r, "instance")), Copy: number})
}

func (c *call) changeCopies(op cluster.Op) error {
	if err := c.readView(); err != nil {
		return err
	}
	_, err := c.visibleInstance()
	if err != nil {
		return err
	}
	_, err = rest.Change(c.r, c.Backend, op)
	return err
}

// withoutCommand cuts off the command with which the fault of a lost volume ends.
func withoutCommand(fault string) string {
	why, _, _ := strings.Cut(fault, ". `")
	return why
}
