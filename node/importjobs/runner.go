// Package importjobs runs the imports from vSphere that clients order through the API.
//
// Each preview and each job is this program's import command in a child process, so the web UI and the
// command line share one engine, and a source's answers cannot crash the node. The source's password
// is only in memory. A job therefore fails when its node restarts, and a new one continues its copies.
// All methods may be called concurrently.
package importjobs

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	reportEvery    = 2 * time.Second
	previewTimeout = 5 * time.Minute
	maxPreviews    = 4
)

// Config is what a Runner needs.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	DataDir string
	Log     *slog.Logger
}

// Runner implements clusterapi.ImportRunner.
type Runner struct {
	Config
	life     context.Context
	command  []string
	previews chan struct{}
	children sync.WaitGroup

	mu   sync.Mutex
	jobs map[string]*job // nil for one that is being stored
}

// job is a child, and what the state does not know of it yet.
type job struct {
	stop    context.CancelFunc
	changed map[string]cluster.ImportJobMachine
	ended   bool
	fault   string
}

// New returns a Runner whose children run until life ends.
func New(life context.Context, c Config) *Runner {
	return &Runner{
		Config: c, life: life, previews: make(chan struct{}, maxPreviews), jobs: map[string]*job{},
		command: []string{"/proc/self/exe", "import", "job"}, // This build, even if a package has replaced its file.
	}
}

// PreviewImport implements clusterapi.ImportRunner.
func (r *Runner) PreviewImport(ctx context.Context, order clusterapi.ImportOrder, token string) (preview clusterapi.ImportPreview, _ error) {
	select {
	case r.previews <- struct{}{}:
		defer func() { <-r.previews }()
	default:
		return preview, cluster.Errorf(cluster.Conflict, "This node is reading %d sources already. Try again in a minute.", maxPreviews)
	}
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	err := r.runChild(ctx, task{Order: order, Token: token}, func(heard report) {
		if heard.Preview != nil {
			preview = *heard.Preview
		}
	})
	if ctx.Err() != nil {
		return preview, cluster.Errorf(cluster.Conflict, "The source has not answered within %v.", previewTimeout)
	} else if err != nil {
		return preview, cluster.Errorf(cluster.Invalid, "The import cannot be prepared: %.1000v", err)
	}
	return preview, nil
}

// StartImport implements clusterapi.ImportRunner.
func (r *Runner) StartImport(id string, order clusterapi.ImportOrder, secret string, begin func() error) error {
	r.mu.Lock()
	r.jobs[id] = nil
	r.mu.Unlock()
	err := begin()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil || r.life.Err() != nil { // If the job was stored, a later pass ends it.
		delete(r.jobs, id)
		return err
	}
	ctx, stop := context.WithCancel(r.life)
	j := &job{stop: stop, changed: map[string]cluster.ImportJobMachine{}}
	r.jobs[id] = j
	r.children.Go(func() {
		defer stop()
		err := r.runChild(ctx, task{Order: order, Credential: id, Secret: secret}, func(heard report) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if m := heard.Machine; m != nil {
				j.changed[m.ID] = *m
			}
		})
		r.mu.Lock()
		defer r.mu.Unlock()
		if j.ended = true; err != nil {
			j.fault = err.Error()
		}
	})
	return nil
}

// Run reports the jobs' progress and stops the cancelled ones, until ctx ends with the Runner's life.
func (r *Runner) Run(ctx context.Context) {
	defer r.children.Wait()
	for backoff.Sleep(ctx, reportEvery) {
		r.pass(ctx)
	}
}

func (r *Runner) pass(ctx context.Context) {
	for _, op := range r.dueReports() {
		if err := loop.Commit(ctx, r.Cluster, op); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			r.Log.Warn("failed to report the progress of an import, its status may be outdated", "import", op.ID, "err", err)
		}
	}
}

// dueReports also stops the children whose job is no longer running.
func (r *Runner) dueReports() (due []*cluster.ReportImportJob) {
	r.mu.Lock()
	defer r.mu.Unlock()
	view, _ := r.Cluster.Latest()
	for _, stored := range view.ImportJobs() {
		if _, known := r.jobs[stored.ID]; stored.Node == r.Node && !known {
			const fault = "The node that ran the import was restarted or interrupted. After a warm import, check the source for snapshots."
			due = append(due, &cluster.ReportImportJob{ID: stored.ID, Ended: true, Fault: fault})
		}
	}
	for id, j := range r.jobs {
		if j == nil {
			continue
		}
		if stored, ok := view.ImportJob(id); !ok || stored.Status != cluster.ImportRunning {
			j.stop()
		}
		if j.ended || len(j.changed) > 0 {
			due = append(due, &cluster.ReportImportJob{ID: id, Machines: slices.Collect(maps.Values(j.changed)), Ended: j.ended, Fault: j.fault})
		}
		if clear(j.changed); j.ended {
			delete(r.jobs, id)
		}
	}
	return due
}
