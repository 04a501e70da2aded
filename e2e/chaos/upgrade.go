package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// installFormer has the cluster created by the plan's former program, if it has one.
func (p plan) installFormer(_ context.Context, c *cloud.Cloud) error {
	for _, n := range c.Nodes {
		n.Binary = p.former
	}
	return nil
}

// formerPeer returns the first node that still runs the former program, or nil.
func (t *testCluster) formerPeer() *peer {
	for _, p := range t.peers {
		if p.Binary != "" {
			return p
		}
	}
	return nil
}

// upgradeAllBut upgrades all nodes but the last few. Once none is left, it turns the short lease on.
func (t *testCluster) upgradeAllBut(ctx context.Context, few int) error {
	for _, p := range t.peers[:len(t.peers)-few] {
		if p.Binary == "" {
			continue
		}
		t.said.say("upgrade %s", p.Name())
		err := p.leave()
		p.Binary = ""
		if err := errors.Join(err, p.raise(), p.WaitReady(ctx)); err != nil {
			return fmt.Errorf("upgrade %s: %w", p.Name(), err)
		}
	}
	if t.formerPeer() != nil {
		return nil
	}
	return t.await(ctx, "the short lease is accepted", func() error {
		return t.ask(ctx, cloud.Request{Method: http.MethodPut, Path: "/cluster/v1/settings",
			Body: map[string]any{"settings": map[string]string{"lease_freeze": leaseFreeze.String()}}}, nil, http.StatusOK)
	})
}

// runUntilUpgrade injects the first half of the faults, heals them, and upgrades the last node.
func (n *nemesis) runUntilUpgrade(ctx context.Context) {
	half, stop := context.WithTimeout(ctx, n.plan.duration/2)
	defer stop()
	n.run(half, ctx)
	w := &activeFault{faultKind: "upgrade", peers: []*peer{n.formerPeer()}, from: time.Now()}
	if err := n.upgradeAllBut(ctx, 0); err != nil {
		n.violation("%v", err)
	}
	w.to, n.done = time.Now(), append(n.done, w)
}
