package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const minFirstBuildRatio = 0.7

// measureFirstBuild builds the replica of an idle guest with scattered data, without a speed limit. It compares
// that with a local copy of the same disk.
func measureFirstBuild(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, sparseLab(), func(t *labCluster) error {
		r, err := t.newSparse(ctx, "idle", b.buildMiB)
		if err != nil {
			return err
		}
		_, err = r.run(ctx, "fsfreeze --freeze /disk") // This stops the guest's counter.
		err = errors.Join(err, t.admin.put(ctx, "/cluster/v1/settings", map[string]any{"settings": map[string]int{"replica_build_mibps": 0}}))
		disk := filepath.Join(r.home.Host.DataDir(), "instances", r.id, "disks-*", "disk.root")
		speed := figure{Name: "first build for an idle guest", Unit: "MiB/s"}
		ratio := figure{Name: speed.Name + ", against qemu-img and a sync", Unit: "times", Limit: minFirstBuildRatio, AtLeast: true}
		for run := 0; run < b.runs && err == nil; run++ {
			began := time.Now()
			_, copyErr := r.home.Host.Run(ctx, "sh", "-ec", `qemu-img convert -U -O qcow2 `+disk+` "$0"; sync "$0"; rm "$0"`,
				filepath.Join(r.home.Host.DataDir(), "copy"))
			copied := time.Since(began)
			err = errors.Join(copyErr, r.replaceReplica(ctx))
			_, placeErr := r.awaitReplica(ctx, func(c *clusterapi.Replica) bool { return c != nil })
			began = time.Now()
			err = errors.Join(err, placeErr, r.awaitCurrent(ctx))
			built := time.Since(began).Seconds()
			speed.Values, ratio.Values = append(speed.Values, float64(b.buildMiB)/built), append(ratio.Values, copied.Seconds()/built)
		}
		if err == nil {
			b.add(speed, ratio)
		}
		return err
	})
}
