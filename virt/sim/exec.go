package sim

import (
	"context"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestexec"
)

const opExec Op = "exec"

// Exec simulates the guest agent of a guest whose image has hw_qemu_guest_agent=yes. The guest's only
// programs are echo and cat, which copies standard input.
func (d *Driver) Exec(ctx context.Context, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error) {
	return act(ctx, d, opExec, func() (res guestexec.Result, err error) {
		r, ok := d.records[id]
		switch err = onlyUp(opExec, id, r, ok); {
		case err != nil:
		case !r.Machine.Agent:
			err = guestexec.ErrNoAgent
		case req.Command[0] == "echo":
			res.Stdout = []byte(strings.Join(req.Command[1:], " ") + "\n")
		case req.Command[0] == "cat":
			res.Stdout = req.Stdin
		default:
			res.ExitCode, res.Stderr = 127, []byte(req.Command[0]+": not found\n")
		}
		return res, err
	})
}

// AgentConnected reports whether a running guest has the simulated agent.
func (d *Driver) AgentConnected(ctx context.Context, id cluster.InstanceID) (bool, error) {
	return act(ctx, d, opExec, func() (bool, error) {
		r, ok := d.records[id]
		err := onlyUp(opExec, id, r, ok)
		return err == nil && r.Machine.Agent, err
	})
}
