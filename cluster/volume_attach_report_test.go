package cluster

import "testing"

// offered has a running instance "a" that is to get the volume "v", and gives what its node says when the guest does not take it.
func offered(t *testing.T) (*testCluster, *ReportVolumes) {
	w := newTestCluster(t)
	w.active("a")
	w.active("b")
	w.do(someVolume("v"))
	w.do(attach("v", "a"))
	w.made("v")
	r := w.s.View().ReportOn("v", w.instance("a"))
	r.Error = "no slot"
	return w, &ReportVolumes{Node: first, Attachments: []AttachmentReport{r}}
}

// ended is the outcome of the last action of an instance; "": it goes on.
func (w *testCluster) ended(id InstanceID) (result string) {
	for a := range w.s.View().Actions(id) {
		result = a.Events[len(a.Events)-1].Result
	}
	return result
}

// A node says that a guest did not take a volume. By the time that this is committed it may have tried again, and with success. Nobody else gets the volume until the node,
// which knows by then, says that the guest is without it.
func TestAttachment_ThatWasRefusedFreesTheVolumeWhenItsNodeKnows(t *testing.T) {
	w, refusal := offered(t)
	before := w.instance("a").Generation
	w.do(refusal)
	w.status("v", VolumeAttaching)
	w.refuse(attach("v", "b"), Invalid, "must be 'available'")
	if w.instance("a").Generation == before || w.ended("a") != "" {
		t.Errorf("its node is not asked to look again, or the action has ended: %q", w.ended("a"))
	}
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true }) // of the second attempt
	w.status("v", VolumeAttaching)
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	if v := w.status("v", VolumeAvailable); v.Fault != "no slot" || w.ended("a") != resultError {
		t.Errorf("the volume says %q, and the action %q", v.Fault, w.ended("a"))
	}
}

// The second attempt went well, and the guest does not let go of the volume again. It has what was asked for.
func TestAttachment_ThatWasRefusedStaysWithAGuestThatKeepsIt(t *testing.T) {
	w, refusal := offered(t)
	w.do(refusal)
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Error = "it is mounted" })
	if v := w.status("v", VolumeInUse); v.Fault != "" || w.ended("a") != resultSuccess {
		t.Errorf("the volume says %q, and the action %q", v.Fault, w.ended("a"))
	}
}

// That a guest has let go of a volume is committed twice, the second time when it has got the volume again, and is to let go of it once more.
func TestAttachment_IsNotEndedByWhatWasSaidOfAnEarlierOne(t *testing.T) {
	w, refusal := offered(t)
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	r := w.s.View().ReportOn("v", w.instance("a"))
	r.Detached = true
	late := &ReportVolumes{Node: first, Attachments: []AttachmentReport{r}}
	w.do(late)
	w.do(attach("v", "a"))
	w.do(refusal)
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.status("v", VolumeInUse)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.do(late)
	w.status("v", VolumeDetaching)
}

// No node is found for a server with two volumes, at once or later. They are its own until it is deleted, and nothing is under way. It gets no other.
func TestAttachment_ToAnInstanceThatFoundNoNodeIsSettled(t *testing.T) {
	for name, why := range map[string]*Explanation{"at once": {}, "later": nil} {
		t.Run(name, func(t *testing.T) {
			w := newTestCluster(t)
			w.do(someVolume("kept"))
			w.do(someVolume("other"))
			o := create("a", "")
			o.Items[0].Explanation = why
			o.Items[0].Volumes = []NewVolume{
				{Existing: "kept", Attachment: Attachment{ID: "a1"}},
				{New: &someVolume("new").Volume, Attachment: Attachment{ID: "a2", DeleteOnTermination: true}},
			}
			w.do(o)
			if why == nil {
				w.status("kept", VolumeAttaching)
				w.do(w.place("a", ""))
			}
			w.status("kept", VolumeInUse)
			w.status("new", VolumeInUse)
			w.refuse(attach("other", "a"), Conflict, "not ready")
			w.do(&DeleteInstance{ID: "a"})
			w.status("kept", VolumeAvailable)
			if _, there := w.s.View().Volume("new"); there {
				t.Error("the volume that was to go with the server is there")
			}
		})
	}
}

// The user takes a volume back that was refused, as far as he knows while it is being attached. From then on it is a detachment, and fails like one.
func TestAttachment_ThatWasRefusedIsDetachedLikeAny(t *testing.T) {
	w, refusal := offered(t)
	w.do(refusal)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.status("v", VolumeDetaching)
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Error = "it is mounted" })
	if v := w.status("v", VolumeInUse); v.Fault != "it is mounted" || w.ended("a") != resultError {
		t.Errorf("the volume says %q, and the action %q", v.Fault, w.ended("a"))
	}
}

// A refusal from before the upgrade is committed twice after it. The second does not say that the guest keeps the volume.
func TestAttachment_ThatWasRefusedTwiceIsNotAttached(t *testing.T) {
	w, refusal := offered(t)
	refusal.Attachments[0].Generation = 0
	w.do(refusal)
	w.do(refusal)
	w.status("v", VolumeAttaching)
}

// A server is offloaded while one volume comes, one was refused and one goes. Its node will say nothing more of them, and they do not wait for that.
func TestAttachment_IsSettledWhenItsInstanceIsOffloaded(t *testing.T) {
	w := newTestCluster(t)
	w.bootedFrom("a")
	for _, id := range []string{"comes", "refused", "goes"} {
		w.do(someVolume(id))
		w.do(attach(id, "a"))
		w.made(id)
	}
	w.guestSays("refused", "a", func(r *AttachmentReport) { r.Error = "no slot" })
	w.guestSays("goes", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "goes", Instance: "a"})
	w.do(&BeginCapture{ID: "a", Operation: "op", What: OpShelve})
	w.says("a", PowerShutdown)
	w.is("shelved", "a", "", VMOffloaded, TaskNone, "")
	w.status("comes", VolumeInUse)
	w.status("refused", VolumeAvailable)
	w.status("goes", VolumeAvailable)
	for a := range w.s.View().Actions("a") {
		if a.open() {
			t.Errorf("the action %s of volume %q goes on", a.Kind, a.Volume)
		}
	}
}
