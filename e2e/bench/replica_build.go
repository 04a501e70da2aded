package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	maxBuildSlowdown = 2 // of the p99 with a current replica
	timedWrites      = 6 * time.Second
)

// measureReplicaBuild times a guest's writes while its replica is built, while it is compared, and when it
// is current. They go to a part of the disk that is already copied, because QEMU does not mirror the others.
func measureReplicaBuild(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, sparseLab(), func(t *labCluster) error {
		r, err := t.newSparse(ctx, "building", replicaDataMiB)
		if err != nil {
			return err
		}
		var p99, speed [2][]float64
		var usual []float64
		for range b.runs {
			for i, begin := range []func(context.Context) error{r.replaceReplica, r.interruptBuild} {
				ms, mibps, err := r.timeBuild(ctx, begin)
				if p99[i], speed[i] = append(p99[i], ms), append(speed[i], mibps); err != nil {
					return err
				}
			}
			if err := r.awaitCurrent(ctx); err != nil {
				return err
			}
			ms, err := r.writeP99(ctx)
			if usual = append(usual, ms); err != nil {
				return err
			}
		}
		b.add(figure{Name: "replica current, p99 of a synced write", Unit: "ms", Values: usual})
		for i, name := range []string{"replica build", "replica comparison"} {
			ratio := figure{Name: name + ", p99 of a synced write", Unit: "times the usual", Limit: maxBuildSlowdown}
			for _, ms := range p99[i] {
				ratio.Values = append(ratio.Values, ms/median(usual))
			}
			b.add(ratio, figure{Name: name + ", speed beside those writes", Unit: "MiB/s", Values: speed[i]})
		}
		return nil
	})
}

// awaitReplica polls the server's replica, which is nil if there is none, until it is as wanted.
func (r *replicated) awaitReplica(ctx context.Context, wanted func(*clusterapi.Replica) bool) (*clusterapi.Replica, error) {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		var got clusterapi.Copies
		if err := r.admin.get(ctx, "/cluster/v1/instances/"+r.id+"/replica", &got); err != nil || wanted(got.Replica) {
			return got.Replica, err
		}
		if err := sleep(ctx, 5*replicaPoll); err != nil {
			return nil, err
		}
	}
}

// replaceReplica drops the replica with its files, and asks for a new one.
func (r *replicated) replaceReplica(ctx context.Context) error {
	ask := func(n string) error {
		return r.admin.post(ctx, "/compute/v2.1/servers/"+r.id+"/metadata", map[string]any{"metadata": map[string]string{cluster.KeyReplicas: n}}, nil)
	}
	if err := ask("1"); err != nil {
		return err
	}
	_, err := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c == nil })
	return errors.Join(err, sleep(ctx, 2*moveSettles), ask("2"))
}

// interruptBuild reboots the guest when a third is copied. The next build begins by comparing that part.
func (r *replicated) interruptBuild(ctx context.Context) error {
	c, err := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c == nil || c.Build == nil || c.Build.Percent >= 33 })
	if err != nil || c == nil || c.Build == nil {
		return errors.Join(err, errors.New("the build ended before it could be interrupted"))
	}
	return r.reboot(ctx)
}

// timeBuild times writes from the moment at which the build that begin causes has started to copy.
func (r *replicated) timeBuild(ctx context.Context, begin func(context.Context) error) (p99, mibps float64, err error) {
	if err = begin(ctx); err == nil {
		_, err = r.awaitReplica(ctx, func(c *clusterapi.Replica) bool {
			return c != nil && (c.State == cluster.ReplicaCurrent || c.Build != nil && c.Build.BytesLeft > 0)
		})
	}
	if err == nil {
		p99, err = r.writeP99(ctx)
	}
	if err != nil {
		return 0, 0, err
	}
	c, err := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c == nil || c.Build == nil || c.Build.BytesPerSecond > 0 })
	if err != nil || c == nil || c.Build == nil {
		return 0, 0, errors.Join(err, errors.New("the build ended before the writes"))
	}
	return p99, float64(c.Build.BytesPerSecond) / (1 << 20), nil
}

// writeP99 returns milliseconds.
func (r *replicated) writeP99(ctx context.Context) (float64, error) {
	answer, _, err := r.order(ctx, "time-writes "+timedWrites.String(), "TIMED ")
	if err != nil {
		return 0, err
	}
	var count, p50, p99 float64
	if _, err := fmt.Sscan(answer, &count, &p50, &p99); err != nil {
		return 0, fmt.Errorf("the guest answered %q: %w", answer, err)
	}
	return p99 / 1000, nil
}
