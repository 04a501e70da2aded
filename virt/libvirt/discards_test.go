package libvirt

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// newFilledPair returns a current pair with 16 MiB of the pattern 1 at 8 MiB of both disks.
func newFilledPair(t *testing.T) *pair {
	p := newRecordedPair(t)
	p.current.Store(true)
	for _, which := range bothDisks {
		p.do(which, "write -P 1 8M 16M")
	}
	p.must("clear the marks", p.checkpoint())
	return p
}

func (p *pair) reclaim() (err error) {
	for more := true; more && err == nil; {
		more, err = p.driver.ReclaimSpace(p.ctx, p.copies(), bothDisks)
	}
	return err
}

// usedMiB returns the space of the four files.
func (p *pair) usedMiB() (used [4]int64) {
	for i, which := range bothDisks {
		for j, path := range []string{p.place().disk(4, which), p.there.place().disk(replicaEpoch, which)} {
			var file syscall.Stat_t
			p.must("look at a file", syscall.Stat(path, &file))
			used[2*i+j] = file.Blocks * 512 / mib
		}
	}
	return used
}

// expectAfterStop stops the guest, compares the copies, and runs reads of qemu-io on the replica.
func (p *pair) expectAfterStop(reads ...string) {
	p.Helper()
	p.must("stop it", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.sever()
	p.equal()
	for _, which := range bothDisks {
		args := []string{"qemu-io", "-r", "-f", formatOf(which), p.there.place().disk(replicaEpoch, which)}
		for _, read := range reads {
			args = append(args, "-c", "read -q "+read)
		}
		if out := run(p.T, args...); strings.Contains(out, "failed") {
			p.Errorf("disk %s: %s", which, out)
		}
	}
	run(p.T, "qemu-img", "check", p.place().disk(4, virt.DiskRoot))
}

// Discarded blocks are freed in both copies, also below a quorum and after a backup. Data beside a discard, and what
// was written after it, stays.
func TestQEMU_MirrorFreesDiscardedBlocks(t *testing.T) {
	t.Run("clusters", freesDiscardedBlocks)
	t.Run("subclusters", freesDiscardedBlocks)
}

func freesDiscardedBlocks(t *testing.T) {
	p := newFilledPair(t)
	p.setQuorums(true)
	before := p.usedMiB()
	backup := p.openBackup(backupOf(bothDisks...))
	for _, which := range bothDisks {
		p.do(which, fmt.Sprintf("discard %d %d", 8*mib+512, 2*mib+4096))
		p.do(which, fmt.Sprintf("discard %d %d", 10*mib+5120, 10*mib)) // One sector lies between them.
		p.do(which, "write -P 2 12M 4k")
	}
	p.must("clear the marks", p.checkpoint())
	p.must("reclaim", p.reclaim())
	p.expectPattern(backup.Disks[0], 9*mib, 1)
	p.must("close the backup", backup.Close())
	p.must("reclaim", p.reclaim())
	for i, used := range p.usedMiB() {
		if used > before[i]-11 {
			t.Errorf("file %d takes %d MiB, and took %d", i, used, before[i])
		}
	}
	p.must("close another backup", p.openBackup(backupOf(bothDisks...)).Close())
	p.expectAfterStop("-P 1 8M 64k", "-P 0 9M 1M", "-P 1 10M 64k", "-P 2 12M 4k", "-P 0 13M 7M", "-P 1 20M 4M")
}

// The guest writes to discarded blocks while they are being freed, and loses nothing.
func TestQEMU_MirrorKeepsWritesWhileBlocksAreFreed(t *testing.T) {
	p := newFilledPair(t)
	var reads []string
	for round := range 8 {
		for _, which := range bothDisks {
			p.do(which, "write -P 1 8M 16M")
		}
		p.must("clear the marks", p.checkpoint())
		for _, which := range bothDisks {
			p.do(which, "discard 8M 16M")
		}
		p.must("find the discards", p.checkpoint())
		done := make(chan error, 1)
		go func() { done <- p.reclaim() }()
		reads = nil
		for at := 8 * mib; len(done) == 0 && at < 24*mib; at += 64 << 10 {
			for _, which := range bothDisks {
				p.do(which, fmt.Sprintf("aio_write -P %d %d 4k", 2+round, at))
			}
			reads = append(reads, fmt.Sprintf("-P %d %d 4k", 2+round, at))
		}
		p.must("reclaim", <-done)
		p.must("finish the writes", p.checkpoint())
		for _, which := range bothDisks {
			args := []string{"qemu-io", "-r", "-U", "-f", formatOf(which), p.place().disk(4, which), "-c", "length"}
			for _, read := range reads {
				args = append(args, "-c", "read -q "+read)
			}
			run(t, args...)
		}
	}
	p.expectAfterStop(reads...)
}

// Nothing is freed while the replica is not current. If the replica fails in a step, every later call says so.
func TestQEMU_MirrorReportsAnInterruptedFreeing(t *testing.T) {
	p := newFilledPair(t)
	before := p.usedMiB()
	p.do(virt.DiskEphemeral, "discard 8M 16M")
	p.current.Store(false)
	if p.must("reclaim", p.reclaim()); p.usedMiB() != before {
		t.Fatalf("the files take %v MiB, and took %v", p.usedMiB(), before)
	}
	p.current.Store(true)
	p.mu.Lock()
	server := p.far[virt.DiskEphemeral].(*served).cmd.Process
	p.mu.Unlock()
	p.must("stop the replica's server", server.Signal(syscall.SIGSTOP))
	done := make(chan error, 1)
	go func() { done <- p.reclaim() }()
	p.eventually("the local blocks are free", func() bool { return p.usedMiB()[2] < before[2] })
	p.sever()
	p.is("reclaim", <-done, virt.ErrCopiesDiffer)
	p.is("reclaim again", p.reclaim(), virt.ErrCopiesDiffer)
	next := p.copies()
	next.Replica++
	_, err := p.driver.ReclaimSpace(p.ctx, next, bothDisks)
	p.must("reclaim with the next replica", err)
}
