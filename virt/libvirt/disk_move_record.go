package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/durable"
	"github.com/kilonova/kilonova/virt"
)

// moveRecord is what the next daemon needs to finish a disk move. It is stored before QEMU is changed.
type moveRecord struct {
	ID     string      `json:"id"`
	Disk   virt.DiskID `json:"disk"`
	Volume virt.DiskID `json:"volume"`
	Device string      `json:"device"` // libvirt's name of the disk, such as vda
	Target string      `json:"target"` // see plugPath
	Bytes  int64       `json:"bytes"`
	Block  bool        `json:"block,omitempty"` // the target is a block device

	Synchronous bool `json:"synchronous,omitempty"` // the guest's writes may wait for the target
	Switching   bool `json:"switching,omitempty"`   // the guest must not run until the move has ended
	Resume      bool `json:"resume,omitempty"`      // it was running before
}

var errDiskMoving = fmt.Errorf("one of the server's disks is moving to another pool: %w", virt.ErrUnavailable)

func (p place) moving() string { return filepath.Join(p.dir, "moving") }

// pivoted exists from a pivot until the next Build. libvirt rewrites the definition at the pivot, so
// after a crash or a power cut that may name another file than the cluster does.
func (p place) pivoted() string { return filepath.Join(p.dir, "pivoted") }

// moveOf returns the record of an instance's move, or the zero record.
func (s store) moveOf(id cluster.InstanceID) (r moveRecord, err error) {
	at, err := s.at(id)
	if err != nil {
		return r, nil // No move can have begun for this ID.
	}
	text, err := os.ReadFile(at.moving())
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("read %s: %w", at.moving(), err)
	}
	return r, nil
}

func (p place) saveMove(r moveRecord) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return durable.Replace(p.moving(), text)
}

// checkNotSwitching refuses to change a guest between PivotDisk and EndDiskMove.
func (s store) checkNotSwitching(id cluster.InstanceID) error {
	r, err := s.moveOf(id)
	if r.Switching {
		return errDiskMoving
	}
	return err
}

// checkNotMoving refuses another filter on a moving disk. Writes could bypass the move's mirror.
func (s store) checkNotMoving(id cluster.InstanceID, disk virt.DiskID) error {
	r, err := s.moveOf(id)
	if r.ID != "" && (r.Disk == disk || r.Volume == disk) {
		return errDiskMoving
	}
	return err
}

// requireBuild makes needsBuild true until the next Build.
func (s store) requireBuild(id cluster.InstanceID) error {
	at, err := s.at(id)
	if err != nil {
		return err
	}
	return durable.Replace(at.pivoted(), nil)
}

// needsBuild reports whether a domain must not boot from its present definition. See place.pivoted.
func (s store) needsBuild(id cluster.InstanceID) bool {
	at, err := s.at(id)
	if err != nil {
		return false
	}
	marked, _ := exists(at.pivoted())
	return marked
}

// DiskMoves implements virt.DiskMover.
func (d *Driver) DiskMoves(context.Context) (map[cluster.InstanceID]string, error) {
	entries, err := os.ReadDir(d.store.root)
	moves := map[cluster.InstanceID]string{}
	for _, e := range entries {
		id := cluster.InstanceID(e.Name())
		r, readErr := d.store.moveOf(id)
		if err = errors.Join(err, readErr); r.ID != "" {
			moves[id] = r.ID
		}
	}
	return moves, err
}
