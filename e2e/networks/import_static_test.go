package networks

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
	"golang.org/x/crypto/ssh"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// staticGuest is the machine "shop": a Debian without cloud-init, on the site's own network.
type staticGuest struct {
	*site
	dir, root, data, address string
}

const dataUUID = "0d0a0d0a-0000-4000-8000-000000000001"

// newStaticGuest writes the disks of a guest that has its address on one NIC and mounts one device.
func newStaticGuest(t *testing.T, nodes int, nic, device string) *staticGuest {
	g := &staticGuest{site: newSite(t, nodes), dir: t.TempDir()}
	cidr, _ := g.Lab.GuestNetwork()
	g.address = strings.TrimSuffix(cidr, "0/24") + "88"
	g.root, g.data = filepath.Join(g.dir, "vm-100-disk-0"), filepath.Join(g.dir, "vm-100-disk-1")
	g.Must(guest.WriteStatic(g.Ctx, lab.CacheDir(), g.root, map[string]string{
		"/etc/network/interfaces": fmt.Sprintf("allow-hotplug %s\niface %[1]s inet static\n address %s/24\n gateway %s\n",
			nic, g.address, g.Lab.Outside().Router()),
		"/etc/fstab":                 "LABEL=debian / ext4 rw 0 0\n" + device + " /data ext4 rw 0 0\n",
		"/root/.ssh/authorized_keys": string(ssh.MarshalAuthorizedKey(g.key.PublicKey())),
	}))
	content := t.TempDir()
	g.Must(os.WriteFile(filepath.Join(content, "orders"), []byte("42 orders\n"), 0o600))
	g.Must(exec.CommandContext(g.Ctx, "/sbin/mkfs.ext4", "-q", "-U", dataUUID, "-d", content, g.data, "16M").Run())
	g.command("network delete lan")
	g.command("network create lan --physical lan --unmanaged")
	return g
}

func (g *staticGuest) importFrom(source ...string) {
	g.T.Helper()
	out, err := g.Nodes[0].KilonovaOutside(g.Ctx, append([]string{"import", "run", "--security-group", g.open}, source...)...).CombinedOutput()
	g.T.Log(string(out))
	g.Must(err)
}

// answers waits until a command at the guest's old address succeeds, and checks its output.
func (g *staticGuest) answers(command string, wants ...string) {
	g.T.Helper()
	var out string
	g.Eventually("the guest runs "+command, 2*harness.BootLimit, func() (err error) {
		out, err = g.SSH("root", g.address, g.key, command)
		return err
	})
	g.T.Log(out)
	for _, want := range wants {
		if !strings.Contains(out, want) {
			g.T.Errorf("the guest does not say %q", want)
		}
	}
}

const showIdentity = "cat /data/orders /sys/class/dmi/id/product_{uuid,serial}; ip -br link; ls /dev/disk/by-id"

// A guest with a static address and a disk that it mounts by its ID comes from Proxmox, on each
// chipset, and works unchanged. It then takes a volume with sectors of 4096 bytes, and its NIC is
// replaced by a change of its network.
func TestImport_StaticDebianFromProxmox(t *testing.T) {
	harness.NeedHosts(t)
	const uuid = "11111111-2222-4333-8444-555555555555"
	for nic, machine := range map[string]string{"ens18": "", "enp6s18": "machine: q35"} {
		t.Run(nic, func(t *testing.T) {
			g := newStaticGuest(t, 1, nic, "/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi1")
			config := filepath.Join(g.dir, "100.conf")
			g.Must(os.WriteFile(config, []byte(machine+`
				name: shop
				memory: 384
				net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
				scsihw: virtio-scsi-single
				scsi0: local-lvm:vm-100-disk-0,size=768M,wwn=0x5000c50015ea71ac
				scsi1: local-lvm:vm-100-disk-1,size=16M
				smbios1: base64=1,serial=YSxza3U9PGI+Jic=,uuid=`+uuid), 0o600))
			g.importFrom(config)
			g.answers(showIdentity, "42 orders", nic+" ", uuid, "a,sku=<b>&'\n", "wwn-0x5000c50015ea71ac")

			volume := g.MakeVolume("large", nil)
			g.Must(g.Do(g.Ctx, g.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + volume + "/action",
				Body: object{"os-set_image_metadata": object{"metadata": object{"hw_disk_serial": "large", "hw_disk_logical_sector_size": "4096"}}},
			}, nil, http.StatusOK))
			g.command("volume attach large shop --wait")
			g.answers("blockdev --getss /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_large", "4096")

			g.NewPrivateNetwork("private", "10.0.0.0/24")
			g.command("server nic set shop 1 --network private")
			g.command("server nic set shop 1 --network lan")
			g.answers("ip -o link show "+nic+" | grep -v ^2:", nic+":") // It is another device by now.
		})
	}
}

// A guest with a static address on ens192 comes from vSphere, and works without a conversion. After a
// live migration it still takes and releases a NIC.
func TestImport_StaticDebianFromVSphere(t *testing.T) {
	g := newStaticGuest(t, 2, "ens192", "UUID="+dataUUID) // By default, VMware's disks have no ID.
	v := newVSphere(g.Cluster, g.root, g.data)
	devices, err := v.vm.Device(g.Ctx)
	g.Must(err)
	nic := devices.SelectByType((*types.VirtualEthernetCard)(nil))[0]
	nic.GetVirtualDevice().SlotInfo = &types.VirtualDevicePciBusSlotInfo{PciSlotNumber: 192}
	g.Must(v.vm.EditDevice(g.Ctx, nic))
	off, err := v.vm.PowerOff(g.Ctx)
	g.Must(err)
	g.Must(off.Wait(g.Ctx))
	secret, _ := v.server.URL.User.Password()
	password := filepath.Join(g.dir, "password")
	g.Must(os.WriteFile(password, []byte(secret), 0o600))
	g.importFrom("https://user@"+v.server.URL.Host, "shop", "--source-password-file", password,
		"--thumbprint", soap.ThumbprintSHA256(v.server.Certificate()))
	g.answers(showIdentity, "42 orders", "ens192 ", "VMware-", v.vm.UUID(g.Ctx)[18:])

	g.command("server migrate shop --live --wait")
	g.command("port create second --network lan")
	g.command("port attach second shop")
	g.answers("ls -d /sys/class/net/en* | wc -l | grep -x 2")
	g.command("port detach second")
	g.answers("ls -d /sys/class/net/en* | wc -l | grep -x 1")
}
