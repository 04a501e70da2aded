package libvirt

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

const (
	watchOpenTimeout = 10 * time.Second // to connect and subscribe
	watchPingEvery   = 10 * time.Second // a libvirtd that hangs sends no events and closes nothing
	subscribeGrace   = 2 * time.Second  // how long Close waits for subscriptions that are under way
)

// watchBackoff gives the delays between attempts to reconnect to libvirtd.
var watchBackoff = backoff.Policy{Min: 200 * time.Millisecond, Max: 5 * time.Second}

// watch forwards libvirt's events until ctx ends, over a connection of its own so that a busy call cannot hold
// them up. It subscribes again after every loss.
func (d *Driver) watch(ctx context.Context) {
	retry, told := watchBackoff.Min, false
	for ctx.Err() == nil {
		connected, err := d.watchOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if connected {
			d.emit(virt.Event{})
			retry, told = watchBackoff.Min, false
		}
		if !told {
			d.log.Warn("cannot reach libvirt, will retry", "socket", d.cfg.Socket, "err", err)
			told = true
		}
		select {
		case <-ctx.Done():
		case <-time.After(retry):
		}
		retry = watchBackoff.Next(retry)
	}
}

// subscriptions are the events of one connection. Each channel is closed when that is lost.
type subscriptions struct {
	lifecycle <-chan rpc.DomainEventLifecycleMsg
	removals  <-chan any
	failures  <-chan any
}

// subscribe asks for events. Whatever it returns, the caller calls end, which closes k.
//
// libvirtd 9.0 crashes now and then when a connection closes while it removes one of that connection's subscriptions; to add one changes the same list.
// So none is ever taken back, which libvirtd does by itself for a client that is gone, and when ctx ends the answers to these
// calls are still awaited, for subscribeGrace.
func subscribe(ctx context.Context, k *link) (s subscriptions, end func(), err error) {
	lasting, unsubscribe := context.WithCancel(context.WithoutCancel(ctx))
	end = func() {
		k.close()
		unsubscribe()
		drain(s.lifecycle)
		drain(s.removals)
		drain(s.failures)
	}
	if err = ping(ctx, k); err != nil { // nobody waits for a libvirtd that hangs already
		return s, end, err
	}
	patient, giveUp := context.WithCancel(lasting)
	defer giveUp()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(subscribeGrace, giveUp) })()

	s.lifecycle, err = ask(patient, k, "subscribe to events", func(l *rpc.Libvirt) (<-chan rpc.DomainEventLifecycleMsg, error) {
		return l.LifecycleEvents(lasting)
	})
	if err != nil {
		return s, end, err
	}
	s.removals, err = ask(patient, k, "subscribe to device removal events", func(l *rpc.Libvirt) (<-chan any, error) {
		return l.SubscribeEvents(lasting, rpc.DomainEventIDDeviceRemoved, nil)
	})
	if err != nil {
		return s, end, err
	}
	s.failures, err = ask(patient, k, "subscribe to disk error events", func(l *rpc.Libvirt) (<-chan any, error) {
		return l.SubscribeEvents(lasting, rpc.DomainEventIDIoError, nil)
	})
	return s, end, err
}

// ping asks libvirtd something that it knows without looking at any guest.
func ping(ctx context.Context, k *link) error {
	_, err := ask(ctx, k, "ping libvirtd", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetLibVersion() })
	return err
}

// watchOnce connects, subscribes and forwards until the connection is lost or ctx ends.
func (d *Driver) watchOnce(ctx context.Context) (connected bool, err error) {
	k := newLink(d.cfg.Socket, d.cfg.URI, watchOpenTimeout, d.log)
	k.jobEvent = d.jobs.note
	events, end, err := subscribe(ctx, k)
	defer end()
	if err != nil {
		return false, err
	}
	d.log.Info("connected to libvirt", "socket", d.cfg.Socket, "uri", d.cfg.URI)
	d.caps.forget()
	d.views.listen(true)
	defer d.views.listen(false)
	d.jobs.listen(!d.cfg.mock() && !d.cfg.xen() && subscribeToJobs(ctx, k))
	defer d.jobs.listen(false)
	d.emit(virt.Event{})
	tick := time.NewTicker(watchPingEvery)
	defer tick.Stop()
	for {
		select {
		case e, ok := <-events.lifecycle:
			if !ok {
				return true, errors.New("libvirtd closed the connection")
			}
			d.crash.observe(e)
			if rpc.DomainEventType(e.Event) == rpc.DomainEventStopped {
				d.jobs.forget(instanceID(e.Dom.UUID))
			}
			d.views.forget(instanceID(e.Dom.UUID))
			d.emit(virt.Event{ID: instanceID(e.Dom.UUID)})
			// A guest also resumes when it starts, is restored or has migrated here.
			if rpc.DomainEventType(e.Event) == rpc.DomainEventResumed && !d.cfg.mock() && !d.cfg.xen() {
				d.wg.Go(func() { d.applyCPUWeight(ctx, e.Dom) })
			}
		case e, ok := <-events.removals:
			if !ok {
				return true, errors.New("libvirtd closed the connection")
			}
			if m, ok := e.(*rpc.DomainEventCallbackDeviceRemovedMsg); ok {
				d.views.forget(instanceID(m.Msg.Dom.UUID))
				d.views.removed.ring()
			}
		case e, ok := <-events.failures:
			if !ok {
				return true, errors.New("libvirtd closed the connection")
			}
			if m, ok := e.(*rpc.DomainEventCallbackIOErrorMsg); ok {
				d.crash.failed.Store(instanceID(m.Msg.Dom.UUID), true)
				if blocks, ok := d.cfg.Blocks.(blockObserver); ok {
					blocks.BlockFailed(m.Msg.SrcPath)
				}
			}
		case <-tick.C:
			if err := ping(ctx, k); err != nil {
				return true, fmt.Errorf("libvirtd is not responding: %w", err)
			}
		case <-ctx.Done():
			return true, nil
		}
	}
}

// drain lets the sender of a closed connection's events end, who waits until somebody takes what it still holds.
func drain[T any](events <-chan T) {
	if events == nil {
		return
	}
	for range events {
	}
}

// broadcast wakes all goroutines that wait for it. The zero value is ready for use.
type broadcast struct {
	mu   sync.Mutex
	next chan struct{}
}

// wait gives a channel that is closed by the next call of ring.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

func (b *broadcast) ring() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}

func instanceID(u rpc.UUID) cluster.InstanceID {
	return cluster.InstanceID(uuid.UUID(u).String())
}
