package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

const (
	// Without its leader, whose process was killed, a cluster of idle machines may acknowledge nothing for this long; on two busy processors,
	// or when the leader's whole machine falls silent, for three times that.
	maxKilledMS = 1000
	maxHardMS   = 3 * maxKilledMS

	silences = 3               // in one run
	quiet    = 2 * time.Second // between two of them
)

// measureFailover takes the leader away, again and again, and counts how long it takes until the next write is acknowledged by another node: a
// leader whose process is killed, and one that only falls silent, as when its machine loses power.
func measureFailover(ctx context.Context, b *bench) error {
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	beside, limit := "", float64(maxKilledMS)
	if b.loops > 0 {
		beside, limit = fmt.Sprintf(" beside %d busy loops", b.loops), maxHardMS
	}
	rest, err := keepBusy(b.loops)
	defer rest()
	if err != nil {
		return err
	}
	w, err := startWatch(b.dir, nil) // the nodes come and go, and count as others
	if err != nil {
		return err
	}
	var middle, slow, silent []float64
	for run := 0; run < b.runs && err == nil; run++ {
		var took []float64
		for i := 0; i < b.kills && err == nil; i++ {
			took, err = t.without(ctx, took, t.killed)
		}
		for i := 0; i < silences && err == nil; i++ {
			silent, err = t.without(ctx, silent, t.silenced)
		}
		middle, slow = append(middle, median(took)), append(slow, quantile(took, 0.99))
	}
	during := w.stop()
	if err != nil {
		return err
	}
	b.add(
		figure{Name: "next acknowledged write after the leader is killed, p50" + beside, Unit: "ms", Values: middle, Limit: limit, During: during},
		figure{Name: "next acknowledged write after the leader is killed, p99" + beside, Unit: "ms", Values: slow, Limit: limit, During: during},
		figure{Name: "next acknowledged write after the leader stops responding" + beside, Unit: "ms", Values: silent, Limit: maxHardMS, During: during},
	)
	return nil
}

// keepBusy runs endless loops, each a process of its own, until rest is called.
func keepBusy(loops int) (rest func(), err error) {
	var all []*exec.Cmd
	for range loops {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err = cmd.Start(); err != nil {
			break
		}
		all = append(all, cmd)
	}
	return func() {
		for _, cmd := range all {
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // by that
		}
	}, err
}

// without measures once how long a write waits when the leader is taken away, and gives all that was measured so far.
func (t *testCluster) without(ctx context.Context, before []float64, take func(leader *localcluster.Node) (giveBack func() error, err error)) ([]float64, error) {
	if err := sleep(ctx, quiet); err != nil {
		return before, err
	}
	leader, err := t.leader(ctx)
	if err != nil {
		return before, err
	}
	var other *localcluster.Node
	for _, p := range t.Nodes {
		if p != leader {
			other = p
		}
	}
	c := t.admin.at(other.URL())
	defer c.close()
	if err := c.write(ctx); err != nil { // makes the connection, too
		return before, err
	}
	began := time.Now()
	giveBack, err := take(leader)
	if err != nil {
		return before, err
	}
	err = poll(ctx, other, func() error { return c.write(ctx) })
	took := time.Since(began)
	if err := errors.Join(err, giveBack()); err != nil {
		return before, err
	}
	return append(before, millis(took)), t.waitComplete(ctx)
}

// write has the cluster commit something small.
func (c *nodeClient) write(ctx context.Context) error {
	name := fmt.Sprint("bench-", time.Now().UnixNano())
	return c.post(ctx, "/compute/v2.1/flavors", map[string]any{"flavor": map[string]any{"name": name, "ram": 128, "vcpus": 1, "disk": 1}}, nil)
}

func (t *testCluster) killed(leader *localcluster.Node) (giveBack func() error, err error) {
	if err := leader.Process().Kill(); err != nil {
		return nil, err
	}
	return func() error {
		_ = leader.Process().Wait() // It was killed.
		return restartNode(leader)
	}, nil
}

func (t *testCluster) silenced(leader *localcluster.Node) (giveBack func() error, err error) {
	return func() error { return leader.Process().Signal(syscall.SIGCONT) }, leader.Process().Signal(syscall.SIGSTOP)
}
