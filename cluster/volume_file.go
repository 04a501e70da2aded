package cluster

import (
	"cmp"
)

// This file is the one writer of VolumeFile. It alone says which file is the volume, and whether that
// file is lost. A test in internal/tidy enforces that.

// fileOrigin says where the data of a volume's next file comes from.
type fileOrigin struct {
	kind originKind
	data Timeline // of otherData; nil if the content is new
}

type originKind int

const (
	sameData  originKind = iota // it was copied from the file, and so has the file's faults
	goodCopy                    // it got the guest's writes by itself, so a loss of the file ends
	otherData                   // a backup, a snapshot, an older copy or an image: a new timeline begins
	noData                      // the file is gone, and nothing takes its place
)

var (
	fromSameData = fileOrigin{kind: sameData}
	fromGoodCopy = fileOrigin{kind: goodCopy}
	fromNothing  = fileOrigin{kind: noData}
)

func fromData(data Timeline) fileOrigin { return fileOrigin{otherData, data} }

// setFile makes the file at a location that of a volume. The caller releases the former one, and stores the volume.
func (s volumeState) setFile(v *Volume, at VolumePlace, sizeGiB int64, from fileOrigin) {
	v.File.Node, v.File.Place, v.File.SizeGiB = at.Node, at.Place, sizeGiB
	switch from.kind {
	case otherData:
		v.Timeline, v.File.Old = s.t.fork(v, from.data), 0
		v.endLoss()
	case goodCopy:
		v.endLoss()
	case noData:
		if v.File.Old = 0; s.t.allKnow(commandSet18) {
			v.File.LostAt = max(1, s.t.meta.Time)
		}
	}
}

func (v *Volume) endLoss() {
	if v.File.LostAt == 0 {
		return
	}
	if v.File.LostAt = 0; v.File.Old == 0 {
		v.Fault = ""
	}
	if v.Status == VolumeError {
		v.Status = v.flow()
	}
}

// replaceFile is setFile that also releases the former file and its second copies, none of which can
// become the volume's file again. With sizeGiB 0, the volume has no file afterwards.
func (s volumeState) replaceFile(v *Volume, at VolumePlace, sizeGiB int64, from fileOrigin) {
	s.outdateCopies(v)
	was := v.File.At()
	if v.Backend().NeedsOwner() && at.Node != "" {
		was.Node = at.Node // The former owner may be down.
	}
	if was.Node != "" || v.File.SizeGiB > 0 {
		s.orphanFile(v, was, v.Backend())
	}
	if !s.t.allKnow(commandSet18) {
		v.File.Old = 0
	}
	v.File.Progress, v.File.Remove, v.File.Next, v.File.Whole = 0, false, VolumePlace{}, false
	s.setFile(v, at, sizeGiB, from)
	v.Generation++
	v.Fault = ""
	v.Status = v.flow()
}

// eraseFile has a volume's file made again from its source, as a new edition.
func (s volumeState) eraseFile(v *Volume) {
	s.setFile(v, v.File.At(), 0, fromData(nil))
	v.File.Progress = 0
	v.File.Edition++
	if v.File.Given >= placesLost && s.t.allKnow(commandSet14) {
		// A restore or a quorum recovery may have rewound the edition. Place numbers never repeat.
		v.File.Edition = max(v.File.Edition, v.newPlace())
	}
}

// renameFile follows a lost change that has given a volume's file another name. The caller stores the volume.
func (s volumeState) renameFile(v *Volume, place, edition uint64) {
	s.setFile(v, VolumePlace{v.File.Node, place}, v.File.SizeGiB, fromSameData)
	v.File.Edition = edition
	v.Generation++
}

// dropFile puts a volume in error whose file is gone.
func (s volumeState) dropFile(v *Volume, edition uint64, why string) {
	v.File, v.Upload, v.Status, v.Fault = VolumeFile{Given: v.File.Given, Edition: edition, Unchecked: v.File.Unchecked}, nil, VolumeError, why
	s.setFile(v, VolumePlace{}, 0, fromNothing)
}

// unplaceFile takes a volume whose file has never been made off its node.
func (s volumeState) unplaceFile(v *Volume) {
	v.File = VolumeFile{Place: v.File.Given + 1, Given: v.File.Given + 1, LostAt: v.File.LostAt}
}

// asStoredAt returns a volume as it would be if a copy were its file. It is only for reading that copy.
func (v *Volume) asStoredAt(node NodeID, c ReplicaVolume) *Volume {
	there := v.Clone()
	there.File = VolumeFile{Node: node, Place: c.Place, SizeGiB: c.SizeGiB, Given: v.File.Given, Edition: v.File.Edition}
	return there
}

// AtEdition returns a volume as it would be with a file of another edition. It is only for finding that file.
func (v *Volume) AtEdition(edition uint64) *Volume {
	then := v.Clone()
	then.File.Edition = edition
	return then
}

const lostVolumeHint = " `kilonova volume recover` lists the copies that are left."

// Lost reports whether the volume's file is gone or lacks writes, and no copy has taken its place.
// View.Primary also knows the other ways in which a file can be wrong.
func (v *Volume) Lost() bool { return v.File.LostAt != 0 || v.hasFormerLossMark() }

// lostFault returns the fault of a lost volume, from a sentence without its full stop.
func lostFault(why string) string {
	return clip(why, maxText-len(lostVolumeHint)-1) + "." + lostVolumeHint
}

// markLost records that a volume's file may lack the writes since a time, or since now if that is 0.
// why is a sentence without its full stop. The caller stores the volume.
func (s volumeState) markLost(v *Volume, since Time, why string) {
	if v.Fault = lostFault(why); v.Status == VolumeAvailable {
		v.Status = VolumeError
	}
	if !s.t.allKnow(commandSet18) {
		return
	}
	at := max(1, min(cmp.Or(since, s.t.meta.Time), s.t.meta.Time))
	v.File.LostAt = min(cmp.Or(v.File.LostAt, at), at)
	s.leaveNextCopy(v) // What is being made of the file would pass for good.
	if v.Upload != nil {
		v.Upload = nil
		v.proceed()
	}
}

// markOutdated records that a volume continues from a copy that lacks the writes since a time.
func (v *Volume) markOutdated(since Time) { v.File.Old = since }

// acceptFile records an operator's confirmation that a volume continues with the file that it has. If that is
// lost or outdated, a new timeline begins. The caller stores the volume.
func (s volumeState) acceptFile(v *Volume) {
	if since := v.wrongSince(); since != 0 {
		var data Timeline
		if v.File.SizeGiB > 0 {
			data = s.t.dataAt(v, min(since, cmp.Or(v.File.LostAt, since)))
		}
		s.setFile(v, v.File.At(), v.File.SizeGiB, fromData(data))
	}
	v.Fault = ""
}

// noteFault records why something has failed, unless the volume is lost. That is then the cause, and
// says what helps.
func (v *Volume) noteFault(why string) {
	if !v.Lost() {
		v.Fault = why
	}
}
