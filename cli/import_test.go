package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client/importer"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// newOVA packs a machine with two disks and a blank one, and returns its path.
func newOVA(t *testing.T) string {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd", "tar")
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `cp ../virt/vmimport/testdata/vmware.ovf "$0"; cd "$0"
		for disk in shop-disk1 "shop data"; do
			truncate -s 40M raw; printf %s "$disk" | dd of=raw bs=1M seek=39 conv=notrunc
			qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw "$disk.vmdk"; rm raw
		done
		tar cf shop.ova vmware.ovf *.vmdk`, dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "shop.ova")
}

// holds fails unless a volume's file has a text in the last of its first 40 MiB.
func (c *cli) holds(volume, text string) {
	c.t.Helper()
	c.holdsIn(c.dir, volume, text)
}

func (c *cli) holdsIn(dir, volume, text string) {
	c.t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "volumes", c.one("volume show %s", volume)["id"].(string)+"*", "disk*"))
	if len(files) != 1 {
		c.t.Fatalf("volume %s has the files %q", volume, files)
	}
	f, err := os.Open(files[0])
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	got := make([]byte, 64)
	if _, err := f.ReadAt(got, 39<<20); err != nil || string(bytes.Trim(got, "\x00")) != text {
		c.t.Errorf("volume %s holds %q: %v", volume, got, err)
	}
}

// An OVA is refused for a quota, fails at its second disk, is discarded, and is then imported. A
// second run adds nothing, and a second copy is refused for its MAC address.
func TestCLI_ImportsAnOVA(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("quota set admin --gigabytes 5")
	out, _, err := c.run("import", "plan", ova)
	if err == nil || !strings.Contains(out, "allows 5 more GiB of volumes, and it needs 6") || !strings.Contains(out, "on vmpvscsi. It is read from shop-disk1.vmdk in "+ova) {
		t.Errorf("the plan ends with %v:\n%s", err, out)
	}
	c.must("quota set admin --gigabytes 100")
	c.fails("cannot be imported", "import run %s --property kilonova:replicas=7 --property %s=x", ova, strings.Repeat("k", 300))
	damaged := filepath.Join(filepath.Dir(ova), "vmware")
	if err := os.WriteFile(damaged+".mf", []byte("SHA256(shop data.vmdk)= "+strings.Repeat("0", 64)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.fails("does not match the checksum", "import run %s.ovf", damaged)
	c.contains(c.names("volume list")+c.names("port list"), "shop-disk1", "shop-nic1")
	c.must("import discard %s.ovf", damaged)
	if left := c.names("volume list") + c.names("port list"); left != "" {
		t.Errorf("the discarded import has left %s", left)
	}
	for range 2 {
		c.must("import run %s --ip 00:50:56:aa:00:01=192.0.2.50", ova)
	}
	if got := c.names("server list") + " " + c.names("port list"); got != "shop shop-nic1" || len(c.list("volume list")) != 3 {
		t.Errorf("there are %s, and %s", got, c.names("volume list"))
	}
	c.holds("shop-disk1", "shop-disk1")
	c.holds("shop-disk2", "shop data")
	if out, _, err := c.run("import", "run", ova, "--name", "twin"); err == nil || !strings.Contains(out, "00:50:56:aa:00:01 of NIC 1 is in use") {
		t.Errorf("the second copy ends with %v:\n%s", err, out)
	}

	c.fails("vm_state active", "server devices shop --virtio")
	c.must("server stop shop --wait")
	c.has(c.one("server devices shop"), "scsi_model", "vmpvscsi")
	c.has(c.one("server devices shop --virtio"), "disk_bus", "virtio", "nic_model", "virtio")
	c.must("server start shop --wait")

	// After a trial, the server in the recycle bin still has the MAC address.
	c.must("cluster settings --recycle-bin 1h")
	c.must("server delete shop --wait")
	const held = `of the server "shop", which is in the recycle bin`
	out, _, _ = c.run("import", "plan", ova)
	c.contains(out, held)
	out, notes, _ := c.run("import", "discard", ova)
	c.contains(out+notes, held, "and 0 ports")
}

// A stopped server is imported from an OpenStack cloud, which keeps none of the temporary images.
func TestCLI_ImportsFromOpenStack(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("network create other --physical lan --vlan 8")
	c.must("subnet create other --network other --range 198.51.100.0/24 --no-dhcp")
	c.must("import run %s --network lan", ova)
	t.Setenv("OS_CLIENT_CONFIG_FILE", filepath.Join(c.dir, "clouds.yaml"))
	const run = "import run openstack://kilonova shop --name copy --network other --temp-dir %s"
	c.fails("cannot be imported", run, t.TempDir())
	c.must("server stop shop --wait")
	c.must(run, t.TempDir())
	c.holds("copy-disk2", "shop data")
	if got := c.names("image list"); got != "debian" {
		t.Errorf("the images are %s", got)
	}
}

// The copied disks stay if their source does not answer at the end. They are deleted if it has changed.
func TestCLI_ImportKeepsItsCopiesUnlessTheSourceChanged(t *testing.T) {
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	for _, tc := range []struct {
		cause   error
		volumes int
	}{{os.ErrDeadlineExceeded, 3}, {vmimport.ErrChanged, 0}} {
		b := c.planImport(ova, importer.Options{})
		b.Machines()[0].Unchanged = func(context.Context) error { return tc.cause }
		if _, err := b.Run(t.Context()); !errors.Is(err, tc.cause) || len(c.list("volume list")) != tc.volumes {
			t.Errorf("after %v the import ends with %v, and leaves %q", tc.cause, err, c.names("volume list"))
		}
	}
}

// A VMDK may name its own extent after a drive of Windows. Its OVA becomes an image like any other.
func TestCLI_CreatesAnImageFromAnExtentWithAColon(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "tar")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `printf A >raw; truncate -s 1M raw
		qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw disk.vmdk
		sed -i 's|"disk.vmdk"|"Disk (C:)"|' disk.vmdk; grep -q C: disk.vmdk
		echo '<Envelope><Config key="firmware" value="efi"/></Envelope>' >a.ovf; tar cf a.ova a.ovf disk.vmdk`)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c := startNode(t)
	c.must("image create windows --file %s/a.ova", cmd.Dir)
	c.contains(c.must("image show windows"), "uefi", "active")
}

// The plan of a machine that still runs has the cluster's refusal. After its shutdown, all seven disks
// of its small controller arrive, its NIC stays disconnected, and it starts only when that is wanted.
func TestCLI_ImportsWhatThePlanAccepts(t *testing.T) {
	testenv.Slow(t)
	c, path := startNode(t), filepath.Join(t.TempDir(), "7.conf")
	c.furnish()
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conf := "memory: 32\nboot: order=scsi1;scsi0\nnet0: virtio=52:54:00:00:00:01,bridge=vmbr0,link_down=1\n"
	for i := range 7 {
		conf += fmt.Sprintf("scsi%d: tank:d%[1]d,size=512\n", i)
		write(filepath.Join(filepath.Dir(path), fmt.Sprint("d", i)), strings.Repeat("x", 512))
	}
	c.must("quota set admin --ram -1")
	for _, tc := range [][3]string{
		{"", "--disk-bus=ide", "limit for disks and CD-ROMs on the ide bus"},
		{"", "--key-name=absent", "Invalid key_name"},
		{"", "--ip=52:54:00:00:00:01=203.0.113.9", "not a valid ip address"},
		{"", "--network-map=vmbrO=lan", `["vmbrO"]`},
		{"memory: 1000000", "--no-start", "No valid host"},
	} {
		write(path, conf+"lock: suspended\n"+tc[0])
		out, _, _ := c.run("import", "plan", path, tc[1])
		c.contains(out, tc[2], "Shut it down first")
	}
	write(path, conf)
	c.contains(c.must("import run %s --no-start --ip 52:54:00:00:00:01=192.0.2.50", path), "boots from scsi1, then scsi0", "machine type is pc", "raised from 32")
	copied := c.one("volume show vm-7-disk7")["id"]
	c.must("import run %s --ip 52:54:00:00:00:01=192.0.2.50", path)
	c.has(c.one("server show vm-7"), "status", "SHUTOFF")
	c.must("server start vm-7 --wait")
	c.has(c.one("server create idle --image debian --flavor small --no-start --wait"), "status", "SHUTOFF")
	c.has(c.one("volume show vm-7-disk7"), "id", copied.(string), "status", "in-use")
	c.has(c.one("port show vm-7-nic1"), "status", "DOWN")
}

// planImport plans the import of a file as the administrator.
func (c *cli) planImport(file string, o importer.Options) *importer.Batch {
	c.t.Helper()
	f, cmd := &cloudFlags{}, &cobra.Command{}
	f.add(cmd)
	cmd.SetContext(c.t.Context())
	cmd.SetErr(io.Discard)
	if err := cmd.ParseFlags(nil); err != nil {
		c.t.Fatal(err)
	}
	login, err := f.connect(cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(login.Close)
	b, err := importer.Plan(c.t.Context(), login.Cloud, importer.Source{Location: file, TempDir: importer.DefaultTempDir}, o)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(b.Close)
	return b
}
