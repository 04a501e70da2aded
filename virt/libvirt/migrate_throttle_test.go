package libvirt

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A copy of 1,000 MiB sends 100 MiB a second, and the guest rewrites its disk as fast as it may.
func TestCopyPace_ThrottlesOnlyAGuestThatOutrunsTheCopy(t *testing.T) {
	for writes, want := range map[int64]int64{0: 0, 50 * mib: 0, 90 * mib: 50 * mib, 100 * mib: 50 * mib, 5000 * mib: 50 * mib} {
		var p copyPace
		j, left, now := copyJob{}, int64(1000*mib), time.Now()
		for second := 0; left > 0; second++ {
			j.Total = j.Done + left
			if p.observe(j, now.Add(time.Duration(second)*time.Second)); p.limit > 0 && second < 10 || second > 60 {
				t.Fatalf("with %d MiB/s, after %d s the limit is %d and %d bytes are left", writes/mib, second, p.limit, left)
			}
			dirtied := writes
			if p.limit > 0 {
				dirtied = min(writes, p.limit)
			}
			j.Done, left = j.Done+100*mib, min(left-100*mib+dirtied, 1000*mib)
		}
		if p.limit != want {
			t.Errorf("with %d MiB/s the limit is %d, want %d", writes/mib, p.limit, want)
		}
	}
}

// rewrite keeps writing to 24 MiB of the root disk, until stop is called or the guest is gone.
func (b *bench) rewrite() (stop func()) {
	devices, err := b.driver.blockDevices(b.ctx, b.dom())
	b.must("list devices", err)
	ctx, cancel := context.WithCancel(b.ctx)
	dom := b.dom()
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			line := fmt.Sprintf(`qemu-io -d %s "write -q -P 9 %dM 1M"`, devices[virt.DiskRoot].path, 100+i%24)
			_ = b.driver.qmp(b.ctx, dom, "human-monitor-command", qmpObject{"command-line": line}, nil) // It fails while the guest leaves.
			time.Sleep(50 * time.Millisecond)
		}
	})
	stop = func() { cancel(); wg.Wait() }
	b.Cleanup(stop)
	return stop
}

// rootLimits returns QEMU's limits on the operations of the root disk: in total, and for writes.
func (b *bench) rootLimits() [2]int {
	type device struct {
		Qdev     string
		Inserted struct {
			Total  int `json:"iops"`
			Writes int `json:"iops_wr"`
		}
	}
	var all []device
	b.must("query-block", b.driver.qmp(b.ctx, b.dom(), "query-block", nil, &all))
	root := all[slices.IndexFunc(all, func(d device) bool { return strings.Contains(d.Qdev, "ua-disk-root") })].Inserted
	return [2]int{root.Total, root.Writes}
}

// A guest outruns the copy of its disk and is throttled. It gets its own limit back when the migration
// is aborted by the next daemon. Another migration is forced while it copies the disk, and ends.
func TestQEMU_GuestThatOutrunsItsMigrationIsThrottled(t *testing.T) {
	j := packedJourney(t, func(g *virt.Guest) { fill(t, g, "1M"); g.Tuning.Disk.TotalOps = 5000 })
	run(t, "qemu-io", "-f", "qcow2", "-c", "write -q -P 9 100M 24M", j.place().disk(4, virt.DiskRoot))
	j.start()
	stop := j.rewrite()
	slow := virt.MigrateOptions{CopyDisks: []virt.DiskID{virt.DiskRoot}, MiBPerSecond: 2}
	gone, cancel := context.WithCancel(j.ctx)
	ended := make(chan error, 1)
	go func() { ended <- j.driver.Migrate(gone, j.id, j.landing, slow, nil) }()
	j.eventually("it is throttled", func() bool { return j.rootLimits()[1] > 0 })
	cancel()
	<-ended
	j.must("abort", j.driver.AbortMigrate(j.ctx, j.id))
	if got := j.rootLimits(); got != [2]int{5000, 0} {
		t.Errorf("after the abort its limits are %v", got)
	}

	j.eventually("the other host is rid of it", func() bool { _, defined, err := j.there.driver.usedFiles(j.ctx, j.id); return err == nil && !defined })
	j.receive()
	slow.MiBPerSecond = 1
	go func() { ended <- j.driver.Migrate(j.ctx, j.id, j.landing, slow, nil) }()
	j.eventually("it migrates", func() bool { under, err := j.driver.migrating(j.ctx, j.dom()); return err == nil && under })
	stop() // The monitor would also write for a paused guest.
	j.must("force", j.driver.ForceMigrate(j.ctx, j.id))
	var jobs []copyJob
	for dom, lifted := j.dom(), false; !lifted; time.Sleep(20 * time.Millisecond) {
		j.must("see the copy without its bandwidth limit", j.driver.qmp(j.ctx, dom, "query-block-jobs", nil, &jobs))
		lifted = len(jobs) == 1 && jobs[0].Speed == 0
	}
	j.must("migrate", <-ended)
	j.arrived()
}

// Post-copy cannot begin before the disk has arrived, so a forced migration pauses a guest that outruns the link.
func TestQEMU_GuestThatOutrunsAForcedPostCopyIsPaused(t *testing.T) {
	j := packedJourney(t, func(g *virt.Guest) { fill(t, g, "1M") })
	run(t, "qemu-io", "-f", "qcow2", "-c", "write -q -P 9 100M 2M", j.place().disk(4, virt.DiskRoot))
	j.start()
	j.driver.followsAll = true
	disks := *j
	disks.landing.Memory = j.landing.NBD
	v := disks.throttle()
	copying, ended := make(chan struct{}), make(chan error, 1)
	began := sync.OnceFunc(func() { close(copying) })
	go func() {
		ended <- j.driver.Migrate(j.ctx, j.id, j.landing, withPostCopy, func(p cluster.MoveProgress) {
			if p.DiskProcessed > 0 {
				began()
			}
		})
	}()
	select {
	case <-copying:
	case err := <-ended:
		t.Fatalf("the migration has ended: %v", err)
	}
	stop := j.rewrite()
	j.must("force", j.driver.ForceMigrate(j.ctx, j.id))
	j.eventually("it is paused", func() bool { now, _ := j.driver.power(j.ctx, j.dom()); return now == virt.PowerPaused })
	stop()
	v.open()
	j.must("migrate", <-ended)
	j.arrived()
}
