package machine

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// numaMachine has the CPUs 0 and 1 in one NUMA cell, and 2 and 3 in another. The second cell has a
// teaching device (edu) with two functions, a device with a BAR of 8 GiB, an NVMe disk and a NIC with
// SR-IOV. The files of the NVMe disk and of a USB stick are in the directory DIR.
const numaMachine = `-machine q35 -accel tcg,thread=multi -cpu max -smp 4,sockets=2,cores=2
	-object memory-backend-ram,id=m0,size=1280M -numa node,nodeid=0,cpus=0-1,memdev=m0
	-object memory-backend-ram,id=m1,size=1280M -numa node,nodeid=1,cpus=2-3,memdev=m1
	-device intel-iommu,intremap=on,caching-mode=on -device pxb-pcie,id=cell1,bus=pcie.0,bus_nr=128,numa_node=1
	-device pcie-root-port,id=p1,bus=cell1,chassis=1 -device edu,bus=p1,addr=0.0,multifunction=on -device edu,bus=p1,addr=0.1
	-device pcie-root-port,id=p2,bus=cell1,chassis=2 -device pci-testdev,bus=p2,membar=8G
	-device pcie-root-port,id=p3,bus=cell1,chassis=3 -drive file=DIR/nvme,format=raw,if=none,id=nvme -device nvme,bus=p3,drive=nvme,serial=passed
	-device pcie-root-port,id=p4,bus=cell1,chassis=4 -netdev hubport,id=nowhere,hubid=0 -device igb,bus=p4,netdev=nowhere
	-device qemu-xhci,bus=pcie.0 -drive file=DIR/stick,format=raw,if=none,id=stick -device usb-storage,drive=stick`

// On an emulated Debian 13 with an IOMMU, a KVM guest that was made through the API uses devices of
// its host, and its threads and pages are where the API says.
func TestMachine_DevicesAndDedicatedCPUs(t *testing.T) {
	testenv.OnlyLong(t)
	h := bootNUMAHost(t)
	h.step(t, "it has booted", `systemctl is-system-running --wait || true; configure host1 `+h.address)
	h.step(t, "a cluster is created", `
		echo 128 >/sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages
		echo 2 >/sys/bus/pci/devices/0000:84:00.0/sriov_numvfs
		ip link set $(ls /sys/bus/pci/devices/0000:84:00.0/net) up
		dpkg --install /mnt/kilonova.deb
		kilonova node init --bind `+h.address+` --bridge lan=br0 --virt-type kvm --cpu-dedicated-set 1,3 --token-life 12h --enrol-only
		systemctl start kilonova`)
	t.Log(h.step(t, "the node lists its hardware", `
		await 900 shows host1 '"kvm": true' >/dev/null
		use_token `+h.address+` $(new_token); . /root/openrc
		await 300 device_is 0000:81:00.0 'goes with 0000:81:00.1' >/dev/null
		kilonova node devices host1; kilonova node cells host1`))
	h.step(t, "there are a network and images", `
		kilonova network create --physical lan --vlan 100 fast
		kilonova subnet create --network fast --range 10.0.0.0/24 fast-v4
		kilonova image create --disk-format raw --file /mnt/tiny.raw tiny
		kilonova image create --disk-format qcow2 --file /mnt/small.qcow2 small`)
	offerDevices(t, h)
	passDevices(t, h)
	loseDevice(t, h)
	spanCells(t, h)
	h.step(t, "no claim is left", `await 300 nothing_claimed`)
	h.step(t, "AppArmor has denied nothing", `empty denials`)
}

func bootNUMAHost(t *testing.T) *host {
	deb := builtPackage(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	progress := func(step string) { t.Log(step) }
	qemu, err := guest.BuildQEMU(ctx, lab.CacheDir())
	if err != nil {
		t.Fatal(err)
	}
	image, err := guest.BuildHost(ctx, lab.CacheDir(), guest.Debian13, dependencies(t, deb), progress)
	if err != nil {
		t.Fatal(err)
	}
	small, err := guest.BuildSmall(ctx, lab.CacheDir(), progress)
	if err != nil {
		t.Fatal(err)
	}
	h := newHost(1, t.TempDir())
	for _, name := range []string{"nvme", "stick"} {
		if err := os.WriteFile(filepath.Join(h.dir, name), append([]byte("from outside\n"), make([]byte, 1<<20-13)...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h.machine = append([]string{qemu}, strings.Fields(strings.ReplaceAll(numaMachine, "DIR", h.dir))...)
	files := hostFiles(t, map[string]string{"kilonova.deb": deb, "small.qcow2": small.DiskQcow2, "use_devices.sh": "testdata/use_devices.sh"})
	monitor := filepath.Join(h.dir, "monitor")
	h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0], "-monitor", "unix:"+monitor+",server=on,wait=off")
	resetUntilBooted(t, h, monitor)
	return h
}

// resetUntilBooted waits for the host's agent. On a busy machine, one of several emulated CPUs can
// stop getting timer interrupts early in the boot, which then never ends. The kernel reports that on
// its console, and the host is reset.
func resetUntilBooted(t *testing.T, h *host, monitor string) {
	booted := make(chan error, 1)
	go func() {
		_, err := h.run("true", commandLimit)
		booted <- err
	}()
	for seen := 0; ; {
		select {
		case err := <-booted:
			if err != nil {
				t.Fatalf("the host did not boot: %v\n%s", err, h.logs())
			}
			return
		case <-time.After(5 * time.Second):
		}
		console, err := os.ReadFile(filepath.Join(h.dir, "console"))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(console[seen:], []byte("Possible timer handling issue")) {
			continue
		}
		t.Log("an emulated CPU has lost its timer, so the host is reset")
		seen = len(console)
		conn, err := net.Dial("unix", monitor)
		if err == nil {
			_, err = conn.Write([]byte("system_reset\n"))
			time.Sleep(5 * time.Second) // for QEMU to read it
			conn.Close()
		}
		if err != nil {
			t.Fatalf("reset the host: %v", err)
		}
	}
}

func offerDevices(t *testing.T, h *host) {
	h.step(t, "the host's disk and uplink cannot be offered", `
		refused 'the host uses the disk vda' kilonova device offer host1 $(pci_address /sys/block/vda) --alias disk
		refused 'the host uses the network interface' kilonova device offer host1 $(pci_address /sys/class/net/br0/lower_e*) --alias nic`)
	h.step(t, "the other devices are offered", `
		kilonova device offer host1 81:00.0 --alias gpu
		kilonova device offer host1 82:00.0 --alias large
		kilonova device offer --id 1b36:0010 --alias nvme
		kilonova device offer --id 46f4:0001 --alias stick
		kilonova device offer host1 84:00.0 --physical-network lan`)
	h.step(t, "a server finds too few huge pages", `
		kilonova flavor create --vcpus 1 --ram 512 --disk 1 --property hw:mem_page_size=2MB greedy
		refused '' kilonova server create --image tiny --flavor greedy --network none $wait greedy
		kilonova server why greedy | grep 'has at most 256 of the 512 MiB of huge pages'
		kilonova server delete $wait greedy`)
}

func passDevices(t *testing.T, h *host) {
	h.step(t, "a server gets all of them", `
		kilonova flavor create --vcpus 1 --ram 192 --disk 1 --property hw:cpu_policy=dedicated --property hw:mem_page_size=2MB \
			--property hw:emulator_threads_policy=share --property pci_passthrough:alias=gpu:1,large:1,nvme:1,stick:1 passthrough
		kilonova port create --network fast --vnic-type direct direct
		kilonova server create --image small --flavor passthrough --port direct --user-data /mnt/use_devices.sh $wait worker`)
	id := h.value(t, "it has an ID", `id_of server worker`)
	h.step(t, "it runs under KVM, confined", `accelerated `+id+`; confined `+id)
	t.Log(h.step(t, "the API puts it on the cell of its devices", `
		kilonova server why worker
		compute /servers/`+id+`/topology | tee /tmp/topology
		grep -E '"cpu_pinning": ?\{"0": ?3\}' /tmp/topology >/dev/null; grep -E '"host_node": ?1' /tmp/topology >/dev/null`))
	h.step(t, "its threads and pages are there", `
		same 3 $(cpus_of `+id+` 'CPU 0/KVM'); same 0,2 $(cpus_of `+id+` qemu-system-x86)
		grep ' huge ' /proc/$(process `+id+`)/numa_maps | grep 'bind:1 .* N1=96 kernelpagesize_kB=2048'`)
	t.Log(h.step(t, "the guest uses its devices", `
		await 1200 grep -a 'USERDATA end' $data/instances/`+id+`/console.log
		kilonova server console-log worker | tr -d '\r' | tee /tmp/console | grep -a ^DEVICE
		same 2 $(grep -ac 'DEVICE edu computed 120$' /tmp/console)
		grep -aq 'DEVICE large has 8192 MiB' /tmp/console
		grep -aq 'DEVICE nvme read from outside' /tmp/console
		grep -aq 'DEVICE virtual function' /tmp/console`))
	if disk, err := os.ReadFile(filepath.Join(h.dir, "nvme")); err != nil || !bytes.HasPrefix(disk, []byte("from the guest\n")) {
		t.Errorf("the NVMe disk begins with %.20q (%v), want what the guest wrote", disk, err)
	}
	h.step(t, "the stick is in its USB port, and the NIC has its MAC and VLAN", `
		virsh qemu-monitor-command --hmp instance-`+id+` info usb | grep 'QEMU USB HARDDRIVE'
		mac=$(kilonova port show direct | sed -n 's/^MAC *//p')
		ip link show | grep -E "vf [01] .*$mac .*vlan 100"`)
	h.step(t, "another server gets none of that", `
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 --property pci_passthrough:alias=gpu:1 gpu
		refused '' kilonova server create --image tiny --flavor gpu --network none $wait second
		kilonova server why second | grep 'has no free device with the alias gpu'
		refused 'in use by the server' kilonova device withdraw --alias gpu
		kilonova server delete $wait second worker`)
}

// loseDevice removes a stopped server's device from the host, and puts it back.
func loseDevice(t *testing.T, h *host) {
	h.step(t, "the next server gets the device, and stays on the shared CPUs", `
		await 300 nothing_claimed
		kilonova server create --image tiny --flavor gpu --network none $wait next
		same 0,2 $(cpus_of $(id_of server next) 'CPU 0/KVM')
		virsh destroy instance-$(id_of server next); await 300 is server next SHUTOFF`)
	h.step(t, "it cannot start while the device is gone", `
		echo 1 | tee /sys/bus/pci/devices/0000:81:00.[01]/remove
		await 300 device_is 0000:81:00.0 'no longer in the host'
		refused 'no longer in the host' kilonova server start $wait next`)
	h.step(t, "it starts when the device is back", `
		echo 1 >/sys/bus/pci/rescan
		await 300 device_is 0000:81:00.0 'in use'
		kilonova server start $wait next; counts next
		kilonova server delete $wait next`)
}

func spanCells(t *testing.T, h *host) {
	h.step(t, "a server with two cells gets a CPU and memory in each of the host's", `
		kilonova flavor create --vcpus 2 --ram 128 --disk 1 --property hw:cpu_policy=dedicated --property hw:numa_nodes=2 wide
		kilonova server create --image tiny --flavor wide --network none $wait wide
		id=$(id_of server wide)
		same 1 $(cpus_of $id 'CPU 0/KVM'); same 3 $(cpus_of $id 'CPU 1/KVM')
		grep -q ' bind:0 ' /proc/$(process $id)/numa_maps; grep -q ' bind:1 ' /proc/$(process $id)/numa_maps
		kilonova server delete $wait wide`)
}
