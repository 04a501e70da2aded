package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/audit"
)

const (
	immutableFlag = 0x10            // FS_IMMUTABLE_FL of ioctl_iflags(2)
	recordBytes   = 4 << 20         // the start of a volume, where a guest has its records
	behindFor     = 2 * time.Second // how long a guest writes without its replica before its host fails
)

// fileDamages are the ways to damage a disk's file. Only the last leaves a raw file valid.
var fileDamages = []struct {
	name string
	do   func(path string) error
}{
	{"delete", os.Remove},
	{"truncate", func(path string) error { return os.Truncate(path, 512) }},
	{"zero the start of", func(path string) error {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
		if err != nil {
			return err
		}
		_, err = f.Write(make([]byte, recordBytes))
		return errors.Join(err, f.Close())
	}},
}

func (r *replicatedServer) anyDisk() audit.Twin { return r.disks[r.dice.IntN(len(r.disks))] }

func (r *replicatedServer) pathOf(at audit.Spot) (string, error) {
	if strings.HasPrefix(at.File, "volumes/") {
		at.File = filepath.Join(at.File, "disk")
	}
	return r.peerNamed(at.Host).file(at.File)
}

// hasTwoCopies reports whether both copies are still current and in their places.
func (r *replicatedServer) hasTwoCopies(ctx context.Context) bool {
	got, err := r.copiesOf(ctx, r.server.ID)
	return err == nil && got.has(audit.Primary, "current") && got.has(audit.Replica, "current") &&
		got.Copies[0].Node == r.home.Name() && got.Copies[1].Node == r.replica.Name()
}

// damagePrimary damages one of the server's own files. The server must continue from its replica.
func (r *replicatedServer) damagePrimary(ctx context.Context, _ *activeFault) error {
	if err := r.damageWhileOff(ctx, r.anyDisk().Disk, r.dice.IntN(len(fileDamages))); err != nil {
		return err
	}
	return r.awaitRecovery(ctx, false)
}

// damageReplica damages a file of the replica, which must be replaced without an operator.
func (r *replicatedServer) damageReplica(ctx context.Context, _ *activeFault) error {
	disk, ways := r.anyDisk(), len(fileDamages)
	if !disk.Overlay {
		ways-- // A node that has restarted does not notice a replica that was changed but is valid.
	}
	return r.damageWhileOff(ctx, disk.Copy, r.dice.IntN(ways))
}

func (r *replicatedServer) damageWhileOff(ctx context.Context, at audit.Spot, way int) error {
	path, err := r.pathOf(at)
	if err != nil {
		return err
	}
	marks, err := r.home.file(filepath.Join("disk-marks", r.server.ID))
	if err != nil {
		return err
	}
	if err := r.await(ctx, "the guest is off and its node has recorded its disks", func() error {
		if err := r.bringTo(ctx, "SHUTOFF"); err != nil || !r.hasTwoCopies(ctx) {
			return err
		}
		_, err := os.Stat(marks)
		return err
	}); err != nil {
		return err
	}
	if r.hearAll(); !r.hasTwoCopies(ctx) {
		return errNotNow
	}
	r.said.say("%s %s on %s", fileDamages[way].name, at.File, at.Host)
	return fileDamages[way].do(path)
}

// failWrites gives the running guest I/O errors until its node reports them. ext4 refuses writes to an
// immutable file even through descriptors that are already open.
func (r *replicatedServer) failWrites(ctx context.Context, _ *activeFault) error {
	at := r.anyDisk().Disk
	path, err := r.pathOf(at)
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return fmt.Errorf("read the flags of %s: %w", path, err)
	}
	if !r.hasTwoCopies(ctx) {
		return errNotNow
	}
	r.told.guests.ExpectWriteErrors(r.server.ID, true)
	defer r.told.guests.ExpectWriteErrors(r.server.ID, false)
	defer r.hearAll()
	r.said.say("fail the writes to %s on %s", at.File, at.Host)
	if err := unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|immutableFlag)); err != nil {
		return fmt.Errorf("make %s immutable: %w", path, err)
	}
	err = r.await(ctx, "the I/O error is reported", func() error {
		r.hearAll() // A failover deletes the console log.
		got, err := r.copiesOf(ctx, r.server.ID)
		if err == nil && got.has(audit.Primary, "current") && got.Copies[0].Node == r.home.Name() {
			err = fmt.Errorf("the copies are %+v", got)
		}
		return err
	})
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags))); err != nil {
		return err
	}
	return r.awaitRecovery(ctx, true)
}

// loseBothHosts cuts the power of the replica's host, and then that of the server's. The first one returns,
// and the server must continue from its copy, with every write from before the first cut.
func (r *replicatedServer) loseBothHosts(ctx context.Context, w *activeFault) (err error) {
	r.hearAll()
	disks := r.told.disksOf(r.server)
	if !r.hasTwoCopies(ctx) {
		return errNotNow
	}
	w.peers = []*peer{r.home, r.replica}
	defer func() {
		for _, p := range w.peers {
			if !p.Host.IsOn() {
				err = errors.Join(err, p.restore(ctx))
			}
		}
	}()
	if err := r.cutInTurn(ctx); err != nil {
		return err
	}
	copies, err := r.copiesOf(ctx, r.server.ID)
	if err != nil {
		return err
	}
	if copies.has(audit.Replica, "current") || len(copies.Copies) > 0 && copies.Copies[0].Node != r.home.Name() {
		return r.awaitRecovery(ctx, false) // It got a new replica in time, so it must lose nothing.
	}
	if _, err := copies.choose(false); err != nil {
		return err
	}
	if err := r.action(ctx, "evacuate", map[string]any{}); err == nil || !strings.Contains(err.Error(), "server recover") {
		return errors.Join(errors.New("an evacuation was not refused for the sake of the last copy"), err)
	}
	for _, d := range disks {
		if slices.ContainsFunc(r.disks, func(local audit.Twin) bool { return strings.HasPrefix(local.ID, d.name) }) {
			defer d.rollBack(noCeiling).Done()
		}
	}
	if err := r.awaitRecovery(ctx, false); err != nil {
		return err
	}
	if err := r.home.restore(ctx); err != nil {
		return err
	}
	defer r.hearAll()
	return r.awaitFormerDisks(ctx)
}

// cutInTurn leaves the server's host confirmed as dead, and the replica's host back with an outdated copy.
func (r *replicatedServer) cutInTurn(ctx context.Context) error {
	if err := r.replica.cut(); err != nil {
		return err
	}
	if err := r.await(ctx, "the replica is behind", func() error {
		got, err := r.copiesOf(ctx, r.server.ID)
		if got.has(audit.Replica, "current") && got.Copies[1].Node == r.replica.Name() {
			return errors.New("it is current")
		}
		return err
	}); err != nil {
		return err
	}
	pause(ctx, behindFor)
	if err := errors.Join(r.home.cut(), r.replica.restore(ctx)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, renewLimit)
	defer cancel()
	return r.giveUp(ctx, r.home)
}

// awaitFormerDisks checks that the disks with the newest writes are pinned and saved on their host.
func (r *replicatedServer) awaitFormerDisks(ctx context.Context) error {
	return r.await(ctx, "the former disks are saved", func() error {
		got, err := r.copiesOf(ctx, r.server.ID)
		i := slices.IndexFunc(got.Copies, func(c audit.DiskCopy) bool { return c.Pinned && c.Node == r.home.Name() })
		if i < 0 {
			return errors.Join(err, fmt.Errorf("the copies are %+v", got))
		}
		dir, err := r.home.file(filepath.Join("kept-copies", r.server.ID, got.Copies[i].ID))
		if err != nil {
			return err
		}
		files, err := os.ReadDir(dir)
		if err == nil && len(files) != len(r.disks) {
			err = fmt.Errorf("the files of %d disks are %v", len(r.disks), files)
		}
		return err
	})
}
