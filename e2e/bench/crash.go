package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// measureCrashRestart kills the QEMU of a replicated HA server, whose disks are checked before it starts.
func measureCrashRestart(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "replicated", 0)
		if err == nil {
			err = errors.Join(r.protect(ctx), r.enableHA(ctx))
		}
		if err != nil {
			return err
		}
		f := figure{Name: "an HA server's QEMU is killed, until a new one runs", Unit: "s", Limit: 5}
		for range b.runs {
			took, err := r.crash(ctx)
			if err != nil {
				return err
			}
			f.Values = append(f.Values, took.Seconds())
			// The reboot resets the count of crashes, so that the next one has no back-off.
			if err := errors.Join(r.booted(ctx), r.awaitCurrent(ctx), r.reboot(ctx), r.awaitCurrent(ctx)); err != nil {
				return err
			}
		}
		b.add(f)
		return nil
	})
}

// crash kills QEMU, and returns the time until the server is active with another one.
func (r *replicated) crash(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	all, err := r.home.Host.QEMUs()
	if err != nil || len(all) != 1 {
		return 0, errors.Join(err, fmt.Errorf("the host has %d guests", len(all)))
	}
	old, began := all[0].PID, time.Now()
	for err = syscall.Kill(old, syscall.SIGKILL); err == nil && (len(all) == 0 || all[0].PID == old); {
		if err = sleep(ctx, replicaPoll); err == nil {
			all, err = r.home.Host.QEMUs()
		}
	}
	if err == nil {
		_, err = r.settled(ctx, r.id, "ACTIVE")
	}
	return time.Since(began), err
}
