package libvirt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// deferring marks the writes of a client as deferred, and hides that from it. It needs one message in each piece.
type deferring struct{ net.Conn }

func (c deferring) Write(p []byte) (int, error) {
	if len(p) >= 28 && binary.BigEndian.Uint32(p) == 0x25609513 {
		p = bytes.Clone(p)
		p[8] |= 0xc0
	}
	return c.Conn.Write(p)
}

func (c deferring) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if magic := binary.BigEndian.Uint32(append(p[:n:n], 0, 0, 0, 0)); n >= 16 && (magic == 0x67446698 || magic == 0x668e33ef) {
		p[8] &^= 0xc0
	}
	return n, err
}

// qemu-nbd keeps a qcow2 file's new clusters to itself until it syncs. A kill loses a deferred write and no
// other, and the end of the connection loses neither.
func TestQEMU_ReplicaLosesOnlyDeferredWritesInAKill(t *testing.T) {
	p := newStoppedPair(t, 1)
	for i, c := range []struct{ deferred, killed, kept bool }{{false, true, true}, {true, false, true}, {true, true, false}} {
		conn, err := p.there.driver.ServeReplica(p.ctx, p.id, paired[0])
		p.must("open the replica", err)
		through := conn
		if c.deferred {
			through = deferring{conn}
		}
		client, err := nbd.Connect(p.ctx, through, mirrorExport, "")
		p.must("connect", err)
		at := int64(100+i) * mib
		_, err = client.WriteAt(bytes.Repeat([]byte{7}, 4096), at)
		if p.must("write", err); c.killed {
			p.must("kill qemu-nbd", conn.(*served).cmd.Process.Kill())
		}
		conn.Close()
		out := run(t, "sh", "-c", `qemu-io -r -c "$0" "$1" || true`, fmt.Sprint("read -P 7 ", at, " 4k"), p.there.place().disk(replicaEpoch, virt.DiskRoot))
		if strings.Contains(out, "verification failed") == c.kept {
			t.Errorf("%+v: %s", c, out)
		}
	}
}

// writesDone returns how many writes of the guest have ended.
func (p *pair) writesDone() (n int) {
	var disks []struct {
		Stats struct {
			Writes int `json:"wr_operations"`
		}
	}
	p.must("read the counts", p.driver.qmp(p.ctx, p.dom(), "query-blockstats", nil, &disks))
	for _, d := range disks {
		n += d.Stats.Writes
	}
	return n
}

// The replica's connection ends with a write that it has not synced, and the replica loses that. The guest's next
// write, which it flushes, waits although there is a new connection. The repair then makes the copies equal.
func TestQEMU_MirrorHoldsFlushesBackAfterLostWrites(t *testing.T) {
	p := newAheadPair(t)
	p.expectSentAhead(true)
	p.must("defer syncs", p.driver.SyncAtFlush(p.id, map[virt.DiskID]bool{virt.DiskRoot: true}))
	end := p.overlapsOn()
	p.expectSentAhead(true)
	p.must("clear the marks", p.checkpoint())
	end()
	p.fill("1", "200M", "4k")

	stream := p.driver.records.Stream(p.id, virt.DiskRoot)
	stream.Offer(300*mib, make([]byte, 512)) // It is never sent, and so never synced.
	if p.sever(); !p.driver.LostWrites(p.id, virt.DiskRoot) || p.driver.LostWrites(p.id, virt.DiskEphemeral) {
		t.Fatal("the driver does not know which disk has lost writes")
	}
	run(t, "qemu-io", "-c", "write -P 7 200M 4k", p.there.place().disk(replicaEpoch, virt.DiskRoot))
	p.heal()
	p.write("2", "400M")
	p.eventually("the replica has the next write", func() bool {
		out := run(t, "sh", "-c", `qemu-io -r -U -c "read -P 2 400M 4k" "$0" || true`, p.there.place().disk(replicaEpoch, virt.DiskRoot))
		return strings.HasPrefix(out, "read 4096")
	})
	written := p.writesDone()
	p.refuse(true)
	p.must("let flushes pass", p.driver.ForgetLostWrites(p.id))
	p.eventually("the write ends only now", func() bool { return p.writesDone() > written })

	p.must("owe the marked regions", p.driver.OweRecent(p.ctx, p.copies(), bothDisks))
	replica, err := p.there.driver.ServeReplica(p.ctx, p.id, paired[0])
	p.must("open the replica", err)
	differences, err := p.there.driver.ServeDifferences(p.ctx, replica)
	p.must("compare the replica", err)
	p.must("repair", p.driver.SendOwed(p.ctx, p.copies(), virt.DiskRoot, replica, differences))
	replica.Close()
	p.refuse(false)
	p.eventually("it has caught up", p.caughtUp)
	p.must("stop", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.sever()
	p.equal()
}
