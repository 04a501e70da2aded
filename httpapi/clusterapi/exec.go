package clusterapi

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/guestexec"
)

// maxExecBody holds the largest command with every byte escaped, and its standard input in Base64.
const maxExecBody = 6*guestexec.MaxCommandBytes + 2*guestexec.MaxInputBytes

// GuestExecutor runs programs in the guests of any node.
type GuestExecutor interface {
	// Exec runs a program through the guest's agent. It limits how many calls wait at a time. Its
	// errors go into events, so they never quote the request.
	Exec(ctx context.Context, in *cluster.Instance, req guestexec.Request) (guestexec.Result, error)
}

// ExecRequest is the body of a request to run a program in a server, below the key "exec".
type ExecRequest guestexec.Request

// ExecResult is how that program ended, below the key "exec".
type ExecResult guestexec.Result

var Exec = lateBodyRoute("POST /instances/{instance}/exec", forMembers, classSlow, (*call).exec,
	spec{body: "exec", reply: "exec", bodyLimit: maxExecBody, lock: "instance", routerChecks: forReaders,
		summary: "Run a program in a server", doc: "#exec"})

// exec is allowed to those who may rebuild the server, since they could replace its system anyway.
func (c *call) exec(read lateBody[ExecRequest]) (ExecResult, error) {
	in, err := c.visibleInstance()
	if err == nil && !c.admin {
		err = rest.CallerFrom(c.r.Context()).RequireMember()
	}
	if err == nil {
		err = c.view.CheckFeature(in, cluster.FeatureGuestAgent)
	}
	if err != nil {
		return ExecResult{}, err
	}
	req, err := read()
	if err != nil {
		return ExecResult{}, err
	}
	command := guestexec.Request(req)
	switch err := command.Check(); {
	case err != nil:
		return ExecResult{}, cluster.Errorf(cluster.Invalid, "Invalid request: %v.", err)
	case c.Guests == nil:
		return ExecResult{}, cluster.Errorf(cluster.Unsupported, "This node cannot run commands in guests.")
	case in.Status.VM != cluster.VMActive:
		return ExecResult{}, cluster.Errorf(cluster.Conflict, "Server %q is not running: its state is %s.", in.Spec.Name, in.Status.VM)
	case in.Status.Task != cluster.TaskNone:
		return ExecResult{}, cluster.Errorf(cluster.Conflict, "Server %q is busy with the task %s.", in.Spec.Name, in.Status.Task)
	}
	var res guestexec.Result
	err = rest.WaitOutside(c.r, func() (err error) {
		res, err = c.Guests.Exec(c.r.Context(), in, command)
		return err
	})
	// Empty output is "" in JSON, not null.
	res.Stdout, res.Stderr = append([]byte{}, res.Stdout...), append([]byte{}, res.Stderr...)
	return ExecResult(res), err
}
