package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/nbdstream"
	"github.com/kilonova/kilonova/virt/resync"
)

// A mirror never sends what a qcow2 image has not allocated. An old copy may have data there, which
// has to be reset before the mirror starts. A range that is allocated stays so, even if the guest
// discards it, so a map that is somewhat out of date only makes the reset larger.

const (
	maxUnmirrored = 1 << 17 // ranges that Unmirrored returns
	resetBytes    = 1 << 20 // of one write of a reset

	stallLimit = 10 * time.Minute // for a map or a reset without progress
)

// Unmirrored implements virt.Resyncer.
func (d *Driver) Unmirrored(ctx context.Context, id cluster.InstanceID, which virt.DiskID) ([]virt.Extent, error) {
	if formatOf(which) != string(disk.QCOW2) {
		return nil, nil
	}
	path, err := d.DiskFile(ctx, id, which)
	if err != nil {
		return nil, err
	}
	holes, err := d.mapRanges(ctx, path, false)
	if err != nil {
		return nil, fmt.Errorf("map disk %s of %s: %w", which, id, err)
	}
	for gap := int64(nbdstream.LeastCompared); len(holes) > maxUnmirrored; gap *= 2 {
		var merged []virt.Extent
		for _, e := range holes {
			merged = appendRange(merged, e, gap)
		}
		holes = merged
	}
	return holes, nil
}

// appendRange appends e to ascending ranges, and merges it with the last if that is at most gap away.
func appendRange(all []virt.Extent, e virt.Extent, gap int64) []virt.Extent {
	if n := len(all); n > 0 && e.Offset <= all[n-1].Offset+all[n-1].Length+gap {
		all[n-1].Length = e.Offset + e.Length - all[n-1].Offset
		return all
	}
	return append(all, e)
}

// mapRanges returns the ranges that a qcow2 image has allocated itself, or the others.
func (d *Driver) mapRanges(ctx context.Context, path string, allocated bool) (ranges []virt.Extent, err error) {
	err = d.readMap(ctx, path, func(out io.Reader) (err error) {
		ranges, err = parseMap(out, allocated)
		return err
	})
	return ranges, err
}

// readMap gives parse the output of qemu-img map for a qcow2 image.
func (d *Driver) readMap(ctx context.Context, path string, parse func(io.Reader) error, options ...string) error {
	j, err := d.jail(ctx)
	if err != nil {
		return err
	}
	cmd, err := j.command("qemu-img", slices.Concat([]string{"map", "--output=json", "-U", "-f", "qcow2"}, options, []string{"--", path})...)
	if err != nil {
		return err
	}
	var complaint headOf
	cmd.Stderr = &complaint
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	stall := time.AfterFunc(stallLimit, func() { _ = cmd.Process.Kill() })
	defer stall.Stop()
	if err = parse(io.TeeReader(out, progressTimer{stall})); err != nil {
		_, _ = io.Copy(io.Discard, out) // Its exit status says whether the image is at fault.
	}
	if err := errors.Join(err, cmd.Wait()); err != nil {
		if cmd.ProcessState.ExitCode() == 1 && !strings.Contains(complaint.text(), "Permission denied") {
			err = virt.ErrDamaged
		}
		return fmt.Errorf("qemu-img map: %w: %s", err, complaint.text())
	}
	return nil
}

// progressTimer restarts a timer of stallLimit at each write.
type progressTimer struct{ *time.Timer }

func (t progressTimer) Write(p []byte) (int, error) {
	t.Reset(stallLimit)
	return len(p), nil
}

// parseMap reads the output of qemu-img map, which may have millions of entries.
func parseMap(r io.Reader, allocated bool) (ranges []virt.Extent, err error) {
	in := json.NewDecoder(r)
	if _, err := in.Token(); err != nil {
		return nil, err
	}
	for next := int64(0); in.More(); {
		var e struct {
			Start, Length, Depth int64
			Present              *bool
		}
		if err := in.Decode(&e); err != nil {
			return nil, err
		}
		if e.Present == nil || e.Start != next || e.Length <= 0 {
			return nil, fmt.Errorf("the entry after offset %d is invalid", next)
		}
		if next += e.Length; (e.Depth == 0 && *e.Present) == allocated {
			ranges = appendRange(ranges, virt.Extent{Offset: e.Start, Length: e.Length}, 0)
		}
	}
	_, err = in.Token()
	return ranges, err
}

// resetRanges makes ranges of the image at path read as they do in the image empty.
func (d *Driver) resetRanges(ctx context.Context, path, empty string, ranges []virt.Extent) error {
	to, closeTo, err := d.openImage(ctx, path)
	if err != nil {
		return err
	}
	defer closeTo()
	allocated, err := d.mapRanges(ctx, path, true)
	if ranges = resync.Intersect(ranges, allocated); err != nil || len(ranges) == 0 {
		return err
	}
	from, closeFrom, err := d.openImage(ctx, empty)
	if err != nil {
		return err
	}
	defer closeFrom()
	data, err := from.Data(ctx)
	if err != nil {
		return err
	}
	stall := time.AfterFunc(stallLimit, func() { to.Close(); from.Close() })
	defer stall.Stop()
	for _, e := range ranges {
		stall.Reset(stallLimit)
		if err := to.WriteZeroes(e.Offset, e.Length); err != nil {
			return err
		}
	}
	buffer := make([]byte, resetBytes)
	for _, e := range resync.Intersect(ranges, data) {
		_, err := io.CopyBuffer(io.NewOffsetWriter(to, e.Offset), io.TeeReader(io.NewSectionReader(from, e.Offset, e.Length), progressTimer{stall}), buffer)
		if err != nil {
			return err
		}
	}
	return nil
}

// openImage opens a qcow2 image for writing, until done is called or ctx ends.
func (d *Driver) openImage(ctx context.Context, path string) (c *nbd.Client, done func(), err error) {
	s, err := d.serveFile(ctx, path, disk.QCOW2)
	if err != nil {
		return nil, nil, err
	}
	if c, err = nbd.Connect(ctx, s.Conn, mirrorExport, ""); err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	stop := context.AfterFunc(ctx, func() { s.Close() })
	return c, func() { stop(); c.Close(); s.Close() }, nil
}

// client opens another connection to the program.
func (s *served) client(ctx context.Context) (*nbd.Client, error) {
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	return nbd.Connect(ctx, conn, mirrorExport, "")
}

// dial makes another connection like the first.
func (s *served) dial(ctx context.Context) (net.Conn, error) {
	conn, err := s.dialCached(ctx)
	if err == nil && s.forces {
		conn = nbdstream.Durable(conn)
	}
	return conn, err
}

// dialCached connects to the program's socket, which has no name any more. Writes there are durable only after a flush.
func (s *served) dialCached(ctx context.Context) (net.Conn, error) {
	raw, err := s.socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	var conn net.Conn
	if closed := raw.Control(func(fd uintptr) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d", fd))
	}); closed != nil {
		return nil, os.ErrClosed
	}
	return conn, err
}
