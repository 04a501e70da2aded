package machine

import (
	"slices"
	"strconv"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A QEMU host and emulated Xen hosts form one cluster. Each subtest creates and deletes its own
// servers, so -run can select one. The second Xen host is booted only for the moves.
func TestXen_ServersLiveOnXenHosts(t *testing.T) {
	testenv.OnlyLong(t)
	s := newXenSite(t)
	s.addHost(t)
	t.Run("Refusals", s.refuse)
	t.Run("LifeCycle", s.operate)
	t.Run("Networks", s.connect)
	t.Run("HVM", s.bootHVM)
	t.Run("StartCost", s.timeStarts)
	t.Run("Moves", s.move)
	if !t.Failed() {
		s.hosts[0].step(t, "nothing is left", `await 120 empty find $data/instances -mindepth 1; same 2 "$(xl list | wc -l)"`)
	}
}

func (s *xenSite) refuse(t *testing.T) {
	s.step(t, "a host that does not run Xen cannot enrol as one", `
		refused 'was not booted into Xen' kilonova node init --virt-type xen --bind 192.0.2.1 --data-dir /tmp/never`+encryptionFlag()+`
		[ ! -e /tmp/never ]`)
	s.step(t, "what Xen lacks is published, and refused before a server exists", `
		shows host1 '"hypervisor": "Xen"'; shows host1 '"ha",'
		refused 'watchdog cannot destroy' create --image pvh --network private --property kilonova:ha=true never
		refused 'cannot mirror disks' create --image hvm --network private --property kilonova:replicas=2 never
		kilonova server list | empty grep never`)
}

func (s *xenSite) operate(t *testing.T) {
	s.step(t, "a PVH guest boots from an image", `create --image pvh --network private web; on web host1; await 600 counted web; intact web`)
	s.step(t, "it writes to a volume that is attached while it runs", `
		openstack volume create --size 1 data
		openstack server add volume web data | grep /dev/xvdb; await 300 is volume data in-use
		await 60 guest web 'echo precious | dd of=/dev/xvdb conv=fsync'`)
	const hasVolume = `; guest web 'head -c 8 /dev/xvdb' | grep -x precious`
	s.step(t, "it is paused and unpaused", `hold() {
		kilonova server pause $wait web; sleep 2; last=$(counted web); sleep 5; same "$last" "$(counted web)"; kilonova server unpause $wait web; }
		continues web hold`)
	s.step(t, "it is suspended and resumed", `nap() { kilonova server suspend $wait web; kilonova server resume $wait web; }; continues web nap`+hasVolume)
	s.step(t, "it is saved as an image, and backed up", `
		counted web >saved; mkdir -p backups; kilonova backup target add files --dir /mnt/backups
		continues web kilonova server snapshot $wait --name snapshot web
		continues web kilonova backup create --server web --name backup`)
	s.step(t, "it reboots softly", `reboots web kilonova server reboot $wait web; log web | grep -a 'GUEST POWEROFF'`)
	s.step(t, "it reboots hard", `reboots web kilonova server reboot --hard $wait web`)
	s.step(t, "it stops and starts", `cycle() { kilonova server stop $wait web; kilonova server start $wait web; }; reboots web cycle`+hasVolume)
	s.step(t, "it is resized", `reboots web kilonova server resize --flavor large $wait web; kilonova server confirm $wait web
		same 4194304 "$(guest web 'cat /sys/block/xvda/size')"`+hasVolume)
	s.step(t, "it is rebuilt from its image, and gives the volume back", `
		last=$(counted web); kilonova server rebuild --image snapshot $wait web; await 600 booted_since web "$last"; found web "$(cat saved)"`+hasVolume+`
		openstack server remove volume web data; await 300 is volume data available; guest web '[ ! -e /dev/xvdb ]'
		kilonova server delete $wait web`)
	s.step(t, "its backup is restored with both disks", `
		kilonova backup restore backup --name web; await 300 is server web '\(ACTIVE\|SHUTOFF\)'; is server web ACTIVE || kilonova server start $wait web
		on web host1; await 600 counted web; found web "$(cat saved)"`+hasVolume+`; kilonova server delete $wait web`)
}

func (s *xenSite) connect(t *testing.T) {
	s.step(t, "an image that names no hypervisor runs on QEMU, beside a Xen guest", `
		create --image plain --network private peer; on peer site; create --image pvh --network private inside
		await 600 counted inside; await 60 counted peer`)
	const addresses = `peer=$(address_of peer) inside=$(address_of inside) port=$(openstack port list --server inside -f value -c ID)` + "\n"
	s.step(t, "they reach each other through the tunnel", addresses+`await 60 pings inside $peer; await 60 pings peer $inside`)
	s.step(t, "it reboots by itself, which gives it another interface", addresses+`
		order() { guest inside '(sleep 3; reboot -f) >/dev/null 2>&1 &'; }; reboots inside order; await 60 pings peer $inside`)
	s.step(t, "a security group closes the Xen guest", addresses+`
		openstack security group create closed; openstack port set --no-security-group --security-group closed $port
		await 60 cannot_ping peer $inside
		openstack port set --security-group default $port; await 60 pings peer $inside`)
	s.step(t, "it cannot use another address until that is allowed", addresses+`
		openstack security group rule create --protocol icmp default
		guest inside 'ip address add 10.0.0.250/24 dev eth0'; cannot_ping inside -I 10.0.0.250 $peer
		openstack port set --allowed-address ip-address=10.0.0.250 $port; await 60 pings inside -I 10.0.0.250 $peer`)
	s.step(t, "it gets and loses a second NIC", `
		openstack port create --network private second; openstack server add port inside second
		await 120 guest inside '[ -e /sys/class/net/eth1 ]'; guest inside 'dhcp eth1; ip address show eth1' | grep 'inet 10.0.0.'
		openstack port create --network private third; openstack server add port inside third
		openstack server remove port inside second; await 120 guest inside '[ ! -e /sys/class/net/eth1 ]'`)
	s.step(t, "it is not suspended, because Xen would renumber its third NIC", `
		continues inside refused 'would renumber' kilonova server suspend $wait inside; is server inside ACTIVE`)
	s.step(t, "neither server moves to the other kind of host", `
		refused 'the server is for xen' kilonova server migrate --host site $wait inside
		refused 'not for that hypervisor' kilonova server migrate --host host1 $wait peer
		kilonova server delete $wait inside peer`)
}

func (s *xenSite) bootHVM(t *testing.T) {
	s.step(t, "an HVM guest boots from its disk", `create --image bios --network private bios; counts bios; kilonova server delete $wait bios`)
	s.step(t, "Linux boots as an HVM guest", `create --image hvm --network private pc; on pc host1; await 900 counted pc; intact pc`)
	s.step(t, "it has a serial console and a NIC", `guest pc 'ip address show eth0' | grep "inet $(address_of pc)"; kilonova server console --vnc pc`)
	s.hosts[0].step(t, "its screen is on a UNIX socket, and on no port", `
		curl -s --http0.9 --max-time 10 --unix-socket $data/instances/*/vnc.sock http://vnc >/tmp/greeting || true
		grep -a '^RFB' /tmp/greeting; ss -Hltnp | empty grep qemu`)
	s.hosts[0].step(t, "its root disk is a full copy", `qemu-img info -U $data/instances/*/disks-*/disk.root >/tmp/root; empty grep backing /tmp/root`)
	s.step(t, "it is saved as an image", `continues pc kilonova server snapshot $wait --name pc pc`)
	s.step(t, "it obeys the power button", `kilonova server stop $wait pc; log pc | grep -a 'GUEST POWEROFF'; kilonova server delete $wait pc`)
}

// timeStarts alternates starts through the API with those of virsh, and logs their ratios.
func (s *xenSite) timeStarts(t *testing.T) {
	s.step(t, "a server is off", `create --image pvh --network private idle; kilonova server power-off $wait idle`)
	id := s.step(t, "it has an ID", `id_of server idle`)
	var ratios []float64
	for range 5 {
		ours, err := strconv.ParseFloat(s.step(t, "it starts", `time_start idle`), 64)
		must(t, err)
		theirs, err := strconv.ParseFloat(s.hosts[0].value(t, "its twin starts", `. /mnt/xen.sh; time_virsh_start `+id), 64)
		must(t, err)
		t.Logf("%.0f ms, and %.0f ms with virsh", ours, theirs)
		ratios = append(ratios, ours/theirs)
	}
	s.step(t, "it is deleted", `kilonova server delete $wait idle`)
	slices.Sort(ratios)
	t.Logf("start ratios: %.3f", ratios)
}

func (s *xenSite) move(t *testing.T) {
	s.step(t, "a guest boots from a shared volume, with GRUB", `
		openstack volume create --size 1 --type shared --image grub root; await 600 is volume root available
		create --volume root --network private mobile; await 900 counted mobile`)
	s.addHost(t)
	s.step(t, "it migrates live, with its NIC", `
		continues mobile kilonova server migrate --live --host host2 $wait mobile; on mobile host2
		guest mobile 'dhcp eth0; ip address show eth0' | grep "inet $(address_of mobile)"
		intact mobile; kilonova server delete $wait mobile`)
	s.step(t, "a guest with a local disk migrates only cold", `
		create --image pvh --network private --availability-zone nova:host2 local
		refused 'live migration with local disks' kilonova server migrate --live --host host1 $wait local
		reboots local kilonova server migrate --host host1 $wait local; kilonova server confirm $wait local; on local host1
		kilonova server delete $wait local`)
}
