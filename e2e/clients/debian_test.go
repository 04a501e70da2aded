package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// debianBootLimit is for a whole Debian under emulation, beside other work.
const debianBootLimit = 20 * time.Minute

// What the stock Debian is given, and the words by which it shows that it has found it.
const debianScript = `#!/bin/sh
echo "STORY host $(hostname) $(hostname -I)"
echo "STORY key $(cat /home/debian/.ssh/authorized_keys)"
echo "STORY root $(df -m --output=size / | tail -n 1) MiB"
echo "STORY mnt $(findmnt -n -o SOURCE,LABEL /mnt)"
echo "STORY swap $(tail -n 1 /proc/swaps)"
echo "STORY drive $(blkid -L config-2)"
echo "STORY link $(readlink -f /dev/disk/by-id/virtio-ephemeral0)"
`

// A stock Debian 12 boots from its own disk image. Its cloud-init finds the config drive by itself: name, address, key and user data are those
// of the API, and the root file system has grown to the size of the flavor's disk. It uses the ephemeral and swap disks.
// Its guest agent does what it is asked for.
func TestDebian_CloudInitFindsItsData(t *testing.T) {
	t.Parallel()
	harness.NeedHosts(t)
	image, err := guest.BuildDebian(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewCluster(t, cloud.Options{Nodes: 1})
	node := s.Nodes[0]
	dir := t.TempDir()
	script, key := filepath.Join(dir, "script"), filepath.Join(dir, "key.pub")
	s.Must(os.WriteFile(script, []byte(debianScript), 0o600))
	s.Must(os.WriteFile(key, []byte(harness.PublicKey), 0o600))
	cidr, machine := s.Lab.GuestNetwork()
	for _, args := range []string{
		"image create --disk-format qcow2 --container-format bare --file " + image + " debian-12",
		"flavor create --ram 640 --vcpus 1 --disk 4 --ephemeral 1 --swap 64 small",
		"keypair create --public-key " + key + " me",
		"network create --provider-network-type flat --provider-physical-network " + cloud.ProviderNetwork + " lan",
		"subnet create --network lan --no-dhcp --subnet-range " + cidr + " --gateway " + machine + " lan",
	} {
		s.StockClient(node, strings.Fields(args)...)
	}
	s.OpenDefaultGroup() // for the ping from this machine
	out := s.StockClient(node, "server", "create", "--image", "debian-12", "--flavor", "small", "--network", "lan", "--key-name", "me",
		"--user-data", script, "--wait", "-f", "value", "-c", "id", "web-1")
	v, err := s.Show(node, harness.AnyUUID.FindString(out))
	s.Must(err)

	console := s.WaitConsole(node, v.ID, `Cloud-init v\. \S+ finished`, debianBootLimit)
	for _, want := range []string{
		`DataSourceConfigDrive`, `STORY host web-1 ` + regexp.QuoteMeta(v.IP()), `STORY key ` + regexp.QuoteMeta(strings.TrimSpace(harness.PublicKey)),
		`STORY root +3[5-9]\d\d MiB`, `STORY mnt /dev/vdb +ephemeral0`, `STORY swap /dev/vdc`, `STORY drive /dev/sr0`, `STORY link /dev/vdb`,
	} {
		if !regexp.MustCompile(want).MatchString(console) {
			t.Errorf("the console lacks %q", want)
		}
	}
	if t.Failed() {
		t.Log(console)
	}
	if out, err := harness.RunHere(s.Ctx, "busybox", "ping", "-c", "3", "-w", "20", v.IP()); err != nil {
		t.Errorf("ping %s: %v: %s", v.IP(), err, out)
	}
	obeysAgent((&harness.Guest{Cluster: s, Server: v, Via: node}))
}
