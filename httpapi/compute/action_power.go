package compute

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

var powerActions = map[string]serverAction{
	"os-start": {rule: "servers:start", who: operator, guards: unlessLocked, do: startServer},
	"os-stop":  {rule: "servers:stop", who: operator, guards: unlessLocked, do: stopServer},
	"reboot":   {rule: "servers:reboot", who: operator, guards: unlessLocked, body: rebootSchema, do: rebootServer},
	"powerOff": {rule: "servers:stop", who: operator, guards: unlessLocked, do: powerOffServer},
}

var rebootSchema = schema.Record(map[string]*schema.Schema{
	"type": {Enum: []any{"HARD", "Hard", "hard", "SOFT", "Soft", "soft"}}}, "type")

// allowedIn refuses an action in a state that Nova does not allow it in. Apply checks the same again; these are the words
// that clients know. A repetition is left to Apply, which remembers.
func (c *call) allowedIn(in *cluster.Instance, action string, states []cluster.VMState, tasks ...cluster.TaskState) error {
	if err := c.inState(in, action, states); err != nil || !c.first() {
		return err
	}
	if in.Status.Task != cluster.TaskNone && !slices.Contains(tasks, in.Status.Task) {
		return cluster.Busy(action, in.ID, in.Status.Task)
	}
	return nil
}

// inState is allowedIn whatever else is being done to the server.
func (c *call) inState(in *cluster.Instance, action string, states []cluster.VMState) error {
	if c.first() && !slices.Contains(states, in.Status.VM) {
		return cluster.WrongState(action, in.ID, in.Status.VM)
	}
	return nil
}

func startServer(c *call, in *cluster.Instance, _ json.RawMessage) error {
	if err := c.allowedIn(in, "start", []cluster.VMState{cluster.VMStopped}); err != nil {
		return err
	}
	return c.power(in, cluster.WantOn, "")
}

func stopServer(c *call, in *cluster.Instance, _ json.RawMessage) error {
	if err := c.allowedIn(in, "stop", []cluster.VMState{cluster.VMActive, cluster.VMError}); err != nil && !in.RestartsAfterCrash() {
		return err
	}
	return c.power(in, cluster.WantOff, "")
}

// powerOffServer stops a server without asking its guest, also while that is shutting down.
func powerOffServer(c *call, in *cluster.Instance, _ json.RawMessage) error {
	return c.accept(&cluster.SetPower{ID: in.ID, Request: c.Caller.RequestID, User: c.Caller.User.ID, Project: c.Caller.ProjectID(),
		Wanted: cluster.WantOff, Force: true})
}

func rebootServer(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Type string `json:"type"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	states, tasks := []cluster.VMState{cluster.VMActive}, []cluster.TaskState(nil)
	kind := strings.ToUpper(body.Type)
	if kind == "HARD" {
		states = []cluster.VMState{cluster.VMActive, cluster.VMStopped, cluster.VMPaused, cluster.VMSuspended, cluster.VMError}
		tasks = []cluster.TaskState{cluster.TaskRebooting, cluster.TaskRebootHard, cluster.TaskSuspending, cluster.TaskResuming,
			cluster.TaskPausing, cluster.TaskUnpausing}
	}
	if err := c.allowedIn(in, "reboot", states, tasks...); err != nil {
		return err
	}
	return c.power(in, cluster.WantOn, kind)
}

// power proposes a change of power.
func (c *call) power(in *cluster.Instance, want cluster.Power, reboot string) error {
	_, err := c.Change(&cluster.SetPower{ID: in.ID, Request: c.Caller.RequestID, User: c.Caller.User.ID, Project: c.Caller.ProjectID(),
		Wanted: want, Reboot: reboot})
	if err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}
