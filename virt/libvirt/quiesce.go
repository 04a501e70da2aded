package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

const (
	// agentTimeout is how long a guest agent may take to thaw, and at least to freeze: on Windows it
	// waits up to 60 s for VSS. libvirt notices within 5 s that an agent does not answer at all.
	agentTimeout = 70 * time.Second

	// flushPerGiB is added for each GiB of memory, because a freeze first writes out the guest's dirty pages.
	flushPerGiB = 5 * time.Second

	// thawEvery is how often it is looked whether somebody forgot to thaw a guest, and thawAgain how soon one is asked again that does not answer.
	thawEvery = 3 * time.Second
	thawAgain = 30 * time.Second
)

// freezeTimeout is how long a guest with this much memory may take to freeze its file systems.
func freezeTimeout(memoryBytes int64) time.Duration {
	return agentTimeout + time.Duration(memoryBytes/gib)*flushPerGiB
}

// freeze makes the guest's agent freeze its file systems, and gives what thaws them. With an error they are not frozen, or will not be for long. A frozen guest
// writes nothing, and may seem dead: should this program end before it is thawed, a file says that it has to be.
func (d *Driver) freeze(ctx context.Context, id cluster.InstanceID, f deviceChange) (thaw func() error, err error) {
	if !f.live.agent() {
		return nil, fmt.Errorf("the guest has no agent: %w", virt.ErrUnsupported)
	}
	memory, err := d.memorySize(ctx, f.dom)
	if err != nil {
		return nil, err
	}
	// The limit is ours: an agent that hangs must not hold up the capture.
	limited, cancel := context.WithTimeout(ctx, freezeTimeout(memory))
	defer cancel()
	done, err := d.freezes.take(limited, id)
	if err != nil {
		return nil, err
	}
	if err := d.noteFrozen(id); err != nil {
		done()
		return nil, err
	}
	unquiesced := d.slowly(limited, "freeze file systems", func(l *rpc.Libvirt) error {
		_, err := l.DomainFsfreeze(f.dom, nil, 0)
		return err
	})
	if unquiesced == nil {
		return func() error {
			defer done()
			return d.thaw(context.WithoutCancel(ctx), id, f.dom)
		}, nil
	}
	lost := hasCode(unquiesced, rpc.ErrAgentUnresponsive) || hasCode(unquiesced, rpc.ErrAgentUnsynced) || hasCode(unquiesced, rpc.ErrAgentCommandTimeout)
	if fromLibvirt(unquiesced) && !lost { // it never froze
		err = d.forgetFrozen(id)
	} else { // nobody knows
		err = d.thaw(context.WithoutCancel(ctx), id, f.dom)
	}
	done()
	if err != nil { // thawForgotten sees to it
		d.log.Warn("guest file systems may still be frozen, will retry thawing them", "domain", f.dom.Name, "err", err)
	}
	return nil, unquiesced
}

// agent tells whether a guest agent listens.
func (v domainView) agent() bool {
	for _, c := range v.Channels {
		if c.Target.Name == agentChannel && c.Target.State == "connected" {
			return true
		}
	}
	return false
}

func (d *Driver) noteFrozen(id cluster.InstanceID) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	return durable.Replace(at.frozen(), nil)
}

func (d *Driver) thaw(ctx context.Context, id cluster.InstanceID, dom rpc.Domain) error {
	limited, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	err := d.slowly(limited, "thaw file systems", func(l *rpc.Libvirt) error {
		_, err := l.DomainFsthaw(dom, nil, 0)
		return err
	})
	if err != nil {
		return err
	}
	return d.forgetFrozen(id)
}

func (d *Driver) forgetFrozen(id cluster.InstanceID) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	return removeFile(at.frozen())
}

// thawForgotten thaws guests that stayed frozen because this program, libvirtd or the agent went away in between, until ctx ends.
func (d *Driver) thawForgotten(ctx context.Context) {
	tick := time.NewTicker(thawEvery)
	defer tick.Stop()
	next := map[cluster.InstanceID]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		found, err := filepath.Glob(filepath.Join(d.store.root, "*", frozenFile))
		if err != nil {
			continue
		}
		for _, path := range found {
			id := cluster.InstanceID(filepath.Base(filepath.Dir(path)))
			if time.Now().Before(next[id]) {
				continue
			}
			next[id] = time.Now().Add(thawAgain)
			if err := d.thawLeft(ctx, id, path); err != nil {
				d.log.Warn("failed to thaw guest file systems, will retry", "instance", id, "err", err)
			} else {
				delete(next, id)
			}
		}
	}
}

// thawLeft thaws a guest that nobody is just freezing.
func (d *Driver) thawLeft(ctx context.Context, id cluster.InstanceID, note string) error {
	soon, cancel := context.WithTimeout(ctx, thawEvery)
	defer cancel()
	done, err := d.freezes.take(soon, id)
	if err != nil {
		return nil // whoever has the turn thaws it
	}
	defer done()
	if _, err := os.Stat(note); err != nil {
		return nil // it just did
	}
	dom, err := d.find(ctx, id)
	if err != nil {
		return err
	}
	on, err := d.active(ctx, dom)
	if err != nil {
		return err
	}
	if !on {
		if err := d.needSaved(ctx, dom); !errors.Is(err, virt.ErrNotRunning) {
			return err // it comes back as it was saved
		}
		return removeFile(note)
	}
	return d.thaw(ctx, id, dom)
}
