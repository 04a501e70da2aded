package libvirt

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// The definition of an encrypted RBD disk names the monitors and two secrets, and has neither the key
// nor this node's URI. It keeps them if the destination names no source.
func TestRenderDisk_RBD(t *testing.T) {
	image := &virt.RBDImage{Monitors: "mon 2001:db8::1 [2001:db8::2]:3300", Pool: "p", Image: "i", User: "u", KeyID: "id", Key: "a2V5"}
	d := virt.Disk{ID: "v", Path: "rbd:p/i:id=u:conf=/private", Format: "raw", Secret: []byte("passphrase"), RBD: image}
	if err := checkDisk(d); err != nil {
		t.Fatal(err)
	}
	element := renderDisk(laidDisk{Disk: d, path: d.Path, format: d.Format, alias: diskAlias(d)}, platform{})
	if err := landDisk(&element, virt.Landing{Disks: map[virt.DiskID]string{"v": "rbd:p/i:id=u:conf=/other"}}, movedDisks{}); err != nil {
		t.Fatal(err)
	}
	text, err := xml.Marshal(&element)
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		`protocol="rbd" name="p/i"`: true, `name="mon">`: true, `name="2001:db8::1">`: true, `name="2001:db8::2" port="3300"`: true,
		`cache="none"`: true, image.Key: false, "conf=": false,
	} {
		if strings.Contains(string(text), part) != want {
			t.Errorf("%s is in %s: want %t", part, text, want)
		}
	}
	var view diskView
	if err := xml.Unmarshal(text, &view); err != nil || !view.remote() ||
		view.Source.Auth.Secret.UUID != cephSecretID(image) || view.Source.Encryption.Secret.UUID != secretID(d.ID) {
		t.Errorf("the definition is read as %+v, %v", view, err)
	}
}

func TestRBDSource_NamesTheNamespace(t *testing.T) {
	if name := rbdSource(&virt.RBDImage{Pool: "p", Namespace: "ns", Image: "i"}).Network.Name; name != "p/ns/i" {
		t.Errorf("the source is %s", name)
	}
}

// The pool's user and monitors have changed since the guest started.
func TestLandDisk_TakesTheDestinationsCephUserAndMonitors(t *testing.T) {
	d := virt.Disk{ID: "v", Path: "rbd:p/i", Format: "raw", Secret: []byte("passphrase"),
		RBD: &virt.RBDImage{Monitors: "old-a old-b", Pool: "p", Image: "i", User: "old", KeyID: "id", Key: "a2V5"}}
	element := renderDisk(laidDisk{Disk: d, path: d.Path, format: d.Format, alias: diskAlias(d)}, platform{})
	d.RBD = &virt.RBDImage{Monitors: "new:3300", Pool: "p", Image: "i", User: "new", KeyID: "id", Key: "bmV3"}
	sources, err := rbdSources([]virt.Disk{d, {ID: "file", Path: "/file"}})
	if err != nil || len(sources) != 1 || strings.Contains(sources["v"], d.RBD.Key) {
		t.Fatalf("the sources are %v, %v", sources, err)
	}
	if err := landDisk(&element, virt.Landing{Disks: map[virt.DiskID]string{"v": d.Path}, Sources: sources}, movedDisks{}); err != nil {
		t.Fatal(err)
	}
	got, _ := xml.Marshal(&element)
	wanted := renderDisk(laidDisk{Disk: d, path: d.Path, format: d.Format, alias: diskAlias(d)}, platform{})
	if want, _ := xml.Marshal(&wanted); string(got) != string(want) || strings.Contains(string(got), "old") {
		t.Errorf("the disk is\n%s\nwant\n%s", got, want)
	}
}
