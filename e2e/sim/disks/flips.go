package disks

import (
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// This file damages one of a server's copies by its role, and checks that a wrong third copy does not spread.

// copyRoles are in the order in which a write reaches the copies.
var copyRoles = []string{"primary", "replica", "third"}

// thirdFlip is a flipped byte that only the third copy of a disk has.
type thirdFlip struct {
	record         *record
	third, replica *host // at the time of the fault
}

// holder returns the host of a copy of the step's server, or nil.
func (s *step) holder(role string) *host {
	in, i := s.server(), slices.Index(copyRoles, role)
	if in == nil || i < 0 || i >= len(nodesOf(in)) {
		return nil
	}
	if h := s.w.hostOf(nodesOf(in)[i]); h != nil && !h.gone {
		return h
	}
	return nil
}

func flipCopy(s *step) bool {
	h := s.holder(s.args["role"])
	if h == nil {
		return false
	}
	d, replica := s.w.model.root(s.server()), s.holder("replica")
	var first *record
	s.w.model.update(func() {
		if d.flushed != nil && d.flushed.after[0] != nil && !d.flushed.after[0].flipped {
			first = d.flushed.after[0]
		}
	})
	if !s.w.flipByte(h, d.name) {
		return false
	}
	if s.args["role"] == "third" && first != nil && replica != nil && s.server().CurrentThird() != nil {
		s.w.model.update(func() { d.thirdFlip = &thirdFlip{first, h, replica} })
	}
	return true
}

// restartReplicaHost keeps the host of a replica off for so long that a third copy takes its place.
func restartReplicaHost(s *step) bool {
	h := s.holder("replica")
	if h == nil || !h.cutPower() {
		return false
	}
	s.w.sleep(20 * time.Second)
	return h.start()
}

// spreadFlip finds a former replica that was overwritten with the flipped byte of a third copy. Once the guest
// has run on that copy, or the former replica is gone, nobody can know that the byte is wrong.
func (w *world) spreadFlip() *violation {
	for _, in := range servers(w.view()) {
		d := w.model.root(in)
		var flip *thirdFlip
		w.model.update(func() { flip = d.thirdFlip })
		if flip == nil {
			continue
		}
		files := slices.DeleteFunc(w.model.scan([]string{flip.replica.dir}), func(f file) bool {
			return f.has[0] != flip.record || !f.belongsTo(d)
		})
		switch {
		case in.Node == flip.third.id || len(files) == 0 && in.ReplicaOn(flip.replica.id) == nil,
			in.Spec.Metadata[cluster.KeyReplicas] != "3": // The user has dropped the former replica, and its host may get a new copy.
			w.model.update(func() { d.thirdFlip = nil })
		case slices.ContainsFunc(files, func(f file) bool { return f.damaged[0] }):
			return &violation{checkReplica, fmt.Sprintf("the good copy of %s on %s was overwritten with its wrong third copy", d.name, flip.replica.name)}
		}
	}
	return nil
}

// savesFlip reports whether a backup has a flipped byte, although users had been told that the disk's copies differ.
func (w *world) savesFlip(b *cluster.Backup, name string, d *disk) bool {
	var told bool
	w.model.update(func() { told = d.disputed && b.Times.Created.Std().After(d.disputedAt) })
	if !told || b.IsCopy() {
		return false
	}
	saved, err := w.openBackup(b, name)
	if err != nil {
		return false
	}
	defer saved.Close()
	sector := make([]byte, recordBytes)
	_, err = saved.ReadAt(sector, slotOffset(0))
	serial, intact := decodeRecord(sector)
	return err == nil && serial != 0 && !intact
}

// afterFlip takes the steps in which a flipped byte can spread, be outvoted or be saved.
func (g *generator) afterFlip(server string) {
	for _, line := range []string{"fault restart-replica-host %s", "kilonova server scrub %s --wait", "kilonova server stop %s --wait"} {
		if g.random.IntN(3) > 0 {
			g.take(fmt.Sprintf(line, server))
		}
	}
	g.take(fmt.Sprintf("kilonova backup create --server %s --name %s", server, g.newName()))
}
