package backupfiles

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	maxVMs           = 4
	maxVMsPerProject = 2
	maxRequestsPerVM = 8

	idleTimeout = 5 * time.Minute
	maxLifetime = 12 * time.Hour

	// minIdle is how long a VM must be unused before another project's backup may take its place.
	minIdle = time.Minute

	// turnTimeout is how long a request waits for the others that use the same VM.
	turnTimeout = time.Minute
)

// lifetime lets a download of so many bytes finish at 10 MiB/s.
func lifetime(bytes int64) time.Duration {
	return max(maxLifetime, time.Duration(min(bytes, 1<<50)/(10<<20))*time.Second)
}

// machine is a running VM.
type machine interface {
	clusterapi.BackupTree
	stopped() <-chan struct{}
	close()
}

// Pool starts a VM for each backup that is read, and keeps it for the next request.
type Pool struct {
	log   *slog.Logger
	start func(context.Context, *cluster.View, *cluster.Backup, *slog.Logger) (machine, error)
	wg    sync.WaitGroup

	mu       sync.Mutex
	sessions []*session // the least recently used first
	closed   bool
}

// session is the life of one VM.
type session struct {
	backup  cluster.BackupID
	project cluster.ProjectID
	stop    context.CancelFunc
	turn    chan struct{} // is full while a request uses the VM

	started chan struct{} // is closed when vm or err is set
	vm      machine
	err     error

	// These are guarded by Pool.mu.
	requests int
	lastUsed time.Time
}

// NewPool returns a pool without VMs for the node self. The caller closes it.
func NewPool(self cluster.NodeID, log *slog.Logger) *Pool {
	return &Pool{log: log, start: func(ctx context.Context, view *cluster.View, b *cluster.Backup, log *slog.Logger) (machine, error) {
		n, ok := view.Node(self)
		return startVM(ctx, view, b, ok && n.Host.KVM, log)
	}}
}

// Close stops all VMs, and waits for that.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	for _, s := range p.sessions {
		s.stop()
	}
	p.mu.Unlock()
	p.wg.Wait()
}

// Browse implements clusterapi.BackupBrowser.
func (p *Pool) Browse(ctx context.Context, view *cluster.View, b *cluster.Backup, use func(clusterapi.BackupTree) error) error {
	s, err := p.enter(view, b)
	if err != nil {
		return err
	}
	defer p.leave(s)
	select {
	case <-s.started:
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.err != nil {
		return s.err
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return use(s.vm)
	case <-time.After(turnTimeout):
		return busy("Another request, such as a download, is reading this backup.")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func busy(format string, args ...any) error {
	return &rest.HTTPError{
		Status: http.StatusTooManyRequests, Code: cluster.Unavailable, RetryAfter: 10 * time.Second,
		Message: fmt.Sprintf(format, args...) + " Try again later.",
	}
}

// enter counts a request in the session of a backup, which it starts if necessary.
func (p *Pool) enter(view *cluster.View, b *cluster.Backup) (*session, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, cluster.Errorf(cluster.Unavailable, "This node is shutting down.")
	}
	p.sessions = slices.DeleteFunc(p.sessions, (*session).ended)
	if i := slices.IndexFunc(p.sessions, func(s *session) bool { return s.backup == b.ID }); i >= 0 {
		s := p.sessions[i]
		if s.requests >= maxRequestsPerVM {
			return nil, busy("%d requests are waiting for this backup already.", maxRequestsPerVM)
		}
		s.requests++
		p.sessions = append(slices.Delete(p.sessions, i, i+1), s)
		return s, nil
	}
	if err := p.makeRoom(b.Project); err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(context.Background(), lifetime(b.Bytes()))
	s := &session{backup: b.ID, project: b.Project, stop: stop, turn: make(chan struct{}, 1), started: make(chan struct{}), requests: 1}
	p.sessions = append(p.sessions, s)
	p.wg.Go(func() {
		defer stop()
		s.vm, s.err = p.start(ctx, view, b, p.log.With("backup", b.ID))
		if close(s.started); s.err == nil {
			p.keep(ctx, s)
			s.vm.close()
		}
	})
	return s, nil
}

func (p *Pool) leave(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.requests, s.lastUsed = s.requests-1, time.Now()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *session) ended() bool {
	return isClosed(s.started) && (s.err != nil || isClosed(s.vm.stopped()))
}

// makeRoom stops an unused VM if a new one for a project would exceed a limit.
func (p *Pool) makeRoom(project cluster.ProjectID) error {
	own := 0
	for _, s := range p.sessions {
		if s.project == project {
			own++
		}
	}
	if own < maxVMsPerProject && len(p.sessions) < maxVMs {
		return nil
	}
	for i, s := range p.sessions {
		if s.requests == 0 && (s.project == project || own < maxVMsPerProject && time.Since(s.lastUsed) >= minIdle) {
			s.stop()
			p.sessions = slices.Delete(p.sessions, i, i+1)
			return nil
		}
	}
	if own >= maxVMsPerProject {
		return busy("This node is reading files from %d backups of this project already.", maxVMsPerProject)
	}
	return busy("This node is reading files from %d backups already.", maxVMs)
}

// keep returns when a VM has stopped, must stop, or has been unused for idleTimeout.
func (p *Pool) keep(ctx context.Context, s *session) {
	for idle := false; !idle; {
		select {
		case <-ctx.Done():
			return
		case <-s.vm.stopped():
			return
		case <-time.After(idleTimeout / 10):
		}
		p.mu.Lock()
		if idle = s.requests == 0 && time.Since(s.lastUsed) >= idleTimeout; idle {
			p.sessions = slices.DeleteFunc(p.sessions, func(other *session) bool { return other == s })
		}
		p.mu.Unlock()
	}
}
