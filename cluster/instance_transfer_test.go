package cluster

import "testing"

// A server does not move while its disks do, nor with a volume in a pool that the project cannot use.
// Afterwards the new project has the records of the disk moves.
func TestTransferInstance_WithDiskMoves(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.addBlue()
	move := &TransferInstance{ID: "a", Project: "blue"}
	started := w.do(w.toPool("ssd", RootDiskID)).IDs[0]
	w.refuse(move, Conflict, "its disks are being moved")
	w.do(&CancelDiskMove{ID: started})
	w.clear(first)
	done := w.moveDisks(w.toPool("ssd", "v"))

	kind := existing(w.s.View().VolumeType(done.To.Type)).Clone()
	kind.Private, kind.Projects = true, []ProjectID{home}
	w.do(&PutVolumeType{Type: *kind})
	w.refuse(move, Conflict, "in the pool ssd, which the project cannot use")
	kind = existing(w.s.View().VolumeType(done.To.Type)).Clone()
	kind.Projects = []ProjectID{"blue"}
	w.do(&PutVolumeType{Type: *kind})

	w.do(move)
	for m := range w.s.View().DiskMoves() {
		if m.Project != "blue" {
			t.Errorf("the move of disk %s stays in project %s", m.Disk, m.Project)
		}
	}
}

// addBlue adds a project that can use the lan.
func (w *testCluster) addBlue() {
	w.do(&PutProject{Project: Project{ID: "blue", Name: "blue"}})
	n := existing(w.s.View().Network(lan)).Clone()
	n.Shared = true
	w.do(&PutNetwork{Network: *n})
}

func existing[T any](x T, ok bool) T {
	if !ok {
		panic("not found")
	}
	return x
}

// Until all nodes are upgraded, a move keeps the key as earlier releases do.
func TestTransferInstance_DropsTheKeyOnceAllNodesKnow(t *testing.T) {
	for version, want := range map[uint32]string{commandSet17 - 1: "ssh-ed25519 red", commandSet17: ""} {
		w := newTestCluster(t)
		n := existing(w.s.View().Node(first)).Clone()
		n.Commands = version
		w.do(&UpdateNode{Node: *n})
		w.addBlue()
		o := create("a", first)
		o.Spec.KeyName, o.Spec.PublicKey = "red", "ssh-ed25519 red"
		w.do(o)
		w.reports("a", power(PowerRunning))
		w.do(&TransferInstance{ID: "a", Project: "blue"})
		if got := w.instance("a").Spec.PublicKey; got != want {
			t.Errorf("with command set %d the key is %q", version, got)
		}
	}
}

// The lock of a server stops every command that changes the type or the contents of its volume.
func TestLock_StopsRetypeAndReimage(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.do(&UpdateInstance{ID: "a", Locked: new("admin")})
	for _, op := range []Op{&RetypeVolume{ID: "v", Type: "shared"}, &UpdateVolume{ID: "v", Type: "local"}, &ReimageVolume{ID: "v"}} {
		if CodeOf(w.s.View().CheckLocks(op, false)) != Conflict {
			t.Errorf("%s passes the lock", op.Kind())
		}
	}
	if err := w.s.View().CheckLocks(&UpdateVolume{ID: "v", Name: new("data")}, false); err != nil {
		t.Errorf("the lock stops a new name: %v", err)
	}
}

// The users whom the old project has made operators of a server do not follow it.
func TestTransferInstance_DropsItsOperators(t *testing.T) {
	w := newTestCluster(t)
	w.addBlue()
	w.do(create("a", first))
	w.reports("a", power(PowerRunning))
	w.do(&PutServerGrant{Grant: ServerGrant{Server: "a", User: root}})
	w.do(&TransferInstance{ID: "a", Project: "blue"})
	if left := collect(w.s.View().ServerGrants("a")); len(left) > 0 {
		t.Errorf("its operators are %v", left)
	}
}

// A running guest could read the former project's user data from its config drive, so it moves only once it is stopped.
func TestTransferInstance_LeavesNoUserDataInAConfigDrive(t *testing.T) {
	w := newTestCluster(t)
	w.addBlue()
	for name, noDrive := range map[string]bool{"a": false, "no-drive": true} {
		o := create(name, first)
		o.Spec.UserData, o.Spec.NoDrive = []byte("secret"), noDrive
		w.do(o)
		w.reports(name, power(PowerRunning))
	}
	w.do(&TransferInstance{ID: "no-drive", Project: "blue"})
	move := &TransferInstance{ID: "a", Project: "blue"}
	w.refuse(move, Conflict, "Stop it first")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.do(move)
}
