package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
)

// backupWait is how a backup command waits for the work that it started.
type backupWait struct {
	skip  bool
	limit time.Duration
}

func (w *backupWait) addFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&w.skip, "no-wait", false, "do not wait for the result")
	cmd.Flags().DurationVar(&w.limit, "timeout", 0, "maximum time to wait (default: no limit)")
	cmd.MarkFlagsMutuallyExclusive("no-wait", "timeout")
	return cmd
}

// workState is how far some work has come.
type workState struct {
	text    string
	percent int // negative if it is not known
	done    bool
}

// until polls until the work is done, and shows its progress.
func (w *backupWait) until(cmd *cobra.Command, what string, poll func(context.Context) (workState, error)) error {
	if w.skip {
		return nil
	}
	meter := &workMeter{to: cmd.ErrOrStderr(), what: oneLine(what)}
	defer meter.close()
	return client.Wait{For: what, Limit: w.limit}.Until(cmd.Context(), func(ctx context.Context) (string, bool, error) {
		state, err := poll(ctx)
		if err == nil && !state.done {
			meter.show(state)
		}
		return "", state.done, doing("wait for "+what, err)
	})
}

// until is backupWait.until for a command that does not wait by default.
func (w waitFlags) until(cmd *cobra.Command, what string, poll func(context.Context) (workState, error)) error {
	return (&backupWait{skip: !w.wait, limit: w.limit}).until(cmd, what, poll)
}

// untilDeleted waits until an object is gone, or has the status "deleted".
func (w waitFlags) untilDeleted(cmd *cobra.Command, what string, statusOf func(context.Context) (string, error)) error {
	return w.until(cmd, what, func(ctx context.Context) (workState, error) {
		status, err := statusOf(ctx)
		if client.HasStatus(err, http.StatusNotFound) {
			return workState{done: true}, nil
		}
		return workState{text: status, percent: -1, done: status == "deleted"}, err
	})
}

// whileStatus waits until a backup has left a status, and returns it.
func (w *backupWait) whileStatus(cmd *cobra.Command, l *clusterClient, b clusterapi.Backup, status string) (clusterapi.Backup, error) {
	id := b.ID
	err := w.until(cmd, "backup "+cmp.Or(b.Name, id), func(ctx context.Context) (_ workState, err error) {
		if b, err = call(ctx, l, clusterapi.ShowBackup.At(id)); b.Waiting != "" {
			return workState{text: "waiting: " + b.Waiting, percent: -1}, err
		}
		return workState{text: status, percent: b.Progress, done: b.Status != status}, err
	})
	return b, err
}

// untilVerified waits for a requested verification, and returns the backup.
func (w *backupWait) untilVerified(cmd *cobra.Command, l *clusterClient, b clusterapi.Backup) (clusterapi.Backup, error) {
	id, target := b.ID, b.TargetID
	var faulty faultWatch
	err := w.until(cmd, "backup "+cmp.Or(b.Name, id), func(ctx context.Context) (_ workState, err error) {
		if b, err = call(ctx, l, clusterapi.ShowBackup.At(id)); err != nil || !b.Verifying {
			return workState{done: true}, err
		}
		t, err := call(ctx, l, clusterapi.ShowTarget.At(target))
		if err == nil {
			err = faulty.check(t)
		}
		return workState{text: "verifying", percent: -1}, err
	})
	return b, err
}

// faultGrace is how long a command waits for a target in error, which may have been repaired since
// the cluster last tried it.
const faultGrace = 15 * time.Second

// faultWatch ends the wait for work on a target that stays in error.
type faultWatch struct{ since time.Time }

func (f *faultWatch) check(t clusterapi.BackupTarget) error {
	switch {
	case t.Status != "error":
		f.since = time.Time{}
	case f.since.IsZero():
		f.since = time.Now()
	case time.Since(f.since) > faultGrace:
		return fmt.Errorf("the target %s is in error; the request stays pending. %s", t.Name, t.Fault)
	}
	return nil
}

// workMeter shows progress: a bar on a terminal, and otherwise a line for each change.
type workMeter struct {
	to   io.Writer
	what string
	last workState
	bar  *progressbar.ProgressBar
}

func (m *workMeter) show(state workState) {
	switch {
	case state == m.last:
	case state.percent < 0:
		m.close()
		printLine(m.to, "%s: %s", m.what, state.text)
	case !terminal.Is(m.to):
		printLine(m.to, "%s: %s, %d %%", m.what, state.text, state.percent)
	default:
		if m.bar == nil {
			m.bar = progressbar.NewOptions(100, progressbar.OptionSetWriter(m.to), progressbar.OptionSetDescription(state.text),
				progressbar.OptionFullWidth(), progressbar.OptionSetRenderBlankState(true), progressbar.OptionClearOnFinish())
		}
		_ = m.bar.Set(state.percent) // a terminal that is gone does not end the wait
	}
	m.last = state
}

// close removes the bar.
func (m *workMeter) close() {
	if m.bar != nil {
		_ = m.bar.Finish()
		m.bar = nil
	}
}

func timeOrZero(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return *t
}
