package node

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// restorer backs up and restores through one node's API.
type restorer struct {
	*customer
	target, key string // the directory and its recovery key
}

// send makes a request that must get the given status.
func (r *restorer) send(method, path, body string, out any, want int) {
	r.t.Helper()
	if status := r.call(r.at, method, path, "application/json", []byte(body), out); status != want {
		r.t.Fatalf("%s %s %s: %d instead of %d; the last refusal is %v", method, path, body, status, want, r.refusal.Load())
	}
}

func (l *lan) restorer(at *running) *restorer {
	r := &restorer{customer: l.customer(at), target: l.t.TempDir()}
	var made struct {
		Target struct {
			Key string `json:"recovery_key"`
		} `json:"backup_target"`
	}
	r.send("POST", "/cluster/v1/backup-targets", fmt.Sprintf(`{"backup_target":{"name":"t","dir":%q}}`, r.target), &made, 201)
	r.key = made.Target.Key
	return r
}

type backupState struct{ ID, Status, Fault string }

// settled waits until nothing is being done with a backup.
func (r *restorer) settled(id string) backupState {
	r.t.Helper()
	var got struct{ Backup backupState }
	r.lan.until("the backup is idle", func() bool {
		found := r.call(r.at, "GET", "/cluster/v1/backups/"+id, "", nil, &got) == 200
		return found && got.Backup.Status != "creating" && got.Backup.Status != "restoring"
	})
	return got.Backup
}

func (r *restorer) save(kind, id string) string {
	r.t.Helper()
	var made struct{ Backup backupState }
	r.send("POST", "/cluster/v1/backups", fmt.Sprintf(`{"backup":{%q:%q}}`, kind, id), &made, 202)
	if b := r.settled(made.Backup.ID); b.Status != "available" {
		r.t.Fatalf("the backup is %+v", b)
	}
	return made.Backup.ID
}

// restore returns the ID of the server or volume, and the fault that the restore ended with.
func (r *restorer) restore(api, backup, how string) (id, fault string) {
	r.t.Helper()
	var begun struct {
		Restore struct {
			Server string `json:"server_id"`
			Volume string `json:"volume_id"`
		}
	}
	r.send("POST", api+"/backups/"+backup+"/restore", `{"restore":{`+how+`}}`, &begun, 202)
	return begun.Restore.Server + begun.Restore.Volume, r.settled(backup).Fault
}

func (r *restorer) volume(fields string) string {
	r.t.Helper()
	var made struct{ Volume struct{ ID string } }
	r.send("POST", "/volume/v3/volumes", `{"volume":{`+fields+`}}`, &made, 202)
	return made.Volume.ID
}

// holds checks a volume's status, and that its only file begins with the data.
func (r *restorer) holds(volume, status string, data []byte) {
	r.t.Helper()
	var got struct{ Volume struct{ Status string } }
	r.lan.until("the volume is "+status+" and has one file", func() bool {
		r.send("GET", "/volume/v3/volumes/"+volume, "", &got, 200)
		return got.Volume.Status == status && len(strings.Fields(r.at.diskAt(volume))) == 1
	})
	if _, first := beginning(r.t, r.at.diskAt(volume), len(data)); !bytes.Equal(first, data) {
		r.t.Errorf("volume %s has other data", volume)
	}
}

// damage alters every chunk on the target.
func (r *restorer) damage() {
	r.t.Helper()
	err := filepath.WalkDir(r.target, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.Contains(path, "/chunks/") {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/2] ^= 1
		return os.WriteFile(path, data, 0o600)
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// A volume's backup is restored to a new volume, over another one, and from an imported record. When
// the backup is damaged, the restore says so and the volume keeps its data.
func TestRestoreVolume_ByteForByteOrNotAtAll(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data, other := l.restorer(l.first()), noise(3<<20), bytes.Repeat([]byte("other"), 1<<10)
	backup := r.save("volume", r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, data))))
	otherBackup := r.save("volume", r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, other))))

	made, _ := r.restore("/volume/v3", backup, "")
	r.holds(made, "available", data)
	larger := r.volume(`"size":2`)
	r.restore("/volume/v3", otherBackup, fmt.Sprintf(`"volume_id":%q`, larger))
	r.holds(larger, "available", other)
	r.restore("/volume/v3", backup, fmt.Sprintf(`"volume_id":%q`, larger))
	r.holds(larger, "available", data)
	if size, _ := beginning(t, r.at.diskAt(larger), 1); size != 2<<30 {
		t.Errorf("the larger volume has %d bytes", size)
	}

	r.damage()
	if _, fault := r.restore("/volume/v3", otherBackup, fmt.Sprintf(`"volume_id":%q`, larger)); !strings.Contains(fault, "damaged") ||
		strings.Contains(fault, r.target) {
		t.Errorf("the restore of a damaged backup ended with %q", fault)
	}
	r.holds(larger, "error_restoring", data)
}

// The data goes into an encrypted volume, from there into another backup, and back into a plain one.
func TestRestoreVolume_ThroughAnEncryptedOne(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(3<<20)
	backup := r.save("volume", r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, data))))
	encrypted, _ := r.restore("/cluster/v1", backup, `"volume_type":"local-encrypted"`)
	r.holds(encrypted, "available", []byte("LUKS"))
	plain, _ := r.restore("/cluster/v1", r.save("volume", encrypted), `"volume_type":"local"`)
	r.holds(plain, "available", data)
}

// serverWithVolume returns a running server whose volume begins with the data.
func (r *restorer) serverWithVolume(data []byte) (server, volume string) {
	r.t.Helper()
	server, volume = r.server(`"config_drive":true`), r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, data)))
	r.post("/servers/"+server+"/os-volume_attachments", fmt.Sprintf(`{"volumeAttachment":{"volumeId":%q}}`, volume), nil, 200)
	r.holds(volume, "in-use", data)
	return server, volume
}

func (r *restorer) volumeOf(server string) string {
	r.t.Helper()
	var got struct{ VolumeAttachments []struct{ VolumeID string } }
	if r.send("GET", "/compute/v2.1/servers/"+server+"/os-volume_attachments", "", &got, 200); len(got.VolumeAttachments) != 1 {
		r.t.Fatalf("server %s has the volumes %v", server, got.VolumeAttachments)
	}
	return got.VolumeAttachments[0].VolumeID
}

// A simulated server is restored in place and as a new one, whose flavor and image are gone. A
// damaged backup leaves the old server running, and has the whole target verified.
func TestRestoreServer_InPlaceAndAsNew(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(1<<20)
	server, volume := r.serverWithVolume(data)
	backup := r.save("server", server)
	if err := os.WriteFile(r.at.diskAt(volume), []byte("overwritten"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.send("DELETE", "/image/v2/images/"+r.image, "", nil, 204)
	r.send("DELETE", "/compute/v2.1/flavors/s", "", nil, 202)

	r.restore("/cluster/v1", backup, `"replace":true`)
	r.becomes(server, "ACTIVE")
	r.holds(volume, "in-use", data)
	made, _ := r.restore("/cluster/v1", backup, `"name":"copy"`)
	r.becomes(made, "ACTIVE")
	r.holds(r.volumeOf(made), "in-use", data)
	second := r.save("server", made)

	r.damage()
	if _, fault := r.restore("/cluster/v1", backup, `"replace":true`); !strings.Contains(fault, "damaged") {
		t.Errorf("the restore of a damaged backup ended with %q", fault)
	}
	r.becomes(server, "ACTIVE")
	r.holds(volume, "in-use", data)
	l.until("a verification has found the damage", func() bool { return r.settled(backup).Status == "error" })
	l.until("the target's other backup is verified too", func() bool { return r.settled(second).Status == "error" })
}

// A restore is the first to read a damaged backup. It says so, and the new server does not start.
func TestRestoreServer_AsNewFromADamagedBackup(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	server, _ := r.serverWithVolume(noise(1 << 20))
	backup := r.save("server", server)
	r.damage()
	made, fault := r.restore("/cluster/v1", backup, `"name":"copy"`)
	if !strings.Contains(fault, "damaged") {
		t.Errorf("the restore of a damaged backup ended with %q", fault)
	}
	r.becomes(made, "ERROR")
	r.becomes(server, "ACTIVE")
}

// The cluster is lost twice. One that is restored from its older state learns of a later backup and
// of a deleted one, and gets the server back under its ID. A new one adopts the target, and restores
// the server into its own project.
func TestRestoreServer_AfterTheLossOfTheCluster(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(1<<20)
	server, volume := r.serverWithVolume(data)
	deleted := r.save("server", server)
	state := r.at.backup(t)
	later := r.save("server", server)
	gone := func() bool { return r.call(r.at, "GET", "/cluster/v1/backups/"+deleted, "", nil, nil) == 404 }
	r.send("DELETE", "/cluster/v1/backups/"+deleted+"?purge=true", "", nil, 204)
	l.until("the backup is deleted", gone)
	replaceCluster := func(cfg Config, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		r.at.stop()
		r.at = l.run(cfg)
		l.until("the next cluster leads", func() bool { return r.at.votersUp(1) })
		r.administrator = newAdministrator(t, r.at, r.at)
	}

	_, _, err := Restore(l.config(2), bytes.NewReader(state))
	replaceCluster(l.config(2), err)
	if err := r.at.ask(http.MethodPost, "/confirm-restore", nil, nil); err != nil {
		t.Fatal(err)
	}
	l.until("the deleted backup is in error", func() bool {
		var shown struct{ Backup struct{ Status string } }
		r.call(r.at, "GET", "/cluster/v1/backups/"+deleted, "", nil, &shown)
		return shown.Backup.Status == "error"
	})
	r.send("DELETE", "/cluster/v1/backups/"+deleted, "", nil, 204)
	l.until("the operator has deleted it again", gone)
	r.settled(later)
	r.restore("/cluster/v1", later, `"replace":true`)
	r.becomes(server, "ACTIVE")
	r.holds(volume, "in-use", data)

	_, err = Init(l.config(3))
	replaceCluster(l.config(3), err)
	r.send("POST", "/cluster/v1/backup-targets",
		fmt.Sprintf(`{"backup_target":{"name":"t","dir":%q,"recovery_key":%q,"adopt":true}}`, r.target, r.key), nil, 201)
	r.settled(later)
	made, _ := r.restore("/cluster/v1", later, "")
	r.becomes(made, "ACTIVE")
	r.holds(r.volumeOf(made), "in-use", data)
}
