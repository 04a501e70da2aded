package compute

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

var evacuateActions = map[string]serverAction{
	"evacuate": {rule: "os-evacuate", who: admin, guards: unlessLocked, do: evacuateServer},
}

// The microversions that changed evacuate.
const (
	evacuateQuietly  version = 14 // onSharedStorage is gone, and no password is returned
	evacuateForce    version = 29
	evacuateUnforced version = 68
	evacuateStopped  version = 95 // the server is off at its destination
)

// canEvacuate are the states in which a server can be built anew elsewhere. Whoever wants that for one that is paused or suspended resets it to active
// first, and says by that that its memory is lost.
var canEvacuate = []cluster.VMState{cluster.VMActive, cluster.VMStopped, cluster.VMError}

// evacuateSchema is what evacuate takes at a microversion.
func evacuateSchema(v version) *schema.Schema {
	known := map[string]*schema.Schema{"host": schemaHost, "adminPass": schema.Text(0, 255)}
	if v < evacuateQuietly {
		known["onSharedStorage"] = schema.Boolean()
		return schema.Record(known, "onSharedStorage")
	}
	if v >= evacuateForce && v < evacuateUnforced {
		known["force"] = schema.Boolean()
	}
	return schema.Record(known)
}

// evacuateServer is an operator's word that the server's node is dead: the server is built anew elsewhere. It is refused
// until the guest is known to have ended, because a node that does not answer may still run it.
func evacuateServer(c *call, in *cluster.Instance, raw json.RawMessage) error {
	body, err := decodeAction[struct {
		Host   string         `json:"host"`
		Pass   *string        `json:"adminPass"`
		Shared osapi.FlexBool `json:"onSharedStorage"`
		Force  osapi.FlexBool `json:"force"`
	}]("evacuate", raw, evacuateSchema(c.Version))
	switch {
	case err != nil:
		return err
	case bool(body.Force) && body.Host == "":
		return bad("Can't force to a non-provided destination")
	case bool(body.Shared) && body.Pass != nil:
		return bad("admin password can't be changed on existing disk")
	}
	var destination cluster.NodeID
	if body.Host != "" {
		to, ok := c.View.NodeNamed(body.Host)
		switch {
		case !ok:
			return notFound("Compute host %s not found.", body.Host)
		case to.ID == in.Node && c.first():
			return bad("The target host can't be the same one.")
		}
		destination = to.ID
	}
	states := canEvacuate
	if in.KeepsNoOldDisks() { // No revert could take it off its host.
		states = append([]cluster.VMState{cluster.VMResized}, states...)
	}
	if err := c.inState(in, "evacuate", states); err != nil { // whatever its node was doing, and a lock does not matter
		return err
	}
	if from, ok := c.View.Node(in.Node); ok && c.first() { // the first one made in.Node another
		switch up, err := c.answers(from); {
		case err != nil:
			return err
		case up:
			return bad("Compute service of %s is still in use.", from.Name)
		}
		if err := c.View.CheckEvacuation(in); err != nil {
			return err
		}
		if err := c.View.CheckGuestEnded(in); err != nil {
			return err
		}
		if v := c.View.LeftBehind(in); v != nil && in.Op == nil { // one that is on the move may have it at the other end, too
			return cluster.Errorf(cluster.Conflict, "Cannot 'evacuate' instance %s: its volume %s is stored only on host %s. The instance resumes when that host is back.",
				in.ID, v.ID, from.Name)
		}
		// Nova's clients expect a rebuild from the image. Kilonova's own ask for this check.
		if err := c.View.CheckEvacuationKeepsDisks(in, destination); err != nil && c.R.URL.Query().Has("keep_disks") {
			return err
		}
	}
	pass := chosenOr(body.Pass)
	if _, err := c.Change(&cluster.BeginMove{ID: in.ID, By: c.by(), Operation: newOperation(), What: cluster.OpEvacuate, Host: body.Host,
		Forced: bool(body.Force), AdminPass: pass, Stopped: c.Version >= evacuateStopped}); err != nil {
		return err
	}
	if c.Version >= evacuateQuietly {
		return c.done(http.StatusOK)
	}
	return c.sendPassword(pass)
}

// chosenOr is the password that the client chose, or a new one.
func chosenOr(chosen *string) string {
	if chosen != nil {
		return *chosen
	}
	return randomText(passwordLength, passwordChars)
}

func (c *call) sendPassword(pass string) error {
	var j writer
	j.open('{').field("adminPass", pass).close('}')
	return c.send(http.StatusOK, &j)
}
