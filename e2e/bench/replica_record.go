package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// dirtyPages leaves 1,000 writes of 4 KiB in the guest's cache, so many pages apart. An emulated guest
// takes longer to start dd than to write, so only their flush is timed.
func dirtyPages(apart int) string {
	return fmt.Sprintf("echo 50 >/proc/sys/vm/dirty_ratio; echo 40 >/proc/sys/vm/dirty_background_ratio; echo 0 >/proc/sys/vm/dirty_writeback_centisecs; "+
		"sleep 600 </dev/vda >/dev/null 2>&1 & for i in $(seq 0 999); do dd if=/dev/zero of=/dev/vda bs=4k count=1 seek=$((262144+i*%d)) conv=notrunc 2>/dev/null; done", apart)
}

// With the disk's cache set to write-through, QEMU flushes each write before it completes.
const (
	writeThrough = "echo write through >/sys/block/vda/cache_type && "
	writeBack    = "echo write back >/sys/block/vda/cache_type && "
)

// writeLoads overwrite parts of the root disk that are allocated already.
var writeLoads = []struct{ name, command string }{
	{"synced 4 KiB writes", writeThrough + "dd if=/dev/zero of=/dev/vda bs=4096 count=3000 seek=262144 oflag=direct conv=notrunc"},
	{"sequential writes", writeBack + "dd if=/dev/zero of=/dev/vda bs=1M count=400 seek=1024 oflag=direct conv=notrunc,fsync"},
}

// measureRecordCost overwrites allocated data with and without the record of recent writes, in turns.
func measureRecordCost(ctx context.Context, b *bench) error {
	const flush = "dd if=/dev/null of=/dev/vda conv=notrunc,fsync"
	loads := []struct{ name, prepare, command string }{
		{writeLoads[0].name, "true", writeLoads[0].command},
		{writeLoads[1].name, "true", writeLoads[1].command},
		{"4 KiB writes scattered over 2 GiB", dirtyPages(512), flush},
	}
	return b.withLabInMemory(ctx, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "writer", replicaDataMiB)
		if err == nil {
			err = r.protect(ctx)
		}
		ratios := make([][]float64, len(loads))
		for run := 0; run < 2*b.runs && err == nil; run++ {
			n, recorded := r.home, run%2 == 1
			n.Flags = []string{fmt.Sprint("--record-writes=", recorded)}
			err = errors.Join(n.Daemon.Stop(time.Minute), n.StartDaemon(), n.WaitReady(ctx), sleep(ctx, 5*time.Second))
			for i, load := range loads {
				_, prepareErr := r.run(ctx, load.prepare)
				took, runErr := r.run(ctx, load.command)
				if err = errors.Join(err, prepareErr, runErr); recorded {
					ratios[i][run/2] /= took.Seconds()
				} else {
					ratios[i] = append(ratios[i], took.Seconds())
				}
			}
		}
		for i := 0; i < len(loads) && err == nil; i++ {
			b.add(figure{Name: "replica, " + loads[i].name + ", rate with the record to without", Unit: "times", Values: ratios[i]})
		}
		return err
	})
}
