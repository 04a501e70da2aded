package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const (
	replicaDataMiB   = 2048
	replicaMemoryMiB = 128
	replicaPoll      = 20 * time.Millisecond
	replicaTimeout   = 10 * time.Minute
)

// replicated is a running server with a replica, on a cluster of three hosts.
type replicated struct {
	*labCluster
	id            string
	home, replica *cloud.Node
	boot          string
}

// measureReplicaEvents measures what restarts, migrations and failures cost a replicated server: the
// data that crosses the network, and the time in which it could not fail over.
func measureReplicaEvents(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "replicated", replicaDataMiB)
		if err == nil {
			err = r.protect(ctx)
		}
		if err != nil {
			return err
		}
		for _, event := range []struct {
			name                   string
			do                     func(context.Context) error
			maxPercent, maxSeconds float64
		}{
			{"hard reboot", r.reboot, 1, 3},
			{"stop and start", r.stopAndStart, 1, 3},
			{"live migration onto the replica", r.swap, 1 + 100.0*replicaMemoryMiB/replicaDataMiB, 3},
			{"killed QEMU", r.killQEMU, 1, maxUnprotected},
		} {
			name := "replica of 2 GiB, " + event.name
			sent := figure{Name: name + ", sent", Unit: "% of the data", Limit: event.maxPercent}
			gap := figure{Name: name + ", no current replica", Unit: "s", Limit: event.maxSeconds}
			for range b.runs {
				bytes, without, err := r.observe(ctx, event.do)
				if err != nil {
					return fmt.Errorf("%s: %w", event.name, err)
				}
				sent.Values, gap.Values = append(sent.Values, 100*float64(bytes)/(replicaDataMiB<<20)), append(gap.Values, without.Seconds())
			}
			b.add(sent, gap)
		}
		if err := b.daemonRestarts(ctx, r); err != nil {
			return err
		}
		return b.hostReturns(ctx, r)
	})
}

// newFilled boots a server with that much data, and a new flavor of that name. It has no replica yet.
func (t *labCluster) newFilled(ctx context.Context, name string, dataMiB int) (*replicated, error) {
	flavor, err := t.flavor(ctx, name, map[string]any{"ram": replicaMemoryMiB, "vcpus": 1, "disk": max(4, 2+dataMiB>>10)})
	if err != nil {
		return nil, err
	}
	v, n, err := t.createServer(ctx, flavor)
	if err == nil {
		err = t.cut(ctx, n, v.ID)
	}
	for at := 1024; at < 1024+dataMiB && err == nil; at += 1024 {
		err = fill(ctx, n, v.ID, filling{"root", "qcow2", at, min(dataMiB, 1024)})
	}
	if err != nil {
		return nil, err
	}
	r := &replicated{labCluster: t, id: v.ID, home: n}
	if _, err := t.acted(ctx, v.ID, map[string]any{"os-start": nil}, "ACTIVE"); err != nil {
		return nil, err
	}
	return r, r.booted(ctx)
}

func (r *replicated) protect(ctx context.Context) error {
	body := map[string]any{"metadata": map[string]string{cluster.KeyReplicas: "2"}}
	if err := r.admin.post(ctx, "/compute/v2.1/servers/"+r.id+"/metadata", body, nil); err != nil {
		return err
	}
	return r.awaitCurrent(ctx)
}

// currentOn returns the node of the current replica, or "".
func (r *replicated) currentOn(ctx context.Context) (string, error) {
	var got struct{ Replica struct{ Node, State string } }
	if err := r.admin.get(ctx, "/cluster/v1/instances/"+r.id+"/replica", &got); err != nil || got.Replica.State != string(cluster.ReplicaCurrent) {
		return "", err
	}
	return got.Replica.Node, nil
}

func (r *replicated) awaitCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		name, err := r.currentOn(ctx)
		if err == nil && name != "" {
			r.replica, err = r.node(name)
			return err
		}
		if err := errors.Join(err, sleep(ctx, replicaPoll)); err != nil {
			return fmt.Errorf("wait for a current replica: %w", err)
		}
	}
}

// observe returns the bytes that all hosts receive from the start of do until the replica is current
// again, and how long it was not. The bytes include Raft, gossip and this function's own requests.
func (r *replicated) observe(ctx context.Context, do func(context.Context) error) (bytes int64, without time.Duration, err error) {
	before, err := r.cloud.Lab.ReceivedBytes()
	if err != nil {
		return 0, 0, err
	}
	watching, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for last := time.Now(); sleep(watching, 5*replicaPoll) == nil; last = time.Now() {
			if name, _ := r.currentOn(ctx); name == "" {
				without += time.Since(last)
			}
		}
	}()
	if err = do(ctx); err == nil {
		err = r.awaitCurrent(ctx)
	}
	stop()
	<-done
	after, countErr := r.cloud.Lab.ReceivedBytes()
	return after - before, without, errors.Join(err, countErr)
}

func (r *replicated) booted(ctx context.Context) (err error) {
	r.boot, err = awaitBoot(ctx, r.home, r.id, r.boot)
	return err
}

func (r *replicated) restart(ctx context.Context, action map[string]any) error {
	if _, err := r.acted(ctx, r.id, action, "ACTIVE"); err != nil {
		return err
	}
	return r.booted(ctx)
}

func (r *replicated) reboot(ctx context.Context) error {
	return r.restart(ctx, map[string]any{"reboot": map[string]any{"type": "HARD"}})
}

func (r *replicated) stopAndStart(ctx context.Context) error {
	if _, err := r.acted(ctx, r.id, map[string]any{"os-stop": nil}, "SHUTOFF"); err != nil {
		return err
	}
	return r.restart(ctx, map[string]any{"os-start": nil})
}

func (r *replicated) swap(ctx context.Context) error {
	if _, err := r.acted(ctx, r.id, map[string]any{"os-migrateLive": map[string]any{"host": nil, "block_migration": "auto"}}, "ACTIVE"); err != nil {
		return err
	}
	now, err := r.settled(ctx, r.id, "ACTIVE")
	if r.home = r.replica; err == nil && now.Host != r.home.Name() {
		err = fmt.Errorf("the server is on %s, and its replica was on %s", now.Host, r.home.Name())
	}
	return err
}

func (r *replicated) killQEMU(ctx context.Context) error {
	all, err := r.home.Host.QEMUs()
	if err != nil || len(all) != 1 {
		return errors.Join(err, fmt.Errorf("the host has %d guests", len(all)))
	}
	if err := syscall.Kill(all[0].PID, syscall.SIGKILL); err != nil {
		return err
	}
	if _, err := r.settled(ctx, r.id, "SHUTOFF"); err != nil {
		return err
	}
	return r.restart(ctx, map[string]any{"os-start": nil})
}

// daemonRestarts measures the longest gap in the guest's counter, which it prints after each synced
// write, while a daemon is stopped and started as in an upgrade.
func (b *bench) daemonRestarts(ctx context.Context, r *replicated) error {
	for _, role := range []string{"primary", "replica"} {
		f := figure{Name: "replica, write stall while the " + role + "'s daemon restarts", Unit: "s", Limit: 1}
		for range b.runs {
			n := map[string]*cloud.Node{"primary": r.home, "replica": r.replica}[role]
			listening, stop := context.WithCancel(ctx)
			var stall time.Duration
			heard := make(chan error, 1)
			go func() {
				var err error
				stall, err = silence(listening, r.home, r.id)
				heard <- err
			}()
			err := errors.Join(sleep(ctx, time.Second), n.Daemon.Stop(time.Minute), n.StartDaemon(), n.WaitReady(ctx), sleep(ctx, 10*time.Second))
			stop()
			if err := errors.Join(err, <-heard, r.awaitCurrent(ctx)); err != nil {
				return err
			}
			f.Values = append(f.Values, stall.Seconds())
		}
		b.add(f)
	}
	return nil
}
