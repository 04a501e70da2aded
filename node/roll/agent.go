package roll

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/hostsystem"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	pollEvery = 500 * time.Millisecond

	// shutdownGrace is how long a failure of the reboot hook waits. A shutdown may be what ended it.
	shutdownGrace = 15 * time.Second

	// lockedStatus is the exit status of a hook that was not started, because another one runs.
	lockedStatus = "213"
)

// HookPath is the PATH in the environment of hooks.
const HookPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// defaultHooks run on a host that has no hook of its own. Agent.System has those that install packages.
var defaultHooks = map[string]string{
	"poweroff": "systemctl poweroff",
	"reboot":   "systemctl reboot",
}

// Agent runs this node's hook when its turn comes.
type Agent struct {
	Node      cluster.NodeID
	Cluster   loop.Cluster
	Hooks     string // the folder with the hooks
	Dir       string // for the record of the last attempt
	Boot      string // identifies this boot of the host
	Simulated bool   // the host is not the node's to change, so there are no default hooks
	System    *hostsystem.Host
	Log       *slog.Logger

	asked time.Time // when the hook "ready" last ended
}

// Run returns when ctx ends. A hook continues.
func (a *Agent) Run(ctx context.Context) {
	for {
		view, changed := a.Cluster.Latest()
		wait := time.Hour
		if a.due(view) != nil {
			if err := a.attend(ctx); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				a.Log.Warn("failed to report the progress of the roll, will retry", "err", err)
			}
			wait, changed = pollEvery, nil
		}
		if !backoff.SleepOrWake(ctx, wait, changed) {
			return
		}
	}
}

func (a *Agent) due(view *cluster.View) *cluster.NodeRoll {
	if n, ok := view.Node(a.Node); ok && n.Roll.Active() && n.Roll.Step == cluster.RollRunning && n.Roll.Fault == "" {
		return n.Roll
	}
	return nil
}

func (a *Agent) attend(ctx context.Context) error {
	view, err := a.Cluster.Read(ctx) // A node that has just started may see a turn that is long over.
	if err != nil {
		return err
	}
	r := a.due(view)
	if r == nil {
		return nil
	}
	op := &cluster.AdvanceRoll{Node: a.Node, ID: r.ID, From: r.Step, Attempt: r.Attempt}
	if done, err := a.follow(ctx, r); errors.Is(err, failpoint.ErrHit) {
		return err
	} else if err != nil {
		op.Fault, op.Retry = cluster.OneLine(err.Error()), true
	} else if !done {
		return nil
	} else if ready, err := a.ready(ctx); !ready {
		return err
	} else {
		op.Outcome = a.outcome(ctx, r)
	}
	if err := hit(ctx, r, pointEnded); err != nil {
		return err
	}
	return loop.Propose(ctx, a.Cluster, op)
}

func hookName(r *cluster.NodeRoll) string {
	if r.Reboot {
		return "reboot"
	}
	if r.Update {
		return "update"
	}
	return "upgrade"
}

// follow starts the hook unless this attempt already has, and reports whether it has succeeded.
func (a *Agent) follow(ctx context.Context, r *cluster.NodeRoll) (done bool, _ error) {
	attempt := filepath.Join(a.Dir, fmt.Sprintf("%s-%d", filepath.Base(r.ID), r.Attempt))
	boot, err := os.ReadFile(attempt + ".boot")
	if errors.Is(err, fs.ErrNotExist) {
		if boot, err = []byte(a.Boot), a.recordBaseline(ctx, r); err == nil {
			err = a.record(attempt)
		}
	}
	if err != nil {
		return false, err
	}
	rebooted := string(boot) != a.Boot
	// After a reboot the file proves nothing, because its removal may not have reached the disk.
	if _, err := os.Stat(attempt + ".pending"); err == nil && !rebooted {
		return false, a.start(ctx, r, attempt)
	}
	text, _ := os.ReadFile(attempt + ".status") // It is absent or empty while the hook runs.
	ended, err := os.Stat(attempt + ".status")
	switch status := strings.TrimSpace(string(text)); {
	case r.Reboot && rebooted:
		return true, nil
	case !r.Reboot && status == "0":
		err := a.checkInstalled(ctx, r)
		return err == nil, err
	case status == lockedStatus:
		return false, errors.New("the hook of a cancelled roll is still running")
	case status == "" && rebooted:
		return false, fmt.Errorf("the host was rebooted while its %s hook ran", hookName(r))
	case status == "", status == "0", r.Reboot && err == nil && time.Since(ended.ModTime()) < shutdownGrace:
		return false, nil
	default:
		output, _ := os.ReadFile(attempt + ".log")
		if cause := hostsystem.Complaint(string(output)); cause != "" {
			status += fmt.Sprintf(" (%.100s)", cause)
		}
		return false, fmt.Errorf("the %s hook exited with status %s; its output is in %s.log", hookName(r), status, attempt)
	}
}

// record replaces the files of the last attempt with those of a new one, whose hook is pending.
func (a *Agent) record(attempt string) error {
	if err := errors.Join(os.RemoveAll(a.Dir), os.Mkdir(a.Dir, 0o700), durable.SyncDir(filepath.Dir(a.Dir))); err != nil {
		return err
	}
	if err := os.WriteFile(attempt+".pending", nil, 0o600); err != nil {
		return err
	}
	return durable.Replace(attempt+".boot", []byte(a.Boot))
}

// start may be repeated: only the shell that removes the attempt's pending file runs the hook.
func (a *Agent) start(ctx context.Context, r *cluster.NodeRoll, attempt string) error {
	file := ""
	if r.Package != "" {
		file = a.System.Staged(r.ID)
	}
	command, err := a.Command(hookName(r))
	if _, own := os.Lstat(filepath.Join(a.Hooks, hookName(r))); errors.Is(own, fs.ErrNotExist) && !r.Reboot && !a.System.Unmanaged {
		command, err = a.System.Command(hookName(r), file), nil
	}
	if err != nil {
		return err
	}
	if err := hit(ctx, r, pointRecorded); err != nil {
		return err
	}
	// The service's umask would make the files that a hook creates private. The hook of a cancelled roll
	// may still hold the lock. Waiting for it could run this one after its own roll was cancelled.
	const script = `rm "$0.pending" || exit; umask 022; ` +
		`flock --close --nonblock --conflict-exit-code ` + lockedStatus + ` "${0%/*}.lock" "$@" >"$0.log" 2>&1; echo $? >"$0.status"`
	cmd := exec.Command("/bin/sh", append([]string{"-c", script, attempt}, command...)...)
	cmd.Dir, cmd.Env = "/", []string{HookPath, "DEBIAN_FRONTEND=noninteractive", "KILONOVA_PACKAGE=" + file}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	a.Log.Info("started the hook of the roll", "hook", hookName(r), "program", command[0])
	go func() { _ = cmd.Wait() }() // The status is in the file.
	return hit(ctx, r, pointStarted)
}

// Command returns the host's own hook, if only this user can change it, or else the default.
func (a *Agent) Command(name string) ([]string, error) {
	path := filepath.Join(a.Hooks, name)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && !a.Simulated {
		return []string{"/bin/sh", "-c", defaultHooks[name]}, nil
	}
	for _, p := range []string{a.Hooks, path} {
		info, err := os.Stat(p)
		if err != nil {
			return nil, fmt.Errorf("the %s hook cannot be run: %w", name, err)
		}
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != 0 && owner != os.Geteuid() || info.Mode()&0o022 != 0 {
			return nil, fmt.Errorf("the %s hook was not run, because other users can change %s", name, p)
		}
	}
	return []string{path}, nil
}
