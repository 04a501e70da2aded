package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const minSequentialShare = 0.7

// measureReplicaCPU compares a guest that has a replica with one that has none, on the machine's own disk.
func measureReplicaCPU(ctx context.Context, b *bench) error {
	options := cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		var local, mirrored writer
		if _, err := t.newWriter(ctx, &local, 0); err != nil {
			return err
		}
		r, err := t.newWriter(ctx, &mirrored, 1)
		if err == nil {
			err = r.protect(ctx)
		}
		if err != nil {
			return err
		}
		for _, load := range []writeLoad{{"synced", 4, 1}, {"synced", 1024, 1}} {
			cpu := figure{Name: fmt.Sprintf("%s, CPU time of both daemons for a write", load), Unit: "µs"}
			share := figure{Name: fmt.Sprintf("%s, rate with a replica divided by that without", load), Unit: "times", AtLeast: true}
			if load.kib > 4 {
				share.Limit = minSequentialShare
			}
			for range max(b.runs, 3) {
				alone, err := local.rate(ctx, load)
				if err != nil {
					return err
				}
				before, _ := r.daemonsCPU()
				rate, err := mirrored.rate(ctx, load)
				if err != nil {
					return err
				}
				after, err := r.daemonsCPU()
				if err != nil {
					return err
				}
				cpu.Values = append(cpu.Values, 1000*millis(after-before)/(rate*rateSpan.Seconds()))
				share.Values = append(share.Values, rate/alone)
			}
			b.add(cpu, share)
		}
		return nil
	})
}

func (r *replicated) daemonsCPU() (time.Duration, error) {
	primary, err := cpuOf(r.home.Daemon.PID())
	if err != nil {
		return 0, err
	}
	replica, err := cpuOf(r.replica.Daemon.PID())
	return primary + replica, err
}
