package hostnet

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// layer is one of the packages that build a kind of resource in the kernel.
type layer[T any] interface {
	Apply(ctx context.Context, want *T) error
	Remove(ctx context.Context, id string) error
	Forget(id string) // the next Apply compares with the kernel
	Close()
}

// resources tracks the networks, the routers or the load balancers of a host.
type resources[T any] struct {
	kind   string     // for errors
	prefix string     // of their namespaces
	layers []layer[T] // the first creates what the others build on

	mu      sync.Mutex
	wanted  map[string]*T
	pending map[string]bool // to apply or, if not wanted, to remove
	failed  map[string]error
	cursor  string // the last one that recheck chose
}

func newResources[T any](kind, prefix string, layers ...layer[T]) *resources[T] {
	return &resources[T]{
		kind: kind, prefix: prefix, layers: layers,
		wanted: map[string]*T{}, pending: map[string]bool{}, failed: map[string]error{},
	}
}

func (r *resources[T]) set(changes map[string]*T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, want := range changes {
		r.wanted[id], r.pending[id] = want, true
		if want == nil {
			delete(r.wanted, id)
		}
	}
}

// schedule adds resources to the next batch, whether they are wanted or not.
func (r *resources[T]) schedule(ids ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		r.pending[id] = true
	}
}

// take returns the pending resources. Those to remove are nil.
func (r *resources[T]) take() map[string]*T {
	r.mu.Lock()
	defer r.mu.Unlock()
	batch := make(map[string]*T, len(r.pending))
	for id := range r.pending {
		batch[id] = r.wanted[id]
	}
	clear(r.pending)
	return batch
}

// apply builds the wanted resources of a batch. The layers after the first work at the same time,
// because each mostly waits for nft. They also do if the first has failed: one port that fails must
// not freeze the fence and the services.
func (r *resources[T]) apply(ctx context.Context, batch map[string]*T) {
	r.each(ctx, batch, true, func(id string) error {
		errs := make([]error, len(r.layers))
		errs[0] = r.layers[0].Apply(ctx, batch[id])
		var others sync.WaitGroup
		for i := 1; i < len(r.layers); i++ {
			others.Go(func() { errs[i] = r.layers[i].Apply(ctx, batch[id]) })
		}
		others.Wait()
		return errors.Join(errs...)
	})
}

// remove takes down the other resources of a batch.
func (r *resources[T]) remove(ctx context.Context, batch map[string]*T) {
	r.each(ctx, batch, false, func(id string) error {
		for _, l := range slices.Backward(r.layers) {
			if err := l.Remove(ctx, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// each works on the wanted or the unwanted part of a batch in parallel, and records the outcomes.
func (r *resources[T]) each(ctx context.Context, batch map[string]*T, wanted bool, work func(id string) error) {
	var workers errgroup.Group
	workers.SetLimit(2 * runtime.NumCPU())
	for id, want := range batch {
		if (want != nil) != wanted || errors.Is(context.Cause(ctx), errAborted) {
			continue
		}
		workers.Go(func() error {
			err := work(id)
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.failed[id] = err; err == nil {
				delete(r.failed, id)
			}
			return nil
		})
	}
	_ = workers.Wait() // the errors are in r.failed
}

func (r *resources[T]) failures() map[string]error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.failed)
}

func (r *resources[T]) get(id string) (*T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.wanted[id], r.failed[id]
}

func (r *resources[T]) all() []*T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.wanted))
}

// recheck has the next batch compare some resources with the kernel: the failed ones, and the next
// count of the others in turn.
func (r *resources[T]) recheck(count int) {
	r.mu.Lock()
	ids := slices.Sorted(maps.Keys(r.wanted))
	chosen := slices.Collect(maps.Keys(r.failed))
	next, found := slices.BinarySearch(ids, r.cursor)
	if found {
		next++
	}
	for i := range min(count, len(ids)) {
		r.cursor = ids[(next+i)%len(ids)]
		chosen = append(chosen, r.cursor)
	}
	r.mu.Unlock()
	r.repair(chosen)
}

// repair has the next batch compare some resources with the kernel.
func (r *resources[T]) repair(ids []string) {
	for _, id := range ids {
		for _, l := range r.layers {
			l.Forget(id)
		}
	}
	r.schedule(ids...)
}

func (r *resources[T]) close() {
	for _, l := range slices.Backward(r.layers) {
		l.Close()
	}
}
