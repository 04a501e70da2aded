package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	minFirstBuildRatio = 0.8
	maxCPUPerGiB       = 0.7 // seconds
)

// measureFirstBuild builds the replica of an idle guest with default settings.
// It compares that with qemu-img's copy of the same disk to a qemu-nbd on the replica's host.
func measureFirstBuild(ctx context.Context, b *bench) error {
	return b.withLabInMemory(ctx, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "idle", b.buildMiB)
		if err != nil {
			return err
		}
		_, err = r.run(ctx, "fsfreeze --freeze /disk") // This stops the guest's counter.
		err = errors.Join(err, r.protect(ctx))
		speed := figure{Name: "first build for an idle guest", Unit: "MiB/s"}
		ratio := figure{Name: speed.Name + ", against qemu-img to qemu-nbd", Unit: "times", Limit: minFirstBuildRatio, AtLeast: true}
		sent := figure{Name: speed.Name + ", CPU time of the sending daemon", Unit: "s/GiB", Limit: maxCPUPerGiB}
		received := figure{Name: speed.Name + ", CPU time of the receiving daemon", Unit: "s/GiB", Limit: maxCPUPerGiB}
		for run := 0; run < b.runs && err == nil; run++ {
			copied, copyErr := r.convertToReplicaHost(ctx)
			built, cpu, buildErr := r.timeFirstBuild(ctx)
			err = errors.Join(copyErr, buildErr, t.trim(ctx))
			gib := float64(b.buildMiB) / 1024
			speed.Values, ratio.Values = append(speed.Values, float64(b.buildMiB)/built.Seconds()), append(ratio.Values, copied.Seconds()/built.Seconds())
			sent.Values, received.Values = append(sent.Values, cpu[r.home].Seconds()/gib), append(received.Values, cpu[r.replica].Seconds()/gib)
		}
		if err == nil {
			b.add(speed, ratio, sent, received)
		}
		return err
	})
}

// convertToReplicaHost times qemu-img's copy of the root disk. The qemu-nbd ends with its client.
func (r *replicated) convertToReplicaHost(ctx context.Context) (time.Duration, error) {
	const serve = `qemu-img create -q -f qcow2 "$0" 1T; qemu-nbd --fork -f qcow2 -b "$1" -p 10810 "$0" >/dev/null 2>&1; rm "$0"`
	to := r.replica.Host
	if _, err := to.Run(ctx, "sh", "-ec", serve, filepath.Join(to.DataDir(), "copy"), to.Address()); err != nil {
		return 0, err
	}
	disk, began := filepath.Join(r.home.Host.DataDir(), "instances", r.id, "disks-*", "disk.root"), time.Now()
	_, err := r.home.Host.Run(ctx, "sh", "-ec", `qemu-img convert -U -n --target-is-zero -t writeback -O raw `+disk+` "nbd://$0:10810"`, to.Address())
	return time.Since(began), err
}

// timeFirstBuild replaces the replica. It returns the time from its placement until it is current, and each daemon's CPU time.
func (r *replicated) timeFirstBuild(ctx context.Context) (time.Duration, map[*cloud.Node]time.Duration, error) {
	err := r.replaceReplica(ctx)
	_, placeErr := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c != nil })
	began := time.Now()
	cpu, buildErr := r.cpuOfEach(func() error {
		_, err := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c != nil && c.State == cluster.ReplicaCurrent })
		return err
	})
	return time.Since(began), cpu, errors.Join(err, placeErr, buildErr, r.awaitCurrent(ctx))
}
