package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A mirror whose other side refuses a write goes on: QEMU marks in the mirror's own bitmap what the other side lacks, answers the guest, and has the job stand still.
// Told to go on, the job copies what is marked. That bitmap is in QEMU's memory, as the guest is, so neither is there without the other.

// refusing is a disk that refuses to be written, and can be flushed: a pause of the guest flushes all that there is, and would fail.
func refusing(image string) string {
	options := "driver=blkdebug"
	for i, what := range []string{"write", "write-zeroes", "discard"} {
		options += fmt.Sprintf(",inject-error.%d.event=none,inject-error.%d.iotype=%s,inject-error.%d.immediately=on", i, i, what, i)
	}
	for _, of := range strings.Split(image, ",") {
		options += ",image." + of
	}
	return options
}

// Refuse returns a connection that answers each write of a mirror with an error.
func (d *Driver) Refuse(ctx context.Context) (net.Conn, error) {
	return d.refuse(ctx, nothing(anySize))
}

func (d *Driver) refuse(ctx context.Context, image string) (net.Conn, error) {
	s, err := d.standIn(ctx, refusing(image))
	if err != nil {
		return nil, fmt.Errorf("reject mirror writes: %w", err)
	}
	s.refuses = true
	return s, nil
}

// CatchUp resumes the mirrors whose writes were refused, and reports whether the replica has caught
// up.
func (d *Driver) CatchUp(ctx context.Context, id cluster.InstanceID) (bool, error) {
	dom, err := d.needRunning(ctx, id)
	all := false
	if err == nil {
		all, err = d.catchUp(ctx, dom)
	}
	if err != nil {
		return false, fmt.Errorf("resynchronize the mirror of %s: %w", id, err)
	}
	return all, nil
}

// catchUp is the proof that nothing is missing. A refusal may still be unread in QEMU's socket, and what is being copied is marked no more. So when nothing
// is marked, QEMU is made to finish all requests that it has: then what was refused is marked again, and stays so because its job stands still, or all has arrived.
func (d *Driver) catchUp(ctx context.Context, dom rpc.Domain) (bool, error) {
	stood, err := d.goOn(ctx, dom)
	if err != nil || stood {
		return false, err
	}
	if lacks, err := d.marked(ctx, dom); err != nil || lacks {
		return false, err
	}
	if err := d.finishRequests(ctx, dom); err != nil {
		return false, err
	}
	lacks, err := d.marked(ctx, dom)
	return err == nil && !lacks, err
}

// goOn tells the mirrors to go on that stand still, and tells whether there were any, or some that have not copied all yet, or none at all.
func (d *Driver) goOn(ctx context.Context, dom rpc.Domain) (wait bool, err error) {
	jobs, err := d.mirrorJobs(ctx, dom)
	wait = len(jobs) == 0
	for _, j := range jobs {
		if j.stands() {
			err = errors.Join(err, d.qmp(ctx, dom, "block-job-resume", map[string]any{"device": j.ID}, nil))
		}
		wait = wait || j.Status != jobReady
	}
	return wait, err
}

// marked tells whether anything is marked in the bitmap of a mirror. Those have no name, and only refusals are recorded in them.
func (d *Driver) marked(ctx context.Context, dom rpc.Domain) (bool, error) {
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil {
		return false, err
	}
	for _, n := range nodes {
		if strings.HasPrefix(n.Name, backupNodePrefix) || strings.HasPrefix(n.Name, recordNodePrefix) { // Their filters have such bitmaps, too.
			continue
		}
		if strings.HasPrefix(n.Name, "#") { // So has that of a block copy, which libvirt leaves to QEMU to name.
			continue
		}
		for _, b := range n.Bitmaps {
			if b.Name == "" && !b.Recording && b.Count > 0 {
				return true, nil
			}
		}
	}
	return false, nil
}

// finishRequests returns when every request is finished that QEMU had. QEMU does that at the beginning of each transaction; this one does nothing else.
func (d *Driver) finishRequests(ctx context.Context, dom rpc.Domain) error {
	return d.qmp(ctx, dom, "transaction", map[string]any{"actions": []any{}}, nil)
}

var _ virt.Mirrors = (*Driver)(nil)
