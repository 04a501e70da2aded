package node

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// lastRelease starts three voters that report the command set of the last release.
func (l *lan) lastRelease() []*running {
	var all []*running
	for i := 1; i <= 3; i++ {
		cfg := l.config(i)
		cfg.commands = cluster.MinCommandVersion
		var err error
		if i == 1 {
			_, err = Init(cfg)
		} else {
			err = Join(l.t.Context(), cfg, all[0].cfg.Bind, l.token(all[0], nil))
		}
		if err != nil {
			l.t.Fatal(err)
		}
		all = append(all, l.run(cfg))
		l.until("the first node leads", func() bool { return all[0].ask(http.MethodGet, "", nil, nil) == nil })
	}
	l.until("three voters", func() bool { return all[1].votersUp(3) && all[2].votersUp(3) })
	return all
}

func (l *lan) restartWith(r *running, commands uint32) *running {
	if err := r.stop(); err != nil {
		l.t.Fatal(err)
	}
	cfg := r.cfg
	cfg.commands = commands
	return l.run(cfg)
}

// The nodes of a cluster are upgraded one after the other. The new command set is not used until the last one has been, and
// what was acknowledged meanwhile is there.
func TestUpgrade_TheNewCommandSetWaitsForTheLastNode(t *testing.T) {
	l := newLAN(t)
	all := l.lastRelease()
	w := l.writes(all[1])
	isOpen := func() bool { return all[1].replicatedState(t).AllKnow(cluster.CommandVersion) }
	for i := range all {
		if isOpen() {
			t.Fatalf("the new command set is in use after %d upgrades", i)
		}
		all[i] = l.restartWith(all[i], 0)
		l.until("the node is back", func() bool { return all[i].votersUp(3) })
	}
	l.until("the new command set is in use", isOpen)
	made := w.end()
	if len(made) == 0 {
		t.Fatal("nothing was acknowledged meanwhile, so this proves nothing")
	}
	for _, r := range all {
		var res struct{ Tokens []clusterapi.Token }
		if err := r.ask(http.MethodGet, "/tokens", nil, &res); err != nil {
			t.Fatal(err)
		}
		for _, id := range made {
			if !slices.ContainsFunc(res.Tokens, func(t clusterapi.Token) bool { return t.ID == id }) {
				t.Errorf("what was acknowledged is not at %s: %s", r.cfg.Name, id)
			}
		}
	}
}

// One node reports a command set below the floor. Nothing can be changed, and no other node starts beside it. Once it
// is stopped the others start, and once it is removed they work again.
func TestUpgrade_NodeBelowTheFloorIsUpgradedOrRemovedFirst(t *testing.T) {
	l := newLAN(t)
	all := l.lastRelease()
	old := l.restartWith(all[2], cluster.MinCommandVersion-1)
	write := func(r *running) error { return r.ask(http.MethodPost, "/tokens", map[string]any{}, nil) }
	refuses := func(r *running) func() bool {
		return func() bool {
			err := write(r)
			return err != nil && strings.Contains(err.Error(), "until the node n3 is upgraded")
		}
	}
	l.until("a change is refused", refuses(all[1]))
	// A start does not replay the last entry of the log, so another one has to follow the old record.
	old.cfg.Version = "0.5.0"
	old = l.restartWith(old, cluster.MinCommandVersion-1)
	l.until("the old node has reported again", func() bool {
		nodes, err := all[1].nodes()
		return err == nil && nodes["n3"].Version == "0.5.0"
	})

	if err := all[1].stop(); err != nil {
		t.Fatal(err)
	}
	cfg := all[1].cfg
	cfg.commands = 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := Run(ctx, cfg); err == nil || !strings.Contains(err.Error(), old.cfg.Bind+" runs") {
		t.Fatalf("a start beside the old node returned %v", err)
	}

	if err := old.stop(); err != nil {
		t.Fatal(err)
	}
	all[0] = l.restartWith(all[0], 0)
	all[1] = l.run(cfg)
	l.until("a change is still refused", refuses(all[1]))
	l.until("the old node is removed", func() bool { return all[1].ask(http.MethodDelete, "/nodes/n3?force=true", nil, nil) == nil })
	l.until("a change is accepted", func() bool { return write(all[1]) == nil })
}

// writes makes join tokens through a node, again and again, whether it answers or not.
type writes struct {
	stop chan struct{}
	once sync.Once
	done sync.WaitGroup
	made []cluster.TokenID // that were acknowledged
}

func (l *lan) writes(through *running) *writes {
	w := &writes{stop: make(chan struct{})}
	w.done.Go(func() {
		for {
			var made clusterapi.Token
			if through.ask(http.MethodPost, "/tokens", map[string]any{}, &made) == nil {
				w.made = append(w.made, made.ID)
			}
			select {
			case <-w.stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	l.t.Cleanup(func() { w.end() })
	return w
}

// end gives what was acknowledged.
func (w *writes) end() []cluster.TokenID {
	w.once.Do(func() { close(w.stop) })
	w.done.Wait()
	return w.made
}
