package vmimport

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// fakePrograms puts scripts on the PATH, which run in the folder that it returns.
func fakePrograms(t *testing.T, scripts map[string]string) string {
	dir := t.TempDir()
	for name, script := range scripts {
		must(0, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\ncd "+dir+"\n"+script), 0o700))
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

// A missing device is activated, but only on its machine's host. While QEMU has it, it is described and not read.
func TestProxmox_ActivatesAVolume(t *testing.T) {
	dir := fakePrograms(t, map[string]string{"pvesm": `echo "$PWD/$3"`, "perl": `truncate -s 1M "$5"`})
	v, _ := parseProxmoxVolume("lvm:vm-1-disk-0,size=1M")
	if _, err := v.openOnHost(t.Context(), false); !strings.Contains(fmt.Sprint(err), "another Proxmox host") {
		t.Errorf("another host's volume gives %v", err)
	}
	must(0, must(must(v.openOnHost(t.Context(), true)).Open(t.Context())).Close())
	f := must(os.Open(filepath.Join(dir, v.id)))
	defer f.Close()
	must(0, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 101, Len: 1}))
	d := must(v.openOnHost(t.Context(), true))
	if _, err := d.Open(t.Context()); err == nil || !d.inUse || d.Bytes != 1<<20 {
		t.Errorf("a disk in use is %+v, and opens with %v", d, err)
	}
}

// Ceph gets the storage's monitors and keyring. An image that is watched or was written to is noticed.
func TestProxmox_DescribesAnRBDImage(t *testing.T) {
	dir := fakePrograms(t, map[string]string{
		"pvesm": `printf %s 'rbd:vms/vm-1-disk-0:mon_host=127.0.0.1\:1;127.0.0.2\:1:id=pve:keyring=/k'`,
		"rbd": `cat "$3" >>seen; [ $1 = status ] && exec echo '{"watchers":[{}]}'
			printf '{"id":"a","size":1048576,"modify_timestamp":"%s"}' $(wc -l <seen)`,
	})
	d := must(proxmoxVolume{id: "ceph:vm-1-disk-0"}.openOnHost(t.Context(), true))
	seen := string(must(os.ReadFile(filepath.Join(dir, "seen"))))
	if !d.inUse || d.Bytes != 1<<20 || !strings.Contains(seen, "[client.pve]\nkeyring = /k\nmon_host = 127.0.0.1:1,127.0.0.2:1\n") {
		t.Errorf("it is %+v, with %s", d, seen)
	}
	if _, err := d.Open(t.Context()); !strings.Contains(fmt.Sprint(err), "has changed") {
		t.Errorf("it opens with %v", err)
	}
}

// Another host's device is refused although it exists. A copied configuration belongs to its machine's host.
func TestProxmox_RefusesAnotherHostsDevice(t *testing.T) {
	dir := fakePrograms(t, map[string]string{"pvesm": "echo /dev/null"})
	local, foreign := proxmoxVolume{id: "zfs:vm-1-disk-0"}, proxmoxVolume{id: "zfs:vm-2-disk-0"}
	if _, err := foreign.openOnHost(t.Context(), false); !strings.Contains(fmt.Sprint(err), "another Proxmox host") {
		t.Errorf("another host's device gives %v", err)
	}
	own, copied := filepath.Join(dir, "qemu-server"), filepath.Join(dir, "copy.conf")
	must(0, os.Mkdir(own, 0o700))
	must(0, os.WriteFile(filepath.Join(own, "1.conf"), nil, 0o600))
	if !local.ownedByThisHost(own, copied) || foreign.ownedByThisHost(own, copied) {
		t.Error("a copied configuration is given to the wrong host")
	}
}
