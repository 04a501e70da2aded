package harness

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
)

// MakeVolume makes a volume of 1 GiB with the extra fields in more, and waits until it is
// available.
func (s *Cluster) MakeVolume(name string, more Object) string {
	s.T.Helper()
	volume := Object{"name": name, "size": 1}
	for k, v := range more {
		volume[k] = v
	}
	if volume["volume_type"] == "local-encrypted" {
		s.AllowPlainVolumeKeys()
	}
	var made struct{ Volume struct{ ID string } }
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes", Body: Object{"volume": volume}}, &made, http.StatusAccepted))
	s.AwaitVolume(made.Volume.ID, "available")
	return made.Volume.ID
}

// AllowPlainVolumeKeys admits encrypted volumes on the lab's hosts, which are not encrypted.
func (s *Cluster) AllowPlainVolumeKeys() {
	s.T.Helper()
	s.Kilonova(s.Nodes[0], "cluster", "settings", "--plain-volume-keys", "allow")
}

// Attach gives the server a volume.
func (l *Guest) Attach(volume string) {
	l.T.Helper()
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers/" + l.ID + "/os-volume_attachments",
		Body: Object{"volumeAttachment": Object{"volumeId": volume}}}, nil, http.StatusOK))
}

// Detach takes a volume from the server.
func (l *Guest) Detach(volume string) {
	l.T.Helper()
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodDelete,
		Path: "/compute/v2.1/servers/" + l.ID + "/os-volume_attachments/" + volume}, nil, http.StatusAccepted))
}

// Device waits for a device of the guest, and returns its name there.
func (l *Guest) Device(what string, is func(guest.Device) bool) (name string) {
	l.T.Helper()
	l.Eventually("the guest has "+what, ActLimit, func() error {
		c, err := l.ReadConsole()
		for n, d := range c.Devices {
			if is(d) {
				name = n
				return nil
			}
		}
		return fmt.Errorf("it has %+v, %v", c.Devices, err)
	})
	return name
}

// NewVolume makes a volume with the openstack client and waits until it is available.
func (s *Cluster) NewVolume(args ...string) string {
	s.T.Helper()
	via := s.Nodes[0]
	id := AnyUUID.FindString(s.StockClient(via, append([]string{"volume", "create", "-f", "value", "-c", "id"}, args...)...))
	s.AwaitVolume(id, "available")
	return id
}

// AwaitVolume waits until a volume has the given status.
func (s *Cluster) AwaitVolume(id, want string) {
	s.T.Helper()
	s.Eventually("volume "+id+" becomes "+want, ActLimit, func() error {
		var got struct{ Volume struct{ Status string } }
		if err := s.Get(s.Ctx, s.Nodes[0], "/volume/v3/volumes/"+id, &got); err != nil {
			return err
		}
		if got.Volume.Status != want {
			return fmt.Errorf("it is %s", got.Volume.Status)
		}
		return nil
	})
}

// Disk is one entry of a server's block devices.
type Disk map[string]any

// AwaitBooted waits until a server is active and its guest counts.
func (s *Cluster) AwaitBooted(id string) *Guest {
	s.T.Helper()
	v := s.AwaitSettled(id)
	if v.Status != "ACTIVE" {
		s.T.Fatalf("server %s is %s: %s", v.Name, v.Status, v.Fault.Message)
	}
	return s.AwaitGuest(cmp.Or(s.Other(v.Host), s.Nodes[0]), v)
}

// Root is the disk that a server boots from.
func Root(source, uuid string, terminated bool) Disk {
	return Disk{"source_type": source, "destination_type": "volume", "uuid": uuid, "boot_index": 0, "delete_on_termination": terminated}
}

// Release deletes a server, and waits until it is gone.
func (l *Guest) Release() {
	l.T.Helper()
	l.Remove(l.Via, l.ID)
}
