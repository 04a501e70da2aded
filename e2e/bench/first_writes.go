package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

const (
	maxWriteAmplification = 1.5

	firstWrites        = 1000
	firstWritesTimeout = 10 * time.Minute
	bootPartitionEnd   = 49 << 20 // bytes; the small guest's root file system follows
	writeAreaMiB       = 256      // it begins at 64 MiB
)

// firstWritesScript writes blocks of 4 KiB to scattered places, none twice, and then flushes them.
// Its arguments are the number of writes, the number of blocks in the area, and more options of dd.
const firstWritesScript = `#!/bin/sh
i=0
while [ $i -lt %d ]; do
	dd if=/dev/urandom of=/dev/vda bs=4096 count=1 seek=$((16384 + i * 40503 %% %d)) oflag=direct %s 2>/dev/null || exit 1
	i=$((i + 1))
done
dd if=/dev/null of=/dev/vda conv=notrunc,fsync 2>/dev/null
`

// measureFirstWrites lets new guests write over their base image, and divides the bytes that each
// QEMU process has written to files by those that its guest wrote.
func measureFirstWrites(ctx context.Context, b *bench) error {
	return b.withLabCluster(ctx, 1, nil, func(t *labCluster) error {
		image, err := t.uploadFullImage(ctx)
		if err != nil {
			return err
		}
		for _, row := range []struct {
			name, options string
			limit         float64
		}{
			{"first random writes over a base image", "conv=notrunc", maxWriteAmplification},
			{"first random writes over a base image, each synced", "conv=notrunc,fsync", 0},
		} {
			f := figure{Name: row.name, Unit: "times", Limit: row.limit}
			for range b.runs {
				ratio, err := t.amplification(ctx, image, fmt.Sprintf(firstWritesScript, firstWrites, writeAreaMiB<<8, row.options))
				if err != nil {
					return err
				}
				f.Values = append(f.Values, ratio)
			}
			b.add(f)
		}
		return nil
	})
}

// uploadFullImage uploads the small guest with random data in place of its root file system. The guest
// then writes nothing by itself.
func (t *labCluster) uploadFullImage(ctx context.Context) (string, error) {
	small, err := guest.BuildSmall(ctx, lab.CacheDir(), nil)
	if err != nil {
		return "", err
	}
	boot, err := os.ReadFile(small.DiskRaw)
	if err != nil {
		return "", err
	}
	content := make([]byte, (64+writeAreaMiB)<<20)
	copy(content, boot[:bootPartitionEnd])
	rand.Read(content[bootPartitionEnd:])
	var made struct{ ID string }
	if err := t.admin.post(ctx, "/image/v2/images", map[string]any{"name": "full", "disk_format": "raw", "container_format": "bare"}, &made); err != nil {
		return "", err
	}
	return made.ID, t.admin.put(ctx, "/image/v2/images/"+made.ID+"/file", content)
}

func (t *labCluster) amplification(ctx context.Context, image, script string) (float64, error) {
	var made struct{ Server struct{ ID string } }
	if err := t.admin.post(ctx, "/compute/v2.1/servers", map[string]any{"server": map[string]any{
		"name": "writer", "imageRef": image, "flavorRef": t.resources.flavor, "networks": []map[string]any{{"uuid": t.resources.network}},
		"user_data": base64.StdEncoding.EncodeToString([]byte(script)),
	}}, &made); err != nil {
		return 0, err
	}
	id, n := made.Server.ID, t.cloud.Nodes[0]
	if _, err := t.settled(ctx, id, "ACTIVE"); err != nil {
		return 0, err
	}
	if err := awaitUserData(ctx, n, id); err != nil {
		return 0, err
	}
	// write_bytes also counts asynchronous direct I/O, and the console's log.
	out, err := n.Host.Run(ctx, "sh", "-ec", `virsh domblkstat "$0" vda; cat "/proc/$(cat "/run/libvirt/qemu/instance-$0.pid")/io"`, id)
	if err != nil {
		return 0, err
	}
	m := regexp.MustCompile(`(?s)wr_bytes (\d+).*\nwrite_bytes: (\d+)`).FindStringSubmatch(out)
	if m == nil || m[1] != strconv.Itoa(firstWrites*4096) {
		return 0, fmt.Errorf("the guest did not write %d blocks: %s", firstWrites, out)
	}
	written, err := strconv.ParseFloat(m[2], 64)
	return written / (firstWrites * 4096), errors.Join(err, t.cut(ctx, n, id))
}

// awaitUserData waits until a guest is ready, which is after it has run its user data.
func awaitUserData(ctx context.Context, n *cloud.Node, id string) error {
	ctx, cancel := context.WithTimeout(ctx, firstWritesTimeout)
	defer cancel()
	for {
		if c, err := heard(n, id); err != nil || c.Ready {
			return err
		}
		if err := sleep(ctx, time.Second); err != nil {
			return fmt.Errorf("wait until guest %s has run its user data: %w", id, err)
		}
	}
}
