package hostnet

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// balancerLayer is balancer.Balancers.
type balancerLayer interface {
	layer[spec.Balancer]
	Interrupt(id string)
}

// balancerQueue is a layer that applies load balancers in the background. A large one keeps HAProxy
// and nft busy for seconds, and the host's other networking must not wait for that.
type balancerQueue struct {
	inner      balancerLayer
	work       context.Context // of every job
	perProject int             // jobs at a time; the host runs twice as many

	mu        sync.Mutex
	waiting   []*spec.Balancer // the newest plan of each, in the order of arrival
	running   map[string]*balancerJob
	forgotten map[string]bool
	failed    map[string]error
}

// balancerJob is an Apply in progress.
type balancerJob struct {
	project string
	cancel  context.CancelFunc
	done    chan struct{}
}

func newBalancerQueue(work context.Context, inner balancerLayer, perProject int) *balancerQueue {
	return &balancerQueue{
		inner: inner, work: work, perProject: perProject,
		running: map[string]*balancerJob{}, forgotten: map[string]bool{}, failed: map[string]error{},
	}
}

// Apply queues a plan. Its outcome appears in failures.
func (q *balancerQueue) Apply(_ context.Context, s *spec.Balancer) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.waiting, func(w *spec.Balancer) bool { return w.ID == s.ID }); i >= 0 {
		q.waiting[i] = s
	} else {
		q.waiting = append(q.waiting, s)
	}
	q.waiting = slices.DeleteFunc(q.waiting, q.tryStart)
	return nil
}

// tryStart starts a job if the limits allow it. The caller holds q.mu.
func (q *balancerQueue) tryStart(s *spec.Balancer) bool {
	ofProject := 0
	for _, job := range q.running {
		if job.project == s.Project {
			ofProject++
		}
	}
	if q.running[s.ID] != nil || ofProject >= q.perProject || len(q.running) >= 2*q.perProject || q.work.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(q.work, syncTimeout)
	job, forget := &balancerJob{s.Project, cancel, make(chan struct{})}, q.forgotten[s.ID]
	q.running[s.ID] = job
	delete(q.forgotten, s.ID)
	go func() {
		defer close(job.done)
		defer cancel()
		if forget {
			q.inner.Forget(s.ID)
		}
		err := q.inner.Apply(ctx, s)
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.failed[s.ID] = err; err == nil || ctx.Err() == context.Canceled {
			delete(q.failed, s.ID)
		}
		delete(q.running, s.ID)
		q.waiting = slices.DeleteFunc(q.waiting, q.tryStart)
	}()
	return true
}

// Forget takes effect with the next job, because it would wait for the present one.
func (q *balancerQueue) Forget(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.forgotten[id] = true
}

// Remove is not queued, so it cannot delete a link that a later Sync creates.
func (q *balancerQueue) Remove(ctx context.Context, id string) error {
	q.drop(id)
	return q.inner.Remove(ctx, id)
}

// drop takes a load balancer out of the queue, cancels its job and waits for that.
func (q *balancerQueue) drop(id string) {
	q.mu.Lock()
	q.waiting = slices.DeleteFunc(q.waiting, func(w *spec.Balancer) bool { return w.ID == id })
	job := q.running[id]
	if job != nil {
		job.cancel()
	}
	delete(q.failed, id)
	delete(q.forgotten, id)
	q.mu.Unlock()
	if job != nil {
		q.inner.Interrupt(id)
		<-job.done
	}
}

// failures returns the errors of the load balancers whose last job failed.
func (q *balancerQueue) failures() map[string]error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.failed)
}

// Close ends all jobs.
func (q *balancerQueue) Close() {
	q.mu.Lock()
	q.waiting = nil
	ids := slices.Collect(maps.Keys(q.running))
	q.mu.Unlock()
	for _, id := range ids {
		q.drop(id)
	}
	q.inner.Close()
}
