package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/health"
)

const (
	maxUnprotected = 5 // seconds

	protectionPoll = 50 * time.Millisecond

	// protectionSettles is how long a server must stay protected before an operation counts as settled.
	protectionSettles = 5 * time.Second
)

// measureProtectionGaps measures how long an HA server with a replica could not have failed over
// during each operation. Its guest makes five synced writes a second. Each operation runs once.
func measureProtectionGaps(ctx context.Context, b *bench) error {
	pools, err := os.MkdirTemp(b.dir, "kn-pools")
	if err != nil {
		return err
	}
	defer os.RemoveAll(pools)
	if err := os.Chmod(pools, 0o755); err != nil {
		return err
	}
	for _, gib := range b.gapGiB {
		lab := cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}, DiskMiB: (8 + 8*gib) << 10}
		err := b.withLabOptions(ctx, lab, func(t *labCluster) error {
			s, err := t.newHAServer(ctx, gib, pools)
			if err != nil {
				return err
			}
			for _, op := range b.gapOperations {
				if err := b.measureGap(ctx, s, op); err != nil {
					return fmt.Errorf("%s with %d GiB: %w", op.name, gib, err)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// chooseGaps reads the values of --gap-gib and --gap-operations.
func (o *options) chooseGaps(sizes, operations string) error {
	for size := range strings.SplitSeq(sizes, ",") {
		gib, err := strconv.Atoi(size)
		if err != nil || gib < 1 {
			return fmt.Errorf("--gap-gib takes whole numbers above 0, not %q", size)
		}
		o.gapGiB = append(o.gapGiB, gib)
	}
	for name := range strings.SplitSeq(operations, ",") {
		i := slices.Index(gapOperationNames(), name)
		if i < 0 {
			return fmt.Errorf("there is no operation %q: choose among %s", name, strings.Join(gapOperationNames(), ", "))
		}
		o.gapOperations = append(o.gapOperations, gapOperations()[i])
	}
	return nil
}

// measureGap adds the figure of one operation, and notes the reasons that the API gave.
func (b *bench) measureGap(ctx context.Context, s *haServer, op gapOperation) error {
	if op.prepare != nil {
		if err := op.prepare(s, ctx); err != nil {
			return fmt.Errorf("prepare: %w", err)
		}
	} else if err := s.detach(ctx); err != nil {
		return err
	}
	if err := s.trim(ctx); err != nil { // A host's disk is a sparse file, which would keep all that was ever written.
		return err
	}
	if _, err := s.sampleGaps(ctx, s.awaitWrites); err != nil {
		return fmt.Errorf("settle before the operation: %w", err)
	}
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	began := time.Now()
	gaps, err := s.sampleGaps(ctx, func(ctx context.Context) error {
		if err := op.do(s, ctx); err != nil {
			return err
		}
		return s.awaitWrites(ctx)
	})
	during := w.stop()
	b.note("%s with %d GiB: sampled for %.0f s", op.name, s.dataGiB, time.Since(began).Seconds())
	var total time.Duration
	for _, reason := range slices.Sorted(maps.Keys(gaps)) {
		total += gaps[reason]
		b.note("  %.1f s: %s", gaps[reason].Seconds(), reason)
	}
	if err == nil {
		b.add(figure{Name: fmt.Sprintf("without protection, %d GiB, %s", s.dataGiB, op.name), Unit: "s",
			Values: []float64{total.Seconds()}, Limit: maxUnprotected, During: during})
	}
	return err
}

// sampleGaps returns the time without protection for each reason, from the start of do until the
// server has stayed protected for protectionSettles after its end. It asks the node that has neither
// the server nor the replica, whose daemon keeps running. A failed request counts as no protection.
func (s *haServer) sampleGaps(ctx context.Context, do func(context.Context) error) (map[string]time.Duration, error) {
	if err := errors.Join(s.awaitStatus(ctx, s.shown.Status), s.awaitCurrent(ctx)); err != nil {
		return nil, err
	}
	observer := s.admin.at(s.third().URL())
	defer observer.close()
	ctx, cancel := context.WithTimeout(ctx, 3*replicaTimeout)
	defer cancel()
	gaps, done := map[string]time.Duration{}, make(chan error, 1)
	last, quietSince, running := time.Now(), time.Now(), true
	go func() { done <- do(ctx) }()
	for running || time.Since(quietSince) < protectionSettles {
		select {
		case err := <-done:
			if err != nil {
				return gaps, err
			}
			running, quietSince = false, time.Now()
		case <-time.After(protectionPoll):
		}
		if !running && ctx.Err() != nil {
			return gaps, fmt.Errorf("wait for protection: %w", ctx.Err())
		}
		var p clusterapi.Protection
		if err := observer.get(ctx, "/cluster/v1/instances/"+s.id+"/protection", &p); err != nil {
			p.Reason = "the API did not answer"
		}
		now := time.Now()
		if p.HA != string(health.Protected) {
			gaps[p.Reason] += now.Sub(last)
			quietSince = now
		}
		last = now
	}
	return gaps, nil
}
