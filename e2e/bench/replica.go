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
		if err := errors.Join(err, sleep(ctx, 5*replicaPoll)); err != nil {
			return fmt.Errorf("wait for a current replica: %w", err)
		}
	}
}

// observe returns how long the replica was not current, from the start of do until it is current again.
func (r *replicated) observe(ctx context.Context, do func(context.Context) error) (without time.Duration, err error) {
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
	return without, err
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

// crash kills QEMU, and waits until the server is active with another one.
func (r *replicated) crash(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	all, err := r.home.Host.QEMUs()
	if err != nil || len(all) != 1 {
		return errors.Join(err, fmt.Errorf("the host has %d guests", len(all)))
	}
	old := all[0].PID
	for err = syscall.Kill(old, syscall.SIGKILL); err == nil && (len(all) == 0 || all[0].PID == old); {
		if err = sleep(ctx, replicaPoll); err == nil {
			all, err = r.home.Host.QEMUs()
		}
	}
	if err == nil {
		_, err = r.settled(ctx, r.id, "ACTIVE")
	}
	return err
}
