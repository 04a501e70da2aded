package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/guestexec"
	"github.com/kilonova/kilonova/virt"
)

const (
	// agentCallSeconds is how long libvirt waits for the agent's answer to one call.
	agentCallSeconds = 30

	// maxAgentCalls limits the workers of libvirtd, 20 by default, that hanging agents can occupy.
	maxAgentCalls = 4
)

// limitOutput is a POSIX shell script that runs its arguments, passes on only the first $0 bytes of
// each output stream, and ends with the program's status. The agent itself would return up to 16 MiB
// of each. libvirt refuses an answer of that size, and then stops talking to the agent altogether.
const limitOutput = `limit() { head -c "$0"; cat >/dev/null; }
exec 4>&1
status=$({ { { (exec "$@" 2>&5 3>&- 4>&- 5>&-); echo $? >&3; } 2>/dev/null | limit >&4; } 5>&1 | limit >&2; } 3>&1)
exit "${status:-255}"`

// Exec runs a program through the guest agent, and waits until it ends or the request's timeout has
// passed. The agent cannot stop a program, so one that times out keeps running.
func (d *Driver) Exec(ctx context.Context, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error) {
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return guestexec.Result{}, err
	}
	v, err := d.look(ctx, dom, 0)
	if err != nil {
		return guestexec.Result{}, err
	}
	if !v.agent() {
		return guestexec.Result{}, guestexec.ErrNoAgent
	}
	// libvirtd serves only five calls of a connection at a time, so the shared one is not used.
	link := newLink(d.cfg.Socket, d.cfg.URI, slowTimeout, d.log)
	defer link.close()
	return execThrough(ctx, req, func(ctx context.Context, command string) (string, error) {
		select {
		case d.agentCalls <- struct{}{}:
			defer func() { <-d.agentCalls }()
		case <-ctx.Done():
			return "", ctx.Err()
		}
		answer, err := ask(ctx, link, "call the guest agent", func(l *rpc.Libvirt) (rpc.OptString, error) {
			return l.QEMUDomainAgentCommand(dom, command, agentCallSeconds, 0)
		})
		return strings.Join(answer, ""), err
	})
}

// agentCaller sends one JSON command to a guest agent and returns its answer. The protocol is in
// QEMU's docs/interop/qemu-ga-ref.
type agentCaller func(ctx context.Context, command string) (string, error)

func (send agentCaller) call(ctx context.Context, name string, arguments map[string]any, result any) error {
	command, err := json.Marshal(map[string]any{"execute": name, "arguments": arguments})
	if err != nil {
		return err
	}
	answer, err := send(ctx, string(command))
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(answer), &struct{ Return any }{result})
}

// agentSaid reports whether an error has one of the texts. libvirt passes on the agent's errors only as text.
func agentSaid(err error, texts ...string) bool {
	for _, text := range texts {
		if err != nil && strings.Contains(err.Error(), text) {
			return true
		}
	}
	return false
}

// agentRefused reports whether the agent's configuration, or a freeze of the file systems, disables a command.
func agentRefused(err error) bool {
	return agentSaid(err, "has been disabled", "has not been found")
}

// start starts a program and returns its process ID. Its errors do not quote the program.
func (send agentCaller) start(ctx context.Context, argv []string, stdin []byte) (int64, error) {
	arguments := map[string]any{"path": argv[0], "arg": argv[1:], "capture-output": true}
	if len(stdin) > 0 {
		arguments["input-data"] = stdin
	}
	var started struct{ PID int64 }
	switch err := send.call(ctx, "guest-exec", arguments, &started); {
	case err == nil:
		return started.PID, nil
	case agentSaid(err, "Failed to execute"):
		return 0, guestexec.ErrNoStart
	case agentRefused(err):
		return 0, guestexec.ErrRefused
	case errors.Is(err, virt.ErrUnavailable):
		return 0, err
	}
	return 0, guestexec.ErrNoReply
}

// execStatus is the agent's answer to guest-exec-status.
type execStatus struct {
	Exited   bool   `json:"exited"`
	ExitCode int    `json:"exitcode"`
	Signal   int    `json:"signal"` // on Windows, the code of an unhandled exception
	Stdout   []byte `json:"out-data"`
	Stderr   []byte `json:"err-data"`
}

func (s execStatus) result() guestexec.Result {
	const limit = guestexec.MaxOutputBytes
	res := guestexec.Result{
		ExitCode: s.ExitCode, Truncated: max(len(s.Stdout), len(s.Stderr)) > limit,
		Stdout: s.Stdout[:min(len(s.Stdout), limit)], Stderr: s.Stderr[:min(len(s.Stderr), limit)],
	}
	if s.Signal != 0 {
		res.ExitCode = 128 + s.Signal
	}
	return res
}

func execThrough(ctx context.Context, req guestexec.Request, agent agentCaller) (guestexec.Result, error) {
	shell := []string{"/bin/sh", "-c", limitOutput, strconv.Itoa(guestexec.MaxOutputBytes + 1)}
	pid, err := agent.start(ctx, append(shell, req.Command...), req.Stdin)
	if errors.Is(err, guestexec.ErrNoStart) { // The guest has no such shell, so nothing has run.
		pid, err = agent.start(ctx, req.Command, req.Stdin)
	}
	if err != nil {
		return guestexec.Result{}, err
	}
	return agent.await(ctx, pid, req.Timeout())
}

// await waits for the end of a program that start has started.
func (send agentCaller) await(ctx context.Context, pid int64, timeout time.Duration) (guestexec.Result, error) {
	deadline := time.Now().Add(timeout)
	for pause := 20 * time.Millisecond; backoff.Sleep(ctx, min(pause, time.Until(deadline))); pause = min(2*pause, time.Second) {
		var status execStatus
		err := send.call(ctx, "guest-exec-status", map[string]any{"pid": pid}, &status)
		temporary := agentRefused(err) || agentSaid(err, "not responding") // The guest is frozen for a backup, or busy.
		switch late := !time.Now().Before(deadline); {
		case err != nil && (late || !temporary):
			return guestexec.Result{}, fmt.Errorf("%w: %v", guestexec.ErrNoReply, err)
		case status.Exited:
			return status.result(), nil
		case late:
			return guestexec.Result{ExitCode: -1, TimedOut: true}, nil
		}
	}
	return guestexec.Result{}, ctx.Err()
}

// AgentConnected reports whether an agent runs in a running guest.
func (d *Driver) AgentConnected(ctx context.Context, id cluster.InstanceID) (bool, error) {
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return false, err
	}
	v, err := d.look(ctx, dom, 0)
	return err == nil && v.agent(), err
}
