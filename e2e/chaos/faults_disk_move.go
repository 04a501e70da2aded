package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// moveSteps are the failpoints of a disk move at which the power is cut, in turn.
var moveSteps = []string{"pivoted", "committed", "switching", "copied", "ended", "created"}

// cutDuringMove moves a guest's root disk between the local and the shared pool, and cuts the power of
// its host at one step. The guest must return by itself, and its write log shows any lost write.
func cutDuringMove(ctx context.Context, n *nemesis, c choice) (*activeFault, error) {
	if len(n.agenda) > 0 || len(n.disagreed(ctx)) > 0 || n.formerPeer() != nil {
		return nil, nil
	}
	a, err := audit.Ask(ctx, n.get, n.project)
	if err != nil {
		return nil, nil
	}
	all := slices.DeleteFunc(a.Servers, func(s audit.Server) bool { // Without a replica, HA needs the shared pool.
		return s.Status != "ACTIVE" || s.Metadata[cluster.KeyHA] != "" && s.Metadata[cluster.KeyReplicas] == ""
	})
	if len(all) == 0 {
		return nil, nil
	}
	s := all[c.dice%uint64(len(all))]
	known := n.client.inventory.reserve(s.ID)
	if known == nil {
		return nil, nil
	}
	defer n.client.inventory.release(known)
	p, step := n.peerNamed(s.Host), moveSteps[n.counts[c.faultKind]%len(moveSteps)]
	m, err := n.moveUntil(ctx, p, s.ID, step)
	if err != nil || m.ID == "" {
		return nil, err
	}
	w := &activeFault{what: fmt.Sprintf("cut the power of %s at the step %q of moving %s to %s", p.Name(), step, s.ID, m.To), peers: []*peer{p}}
	if err := p.cut(); err != nil {
		return nil, err
	}
	pause(ctx, c.last)
	if w.heal, err = nothing, p.restore(ctx); err == nil {
		err = n.awaitMoved(ctx, s.ID, m, step == "committed" || step == "ended")
	}
	if err != nil {
		n.violation("%s: %v", w.what, err)
	}
	return w, nil
}

// moveUntil starts a move and holds it at a step. It returns the zero move if the server is busy.
func (n *nemesis) moveUntil(ctx context.Context, p *peer, server, step string) (m audit.DiskMove, err error) {
	reached := filepath.Join(n.dir, fmt.Sprint("move-", time.Now().UnixNano()))
	if err := p.setPoints(fmt.Sprintf("disk-move/%s@%s=wait:%s", step, server, reached)); err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, p.setPoints("")) }()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	var got audit.DiskMoves
	for _, pool := range []string{audit.SharedType, cluster.DefaultVolumeType} { // The disk's own pool is refused.
		body := map[string]any{"server": server, "pool": pool, "disks": []string{"vda"}, "allow_no_ha": true}
		refusal := n.ask(ctx, cloud.Request{Method: http.MethodPost, Path: audit.DiskMovesPath, Body: body}, &got, http.StatusAccepted)
		if refusal == nil {
			return got.Moves[0], n.await(ctx, "the move is at the step "+step, func() error {
				_, err := os.Stat(reached)
				return err
			})
		}
		n.said.say("move %s to %s: %v", server, pool, refusal)
	}
	return m, nil
}

// awaitMoved waits until a move has ended and its guest writes again.
func (n *nemesis) awaitMoved(ctx context.Context, server string, m audit.DiskMove, committed bool) error {
	n.hearAll()
	before := n.told.guests.Last(server)
	return n.await(ctx, "the move has ended and the guest writes", func() error {
		if err := n.get(ctx, audit.DiskMovesPath+"/"+m.ID, &m); err != nil {
			return err
		}
		if n.hearAll(); !m.Ended() || committed && m.Status != "done" || n.told.guests.Last(server) <= before {
			return fmt.Errorf("the move is %+v, and the guest is at record %d after %d", m, n.told.guests.Last(server), before)
		}
		n.said.say("the move is %s %s", m.Status, m.Fault)
		return nil
	})
}
