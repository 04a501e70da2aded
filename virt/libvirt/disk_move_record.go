package libvirt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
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
	Block  bool        `json:"block,omitempty"`  // the target is a block device
	Merged string      `json:"merged,omitempty"` // the layer that is merged into the target; "": it is a copy

	Overlay overlayFile `json:"overlay,omitempty"` // that is merged into the target; without a Device, qemu-img does that

	Synchronous bool `json:"synchronous,omitempty"` // the guest's writes may wait for the target
	Switching   bool `json:"switching,omitempty"`   // the guest must not run until the move has ended
	Resume      bool `json:"resume,omitempty"`      // it was running before

	Mirrored bool `json:"mirrored,omitempty"` // the copy is below the disk's switch
	InSync   int  `json:"in_sync,omitempty"`  // see MirrorsInSync
	Pivoted  bool `json:"pivoted,omitempty"`  // the copy of a Mirrored disk has ended in its pivot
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
	if r.Overlay != "" { // The record ends with the disks of an abandoned restore.
		if there, err := exists(filepath.Dir(string(r.Overlay))); err == nil && !there {
			return moveRecord{}, nil
		}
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

// moveRecords is held while a record is created or removed, because merges run beside the cluster's moves.
var moveRecords sync.Mutex

// beginMove saves the record of a move, unless the instance has another.
func (s store) beginMove(id cluster.InstanceID, r moveRecord) error {
	moveRecords.Lock()
	defer moveRecords.Unlock()
	at, err := s.at(id)
	if err != nil {
		return err
	}
	if other, err := s.moveOf(id); err != nil || other.ID != "" && other.ID != r.ID {
		return cmp.Or(err, errDiskMoving)
	}
	return at.saveMove(r)
}

// endMove removes the record of a move, if the instance still has that one.
func (s store) endMove(id cluster.InstanceID, move string) error {
	moveRecords.Lock()
	defer moveRecords.Unlock()
	at, err := s.at(id)
	if err != nil {
		return err
	}
	if r, err := s.moveOf(id); err != nil || r.ID != move {
		return err
	}
	return removeFile(at.moving())
}

func (r moveRecord) jobKind() string {
	if r.Merged != "" {
		return "commit"
	}
	return "copy"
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
	return d.store.moves(false)
}

// moves returns the IDs of either the merges or the other moves.
func (s store) moves(merges bool) (map[cluster.InstanceID]string, error) {
	entries, err := os.ReadDir(s.root)
	moves := map[cluster.InstanceID]string{}
	for _, e := range entries {
		id := cluster.InstanceID(e.Name())
		r, readErr := s.moveOf(id)
		if err = errors.Join(err, readErr); r.ID != "" && r.Overlay == "" && merges == (r.Merged != "") {
			moves[id] = r.ID
		}
	}
	return moves, err
}
