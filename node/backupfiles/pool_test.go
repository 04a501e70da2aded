package backupfiles

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type fakeVM struct {
	clusterapi.BackupTree
	done    chan struct{}
	running *atomic.Int32
}

func (v *fakeVM) stopped() <-chan struct{} { return v.done }
func (v *fakeVM) close()                   { v.running.Add(-1) }

// The name of a backup begins with the letter of its project.
func TestPool_KeepsAndLimitsVMs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started, running atomic.Int32
		p := NewPool("", slog.New(slog.DiscardHandler))
		defer p.Close()
		p.start = func(context.Context, *cluster.View, *cluster.Backup, *slog.Logger) (machine, error) {
			started.Add(1)
			running.Add(1)
			return &fakeVM{done: make(chan struct{}), running: &running}, nil
		}
		browse := func(name, wantErr string, use func(*fakeVM)) {
			t.Helper()
			b := &cluster.Backup{ID: cluster.BackupID(name), Project: cluster.ProjectID(name[:1])}
			err := p.Browse(t.Context(), nil, b, func(tree clusterapi.BackupTree) error { use(tree.(*fakeVM)); return nil })
			if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
				t.Errorf("%s: got %v, want %q", name, err, wantErr)
			}
		}
		want := func(starts, runs int32) {
			t.Helper()
			if synctest.Wait(); started.Load() != starts || running.Load() != runs {
				t.Errorf("%d VMs have started and %d run, want %d and %d", started.Load(), running.Load(), starts, runs)
			}
		}
		quick, slow := func(*fakeVM) {}, func(*fakeVM) { time.Sleep(time.Hour) }
		go browse("a1", "", slow)
		go browse("a2", "", slow)
		want(2, 2)
		browse("a3", "2 backups of this project", quick)
		browse("a1", "Another request", quick)
		for _, name := range []string{"b1", "b1", "b2", "b3"} {
			browse(name, "", quick)
		}
		want(5, 4)
		browse("c1", "4 backups", quick)
		time.Sleep(minIdle)
		browse("c1", "", func(v *fakeVM) { close(v.done) })
		browse("c1", "", quick)
		want(7, 4)
		time.Sleep(2 * idleTimeout)
		want(7, 2)
		time.Sleep(time.Hour)
		want(7, 0)
	})
}
