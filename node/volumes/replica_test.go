package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/virt"
)

// enrol adds a node that is known by name only.
func (h *volumeHost) enrol(name, address string) cluster.NodeID {
	h.t.Helper()
	n := h.Node.Clone()
	n.ID, n.Name, n.Address = cluster.NodeID(rest.NewUUID()), name, address
	token := cluster.JoinToken{ID: cluster.TokenID("join-" + name), Hash: cluster.Hash{9}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}
	h.Must(&cluster.PutJoinToken{Token: token})
	h.Must(&cluster.EnrolNode{Token: token.ID, Secret: token.Hash, Node: *n})
	return n.ID
}

// vault is a volume that asks for two copies, with its file on one node and the copy on another, which are both known by name only or do not run. The server is on the first, and does not have
// the volume.
func (h *volumeHost) vault(home, second cluster.NodeID) (v cluster.VolumeID, server cluster.InstanceID) {
	h.t.Helper()
	server = h.asked(home)
	v = h.alone(home, server)
	h.Must(&cluster.CopyVolume{ID: v, Node: second})
	h.Must(&cluster.ReportVolumes{Node: second, Volumes: []cluster.VolumeReport{{ID: v, Copied: h.place(v).Copy.Next.Place, SizeGiB: 1}}})
	return v, server
}

// alone is a volume that asks for two copies and has one, on the node of a server that does not have it any more.
func (h *volumeHost) alone(home cluster.NodeID, server cluster.InstanceID) cluster.VolumeID {
	h.t.Helper()
	v := h.volume(nil)
	h.Must(&cluster.UpdateVolume{ID: v, Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	h.give(v, server)
	h.Must(&cluster.ReportVolumes{Node: home, Volumes: []cluster.VolumeReport{{ID: v, SizeGiB: 1}}})
	h.take(v, server)
	return v
}

func (h *volumeHost) give(v cluster.VolumeID, to cluster.InstanceID) {
	h.t.Helper()
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID()), Instance: to}})
}

// take takes a volume off a server, and says as its node that it is off.
func (h *volumeHost) take(v cluster.VolumeID, from cluster.InstanceID) {
	h.t.Helper()
	in, _ := h.Local().Instance(from)
	h.Must(&cluster.DetachVolume{Volume: v, Instance: from})
	h.Must(&cluster.ReportVolumes{Node: in.Node, Attachments: []cluster.AttachmentReport{{Volume: v, Instance: from, Epoch: in.Epoch, Detached: true}}})
}

func (h *volumeHost) place(v cluster.VolumeID) cluster.VolumeFile {
	vol, _ := h.Local().Volume(v)
	return vol.File
}

// The newest file of a volume is lost, and what is left is old. A server here that was getting the volume does not get that, though the file is here by now: the attachment ends, and says
// why.
func TestDisks_AnOldFileIsGivenToNobody(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	home := h.enrol("home", "127.0.0.2")
	v, writer := h.vault(home, h.enrol("second", "127.0.0.3"))
	reader := h.asked(h.Node.ID)
	h.give(v, writer)
	h.take(v, writer)
	h.give(v, reader)
	h.Must(&cluster.RemoveNode{ID: home, Force: true})
	h.Must(&cluster.UpdateInstance{ID: reader, Description: new(string)})
	h.Must(&cluster.ReportVolumes{Node: h.Node.ID, Volumes: []cluster.VolumeReport{{ID: v, Came: h.place(v).Next.Place}}})
	view := h.Local()
	in, _ := view.Instance(reader)
	if f := h.place(v); f.Node != h.Node.ID || f.SizeGiB == 0 {
		t.Fatalf("its file is %+v", f)
	}
	if disks, err := h.vols.Disks(view, in, h.Node.ID); err != nil || len(disks) > 0 {
		t.Errorf("the server is to have %+v, %v", disks, err)
	}
	if reports := attachments(view, in, virt.Domain{}, false); len(reports) != 1 || !strings.Contains(reports[0].Error, "Only a replica from") {
		t.Errorf("said of it is %+v", reports)
	}
}

// A node was making an image of a volume when it was taken for dead, and has only the volume's copy when its daemon comes back. What it had begun goes.
func TestVolumes_NothingHalfMadeStaysBesideACopy(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	v, _ := h.vault(h.enrol("home", "127.0.0.2"), h.Node.ID)
	vol, _ := h.Local().Volume(v)
	dir := filepath.Join(h.dir, "volumes", vol.FolderAt(vol.File.Copy.Place))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"disk", copyPrefix + "x-" + string(h.Node.ID), exportPrefix + "x-" + string(h.Node.ID)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h.run()
	h.until("the copy is alone", func(*cluster.View) bool {
		left, err := os.ReadDir(dir)
		return err == nil && len(left) == 1 && left[0].Name() == "disk"
	})
}
