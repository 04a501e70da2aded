package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// measureOutage pulls every host's management cable for a minute, with the default leases.
func measureOutage(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "replicated", 0)
		if err == nil {
			err = errors.Join(r.protect(ctx), r.enableHA(ctx))
		}
		if err != nil {
			return err
		}
		each := func(do func(*lab.Host) error) (err error) {
			for _, n := range t.cloud.Nodes {
				err = errors.Join(err, do(n.Host))
			}
			return err
		}
		f := figure{Name: "all links return after 60 s, until the same QEMU runs again", Unit: "s", Limit: 5}
		for range b.runs {
			before, err := r.home.Host.QEMUs()
			err = errors.Join(err, sleep(ctx, 10*time.Second), r.awaitCurrent(ctx),
				each((*lab.Host).Unplug), sleep(ctx, time.Minute), each((*lab.Host).Plug))
			began := time.Now()
			if err := errors.Join(err, r.awaitResumed(ctx, before)); err != nil {
				return err
			}
			f.Values = append(f.Values, time.Since(began).Seconds())
		}
		b.add(f)
		return nil
	})
}

func (r *replicated) awaitResumed(ctx context.Context, before []lab.QEMU) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		now, err := r.home.Host.QEMUs()
		if err != nil || len(now) != 1 || len(before) != 1 || now[0].PID != before[0].PID {
			return errors.Join(err, fmt.Errorf("the guest was rebooted: its QEMUs were %+v and are %+v", before, now))
		}
		if !now[0].Frozen {
			return nil
		}
		if err := sleep(ctx, 5*replicaPoll); err != nil {
			return fmt.Errorf("wait for the guest to resume: %w", err)
		}
	}
}
