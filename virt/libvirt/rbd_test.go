package libvirt

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// The definition of an encrypted RBD disk names the monitors and two secrets, and has neither the key
// nor this node's URI. It goes to another host as it is.
func TestRenderDisk_RBD(t *testing.T) {
	image := &virt.RBDImage{Monitors: "mon 2001:db8::1 [2001:db8::2]:3300", Pool: "p", Image: "i", User: "u", KeyID: "id", Key: "a2V5"}
	d := virt.Disk{ID: "v", Path: "rbd:p/i:id=u:conf=/private", Format: "raw", Secret: []byte("passphrase"), RBD: image}
	if err := checkDisk(d); err != nil {
		t.Fatal(err)
	}
	element := renderDisk(laidDisk{Disk: d, path: d.Path, format: d.Format, alias: diskAlias(d)}, platform{})
	if err := landDisk(&element, virt.Landing{Disks: map[virt.DiskID]string{"v": "rbd:p/i:id=u:conf=/other"}}); err != nil {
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
