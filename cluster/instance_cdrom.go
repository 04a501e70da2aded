package cluster

import "slices"

// TaskChangingMedium is the task of an instance whose node is inserting or ejecting a CD-ROM.
const TaskChangingMedium TaskState = "changing_medium"

// MaxDrives is the number of CD-ROM drives that an instance can have for images. Its config drive and
// its volumes are not among them.
const MaxDrives = 2

// The disk ID of each drive, and the part of its medium in Instance.Images.
var (
	driveIDs   = [MaxDrives]string{ISODiskID, "iso2"}
	driveParts = [MaxDrives]BootPart{BootCDROM, "cdrom2"}
)

// Drive is a CD-ROM drive whose medium can be changed.
type Drive struct {
	ID     string    // as GuestDisk.ID
	Medium BootImage // zero if the drive is empty
}

// Drives returns the instance's CD-ROM drives. Users count them from 1.
func (i *Instance) Drives() []Drive {
	drives := make([]Drive, i.Spec.Boot.Layout.driveCount())
	for n := range drives {
		drives[n].ID = driveIDs[n]
		if at := slices.IndexFunc(i.Images, func(b BootImage) bool { return b.Part == driveParts[n] }); at >= 0 {
			drives[n].Medium = i.Images[at]
		}
	}
	return drives
}

func (l *DiskLayout) driveCount() int {
	switch {
	case l == nil:
		return 0
	case l.ISO:
		return min(max(l.Drives, 1), MaxDrives)
	}
	return min(max(l.Drives, 0), MaxDrives)
}

// driveBus returns the bus of the drives. An installed system has a driver for that of its config drive.
func (l *DiskLayout) driveBus() string {
	if l.ISO {
		return l.CDROMBus
	}
	return l.ConfigBus
}

// AddWindowsDrives gives a new layout for Windows a drive for the installer and one for drivers,
// because none can be added to the SATA bus while the guest runs.
func (v *View) AddWindowsDrives(l *DiskLayout, properties map[string]string) {
	if ParseWord(properties["os_type"]) == "windows" && l.driveBus() == BusSATA {
		l.Drives = MaxDrives
	}
}

// ChangeMedium inserts an ISO image into a drive of an instance, or ejects one. The instance gets the
// drive if it has none with that number. Its node then reports the generation as usual, or proposes
// DeclineMedium.
type ChangeMedium struct {
	ID    InstanceID `json:"id"`
	By    By         `json:"by"`
	Drive int        `json:"drive,omitempty"` // from 1; 0: the first empty one, or the only one to eject
	Image ImageID    `json:"image,omitempty"` // "": eject
}

// DeclineMedium undoes a ChangeMedium that failed. It is ignored unless that generation of the
// instance is changing a medium on the node.
type DeclineMedium struct {
	Node       NodeID     `json:"node"`
	ID         InstanceID `json:"id"`
	Generation uint64     `json:"generation"`
	Reason     string     `json:"reason"`
}

// Kind implements Op.
func (*ChangeMedium) Kind() Kind  { return 76 }
func (*DeclineMedium) Kind() Kind { return 77 }

// FormerMedia is what an instance had before a ChangeMedium that is in progress.
type FormerMedia struct {
	Images []BootImage `json:"images,omitempty"`
	Layout *DiskLayout `json:"layout"`
}

func mediumTransition(eject bool) *transition {
	t := transition{action: "insert-medium", words: "insertMedium", event: "compute_change_medium", task: TaskChangingMedium,
		from: []VMState{VMActive, VMStopped}, during: []TaskState{TaskNone}}
	if eject {
		t.action, t.words = "eject-medium", "ejectMedium"
	}
	return &t
}

func (s instanceState) changeMedium(o *ChangeMedium) ([]string, *Error) {
	t := mediumTransition(o.Image == "")
	old, err := s.permitted(o.ID, t)
	if err != nil {
		return nil, err
	}
	switch {
	case old.Op != nil || old.Mode.Restore != "":
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	case old.Spec.Boot.Layout == nil:
		return nil, Errorf(Conflict, "The server was created before release 0.2.0, and can have no CD-ROM drive. Create a new server from its snapshot.")
	}
	n, err := chooseDrive(old.Drives(), o)
	if err != nil {
		return nil, err
	}
	in := old.Clone()
	in.Images = slices.DeleteFunc(slices.Clone(in.Images), func(b BootImage) bool { return b.Part == driveParts[n] })
	if o.Image != "" {
		if err := s.insertMedium(in, n, o.Image); err != nil {
			return nil, err
		}
	}
	in.Mode.FormerMedia = &FormerMedia{Images: old.Images, Layout: old.Spec.Boot.Layout}
	in.Generation++
	in.Status.Task, in.Status.Note = TaskChangingMedium, ""
	s.began(in, t, o.By)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// chooseDrive returns the index of the drive that a command means. It may be that of the next new drive.
func chooseDrive(drives []Drive, o *ChangeMedium) (int, *Error) {
	var full []int
	for n, d := range drives {
		if d.Medium.Image != "" {
			full = append(full, n)
		}
	}
	switch n, eject := o.Drive-1, o.Image == ""; {
	case o.Drive < 0 || o.Drive > MaxDrives:
		return 0, Errorf(Invalid, "A server has at most %d CD-ROM drives, which are numbered from 1.", MaxDrives)
	case n >= 0 && eject && !slices.Contains(full, n):
		return 0, Errorf(Conflict, "CD-ROM drive %d has no medium.", o.Drive)
	case n >= 0:
		return n, nil
	case len(full) == MaxDrives:
		return 0, Errorf(Conflict, "Both CD-ROM drives have a medium. Name the drive.")
	case eject && len(full) == 0:
		return 0, Errorf(Conflict, "No CD-ROM drive has a medium.")
	case eject:
		return full[0], nil
	case slices.Contains(full, 0):
		return 1, nil
	}
	return 0, nil
}

func (s instanceState) insertMedium(in *Instance, n int, id ImageID) *Error {
	if err := s.checkImageIs(id); err != nil {
		return err
	}
	img, _ := s.t.images.Get(id)
	if img.Format.Disk != "iso" || s.t.containerOf(img) != "" {
		return Errorf(Invalid, "Image %s is not a CD-ROM: it needs the disk format iso and the container format bare.", id)
	}
	in.Images = append(in.Images, s.t.bootImageOf(driveParts[n], img))
	l := *in.Spec.Boot.Layout
	if n < l.driveCount() {
		return nil
	}
	if in.Status.VM != VMStopped && l.driveBus() != BusSCSI {
		return Errorf(Conflict, "The server has no CD-ROM drive %d, and none can be added to its %s bus while it runs. "+
			"Stop the server and insert the medium. The drive then stays.", n+1, l.driveBus())
	}
	l.Drives, in.Spec.Boot.Layout = n+1, &l
	disks := arrangeDisks(listDisks(in, s.t.attachedDisks(in)), false)
	if err := l.checkCapacity(disks); err != nil {
		return err
	}
	s.storeDiskNames(in, disks)
	return nil
}

func (s instanceState) declineMedium(o *DeclineMedium) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node != o.Node || old.Generation != o.Generation || old.Mode.FormerMedia == nil {
		return nil, nil
	}
	in := old.Clone()
	in.Images, in.Spec.Boot.Layout = old.Mode.FormerMedia.Images, old.Mode.FormerMedia.Layout
	in.Generation++
	in.Status.Task, in.Status.Note = TaskNone, ""
	why := clip("The CD-ROM was not changed: "+o.Reason, maxText)
	s.endActions(in, resultError, why)
	s.event().announceInstance(in, "server.medium_failed", true, why)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// forgetFormerMedia makes a change of medium final once anything has ended or replaced its task.
func (i *Instance) forgetFormerMedia() {
	if i.Status.Task != TaskChangingMedium {
		i.Mode.FormerMedia = nil
	}
}
