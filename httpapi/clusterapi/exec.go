package clusterapi

import (
	"context"
	"net/http"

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

// exec is allowed to those who may rebuild the server, since they could replace its system anyway.
func (s *server) exec(r *http.Request) (any, error) {
	view, in, admin, err := s.visibleInstance(r)
	if err == nil && !admin {
		err = rest.CallerFrom(r.Context()).RequireMember()
	}
	if err == nil {
		err = view.CheckFeature(in, cluster.FeatureGuestAgent)
	}
	if err != nil {
		return nil, err
	}
	body, err := rest.DecodeStrict[struct {
		Exec guestexec.Request `json:"exec"`
	}](r)
	if err != nil {
		return nil, err
	}
	switch err := body.Exec.Check(); {
	case err != nil:
		return nil, cluster.Errorf(cluster.Invalid, "Invalid request: %v.", err)
	case s.Guests == nil:
		return nil, cluster.Errorf(cluster.Unsupported, "This node cannot run commands in guests.")
	case in.Status.VM != cluster.VMActive:
		return nil, cluster.Errorf(cluster.Conflict, "Server %q is not running: its state is %s.", in.Spec.Name, in.Status.VM)
	case in.Status.Task != cluster.TaskNone:
		return nil, cluster.Errorf(cluster.Conflict, "Server %q is busy with the task %s.", in.Spec.Name, in.Status.Task)
	}
	var res guestexec.Result
	err = rest.WaitOutside(r, func() (err error) {
		res, err = s.Guests.Exec(r.Context(), in, body.Exec)
		return err
	})
	// Empty output is "" in JSON, not null.
	res.Stdout, res.Stderr = append([]byte{}, res.Stdout...), append([]byte{}, res.Stderr...)
	return map[string]ExecResult{"exec": ExecResult(res)}, err
}
