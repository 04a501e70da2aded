package importjobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/importjob"
)

type (
	task   = importjob.Task[clusterapi.ImportOrder]
	report = importjob.Report[clusterapi.ImportPreview, cluster.ImportJobMachine]
)

// runChild runs the import command, and passes on its reports. When ctx ends, it asks the child to stop
// and waits for that. A node that stops does not wait, because removing a snapshot can take minutes.
func (r *Runner) runChild(ctx context.Context, t task, heard func(report)) error {
	cmd := exec.Command(r.command[0], r.command[1:]...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start the import's process: %w", err)
	}
	defer context.AfterFunc(ctx, func() { in.Close() })()
	defer context.AfterFunc(r.life, func() { out.Close() })()
	t.DataDir = r.DataDir
	_ = json.NewEncoder(in).Encode(t) // If the child does not read it, its exit status says why.
	var fault error
	for reports := json.NewDecoder(out); ; {
		var next report
		if reports.Decode(&next) != nil {
			break
		}
		if heard(next); next.Fault != "" {
			fault = errors.New(next.Fault)
		}
	}
	in.Close()
	out.Close()
	if r.life.Err() != nil {
		return errors.Join(r.life.Err(), cmd.Process.Release())
	}
	if err := cmd.Wait(); err != nil && fault == nil {
		return fmt.Errorf("the import's process has ended unexpectedly: %w", err)
	}
	return fault
}
