package cluster

import "testing"

// templated returns a cluster with a template of a stopped server, whose volume v has the snapshot s.
func templated(t *testing.T) (*testCluster, func() *StoreSnapshot) {
	w := twins(t)
	w.has("v")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.do(&CreateTemplate{ID: "a", By: operator, Operation: "o", Image: Image{ID: "t", Name: "t", Visibility: Private},
		Snapshots: []NamedSnapshot{{ID: "s", Volume: "v"}}})
	w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	img, _ := w.s.View().Image("t")
	img = img.Clone()
	img.Status, img.Data = ImageActive, &ImageData{Root: Hash{1}}
	w.do(&PutImage{Image: *img})
	w.do(&AdvanceOperation{Node: first, ID: "a", Operation: "o", Step: StepCapturing, Done: true})
	return w, func() *StoreSnapshot {
		n, _ := w.s.View().Snapshot("s")
		return &StoreSnapshot{Node: first, ID: "s", Generation: n.Generation, Data: &ImageData{Root: Hash{2}, Nodes: []NodeID{"n2", "n3"}}}
	}
}

func fromSnapshot(id string) *CreateVolume {
	o := someVolume(id)
	o.Volume.SizeGiB, o.Volume.Source = 4, &VolumeSource{Snapshot: "s"}
	return o
}

// The volume of a template can be created after its host was removed. Its data goes with the template.
func TestStoreSnapshot_LetsATemplateOutliveItsHost(t *testing.T) {
	w, store := templated(t)
	w.do(store())
	w.removeFirst()
	w.do(fromSnapshot("new"))
	if v := w.volume("new"); v.Source.Root != (Hash{2}) || v.File.Node != "" {
		t.Errorf("the volume is made from %+v on %q", v.Source, v.File.Node)
	}
	w.do(&DeleteImage{ID: "t"})
	if img, ok := w.s.View().Image("s"); ok {
		t.Errorf("the data stays as %+v", img)
	}
}

// The file stays after a failure, and while a volume is being created from it.
func TestStoreSnapshot_KeepsAFileThatIsNeeded(t *testing.T) {
	w, store := templated(t)
	w.do(&StoreSnapshot{Node: first, ID: "s", Generation: store().Generation, Error: "no space"})
	if n, _ := w.s.View().Snapshot("s"); n.Status != SnapshotAvailable || n.Fault == "" || !w.s.View().MayStoreSnapshot(n) {
		t.Fatalf("after a failure it is %+v", n)
	}
	w.do(fromSnapshot("new"))
	w.refuse(store(), Stale, "being read")
	w.made("new")
	w.do(store())
	if n, _ := w.s.View().Snapshot("s"); n.Fault != "" || n.OnOneNode() {
		t.Errorf("in the end it is %+v", n)
	}
}

// The local volume of a shelved server with a replica gets a second copy, and so outlives its host.
func TestShelve_KeepsTwoCopiesOfLocalVolumes(t *testing.T) {
	w := twins(t)
	w.has("v")
	w.mirrored("n2")
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o", What: OpShelve, Image: Image{ID: "shelf", Name: "shelf", Visibility: Private}})
	w.says("a", PowerShutdown)
	img, _ := w.s.View().Image("shelf")
	img = img.Clone()
	img.Status, img.Data = ImageActive, &ImageData{Root: Hash{1}}
	w.do(&PutImage{Image: *img})
	w.do(&AdvanceOperation{Node: first, ID: "a", Operation: "o", Step: StepCapturing, Done: true})
	w.gone("a", first)
	w.do(&CopyVolume{ID: "v", Node: "n3"})
	v := w.volume("v")
	w.do(&ReportVolumes{Node: "n3", Volumes: []VolumeReport{{ID: "v", Generation: v.Generation, Copied: v.File.Copy.Next.Place, SizeGiB: v.SizeGiB}}})
	w.removeFirst()
	if v := w.status("v", VolumeInUse); v.File.Node != "n3" {
		t.Fatalf("the volume is %+v", v.File)
	}
	w.do(&UnshelveInstance{ID: "a"})
	w.do(&PlaceInstance{ID: "a", Generation: w.instance("a").Generation, Epoch: w.instance("a").Epoch, Node: "n3"})
	if w.says("a", PowerRunning); w.s.View().WantsCopy(w.volume("v")) {
		t.Error("the volume of the running server still asks for a copy of its own")
	}
}
