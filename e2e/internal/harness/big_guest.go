package harness

import (
	"fmt"
	"net/http"
	"os"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
)

// The big guest is the small one on the hardware of a real server: two cores in a socket, UEFI, a TPM,
// three disks and two NICs. The flavors have root disks of 1 and 2 GiB.
const (
	BigFlavor    = "big"
	BiggerFlavor = "bigger"
)

// NamedCPU are the flags of a node whose guests have a CPU that libvirt checks, as it does under KVM.
var NamedCPU = []string{"--cpu-mode", "custom", "--cpu-model", "qemu64"}

// CreateBigGuest makes the big guest's images and flavors, and returns the request for such a server.
// CreateGuestResources comes first.
func (s *Cluster) CreateBigGuest(small guest.Small, name string) Object {
	s.T.Helper()
	via := s.Nodes[0]
	image := func(format, file string, body Object) string {
		body["name"], body["disk_format"], body["container_format"] = "big-"+format, format, format
		var made struct{ ID string }
		s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: body}, &made, http.StatusCreated))
		content, err := os.ReadFile(file)
		s.Must(err)
		s.Must(s.Upload(via, made.ID, content))
		return made.ID
	}
	for flavor, disk := range map[string]int{BigFlavor: 1, BiggerFlavor: 2} {
		s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: Object{
			"flavor": Object{"name": flavor, "ram": 256, "vcpus": 2, "disk": disk, "OS-FLV-EXT-DATA:ephemeral": 1, "swap": 64},
		}}, nil, http.StatusOK))
	}
	server := s.PlainServer(name)
	server["imageRef"] = image("ami", small.RootDisk, Object{
		"kernel_id": image("aki", small.Kernel, Object{}), "ramdisk_id": image("ari", small.Ramdisk, Object{}), "os_command_line": guest.CommandLine,
		"hw_firmware_type": "uefi", "hw_tpm_version": "2.0", "hw_cpu_sockets": "1", "hw_cpu_cores": "2",
	})
	lan := server["networks"].([]any)[0]
	server["flavorRef"], server["networks"] = s.Flavor(BigFlavor), []any{lan, lan}
	return server
}

// BootBigGuest creates a server from the request of CreateBigGuest, and checks what its guest sees.
func (s *Cluster) BootBigGuest(server Object) *Guest {
	s.T.Helper()
	v := s.WaitStatus(s.Nodes[0], s.CreateServer(s.Nodes[0], server), "ACTIVE", BootLimit)
	l := s.AwaitGuest(s.Other(v.Host), v)
	const want = "0-1 efi 3 2"
	if has := l.Command(`echo $(cat /sys/devices/system/cpu/cpu0/topology/core_siblings_list) $(ls /sys/firmware | grep efi)` +
		` $(ls /sys/block | grep -c vd) $(ls /sys/class/net | grep -c eth)`); has != want {
		s.T.Fatalf("its cores, firmware, disks and NICs are %q, want %q", has, want)
	}
	return l
}

// KeepRewriting has the big guest rewrite 100 MiB of its ephemeral disk as fast as it can, until stop
// is called or it reboots. It returns when they have been written once.
func (l *Guest) KeepRewriting() (stop func()) {
	l.T.Helper()
	const write = "dd if=/dev/zero of=/dev/vdb bs=1M seek=800 count=100 oflag=direct"
	l.Command(fmt.Sprintf("touch /busy; %s 2>/dev/null; (while [ -e /busy ]; do %[1]s; done) >/dev/null 2>&1 &", write))
	return func() { l.Command("rm /busy") }
}
