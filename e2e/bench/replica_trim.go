package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	trimDataMiB       = 1024
	maxTrimmedPercent = 55
	trimQuiet         = 15 * time.Second // without a change of the files, after which no more is freed
)

// measureTrim has a guest with three copies discard every second piece of 4 MiB of its data.
func measureTrim(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "trimmed", trimDataMiB)
		if err != nil {
			return err
		}
		err = r.admin.post(ctx, "/compute/v2.1/servers/"+r.id+"/metadata", map[string]any{"metadata": map[string]string{cluster.KeyReplicas: "3"}}, nil)
		if err := errors.Join(err, r.awaitThird(ctx)); err != nil {
			return err
		}
		before, err := r.largestCopyMiB(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		_, err = r.run(ctx, fmt.Sprintf("discard-half /dev/vda 1024 %d", 1024+trimDataMiB))
		used, changed := before, time.Now()
		for err == nil && time.Since(changed) < trimQuiet {
			last := used
			if used, err = r.largestCopyMiB(ctx); used < last {
				changed = time.Now()
			}
			err = errors.Join(err, sleep(ctx, 250*time.Millisecond))
		}
		if err == nil {
			b.add(figure{Name: "half of 1 GiB trimmed, space of the largest of three copies", Unit: "%", Limit: maxTrimmedPercent, Values: []float64{100 * used / before}},
				figure{Name: "half of 1 GiB trimmed, until it is free", Unit: "s", Values: []float64{changed.Sub(began).Seconds()}})
		}
		return err
	})
}

func (r *replicated) awaitThird(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		var got clusterapi.Copies
		if err := r.admin.get(ctx, "/cluster/v1/instances/"+r.id+"/replica", &got); err != nil || got.Third != nil && got.Third.State == cluster.ReplicaCurrent {
			return err
		}
		if err := sleep(ctx, 5*replicaPoll); err != nil {
			return err
		}
	}
}

// largestCopyMiB returns the most space that the root disk takes on a host. Each host must have it.
func (r *replicated) largestCopyMiB(ctx context.Context) (largest float64, err error) {
	for _, n := range r.cloud.Nodes {
		out, err := n.Host.Run(ctx, "sh", "-ec", "stat -c %b "+filepath.Join(n.Host.DataDir(), "instances", r.id, "disks-*", "disk.root"))
		sectors, parseErr := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
		if err := errors.Join(err, parseErr); err != nil {
			return 0, err
		}
		largest = max(largest, sectors/2048)
	}
	return largest, nil
}
