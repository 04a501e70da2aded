package machine

import (
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// Two Debian 13 hosts and a witness share an iSCSI target over two paths. Each subtest leaves the pool
// empty, so -run can select one.
func TestSAN_TwoHostsShareALUN(t *testing.T) {
	testenv.OnlyLong(t)
	s := newSANSite(t)
	s.formCluster(t)
	s.addPool(t)
	t.Run("PathsMigrationAndFence", s.breakPathsAndAHost)
	t.Run("Layers", s.changeLayers)
	t.Run("Volumes", s.operateVolumes)
	t.Run("MovesAndBackups", s.moveAndBackUp)
	t.Run("LUNs", s.changeLUNs)
	t.Run("AppArmor", s.runConfined)
	if !t.Failed() {
		s.step(t, "no logical volume is left", `await 300 empty volumes`)
		stepOnAll(t, []*host{s.host1, s.host2}, "no map is left", `await 60 empty find /dev/kilonova -type b`)
	}
}

func (s *sanSite) addPool(t *testing.T) {
	s.step(t, "the array has a blank LUN and one with VMFS", `
		await 30 array --op new --mode target --tid 1 --targetname $iqn
		truncate --size 12G lun1; truncate --size 4G lun2
		printf '\x0d\xd0\x01\xc0' | dd of=lun2 bs=1M seek=1 conv=notrunc status=none
		add_lun 1; add_lun 2
		array --op new --mode account --user kilonova --password the-chap-secret
		array --op bind --mode account --tid 1 --user kilonova
		array --op bind --mode target --tid 1 --initiator-name iqn.2027-01.example:host1`)
	s.step(t, "a host that the array does not know, and a wrong secret, are named", `
		login() { echo "$1" | kilonova san login 198.51.100.1 203.0.113.1:3260 --user kilonova --password-file -; }
		refused 'refuses the CHAP user or secret' login another-secret
		refused 'offers no target to the initiator iqn.2027-01.example:host2' login the-chap-secret
		refused 'node host2: the host does not see the LUN' kilonova pool add array --san $(lun 1)
		array --op bind --mode target --tid 1 --initiator-name iqn.2027-01.example:host2
		login the-chap-secret`)
	s.step(t, "a LUN with VMFS is refused and not written", `
		before=$(stat -c %y lun2)
		refused VMFS kilonova pool add array --san $(lun 2)
		same "$before" "$(stat -c %y lun2)"`)
	t.Log(s.step(t, "the pool is added with a proved fence", `
		kilonova pool add array --san naa.$(lun 1 | cut -c2-)
		await 120 pool_shows '^Status +ready'
		pool_shows 'has proved'
		pool_shows '^host2 .*198.51.100.1.*203.0.113.1|^host2 .*203.0.113.1.*198.51.100.1'
		refused 'already the pool array' kilonova pool add again --san $(lun 1)`))
}

const createOnSAN = `kilonova server create --image counter --flavor tiny --network none --pool array $wait `

// runConfined is the only subtest with AppArmor, because an emulated host takes a minute for each profile.
func (s *sanSite) runConfined(t *testing.T) {
	s.host1.step(t, "AppArmor is on", `sed -i '/^security_driver/d' /etc/libvirt/qemu.conf; systemctl restart libvirtd; virsh capabilities | grep apparmor`)
	s.step(t, "a guest writes to the pool", `await 300 layers 0; await 300 shows host1 '"status": "enabled"'; `+createOnSAN+`--host host1 first; writes first`)
	id := s.step(t, "it has an ID", `id_of server first 2>/dev/null`)
	s.host1.step(t, "AppArmor confines it, and neither udev nor LVM looks into its volume", `confined `+id+`
		denials | empty grep -Ev 'profile="virt-aa-helper" name="/dev/kilonova/|/queue/zoned"' # Neither probe is needed.
		udevadm info --query property "$(device_of /dev/kilonova/array/*)" | grep -x DM_UDEV_DISABLE_DISK_RULES_FLAG=1
		[ -z "$(lvs --noheadings 2>/dev/null)" ]`)
	s.step(t, "it gets three snapshots", `for name in one two three; do kilonova snapshot create first $name; done; writes first; layers 4`)
	s.host1.step(t, "libvirt denies it writes to them, as after each change of a device", `virsh dumpxml `+id+` |
		/usr/lib/libvirt/virt-aa-helper --replace --uuid libvirt-`+id+`
		grep 'deny "/dev/kilonova/' /etc/apparmor.d/libvirt/libvirt-`+id+`.files`)
	s.step(t, "the oldest is merged all the same", `kilonova snapshot delete first one; await 600 layers 3; writes first
		kilonova server delete $wait first`)
}

func (s *sanSite) breakPathsAndAHost(t *testing.T) {
	s.step(t, "a protected guest writes to the pool", createOnSAN+`--host host1 --property kilonova:ha=true web; writes web`)
	s.step(t, "it outlasts the loss of each path", `
		for cable in host1a host1b; do
			unplug $cable; await 120 pool_shows '^host1 .* DOWN'; writes web
			plug $cable; await 180 pool_shows '^Status +ready'; writes web
		done`)
	s.step(t, "it migrates live with a snapshot", `kilonova snapshot create web one; kilonova server migrate web --live --host host2 $wait; on web host2; writes web; ! last web start`)
	s.host1.step(t, "its old map is gone", `await 60 empty find /dev/kilonova -type b`)
	s.failOver(t)
}

func (s *sanSite) failOver(t *testing.T) {
	count := s.step(t, "it has a count", `writes web >/dev/null; last web count 2>/dev/null`)
	must(t, s.host2.qemu.Signal(syscall.SIGSTOP))
	s.step(t, "it fails over from a frozen host, with its writes", `await 600 on web host1; await 600 is server web ACTIVE; found web `+count+`
		pool_shows 'fence of host2 is active'; unplug host2`)
	must(t, s.host2.qemu.Signal(syscall.SIGCONT))
	s.host2.step(t, "the thawed host reads the LUN, and can write nothing", `
		for disk in $(paths_of `+sanLUN1+`) /dev/mapper/$(multipath -l -v1 `+sanLUN1+`); do
			await 180 dd if=$disk of=/tmp/first bs=4k count=1 iflag=direct status=none
			refused 'Invalid exchange' dd if=/tmp/first of=$disk bs=4k oflag=direct conv=nocreat
		done`)
	s.step(t, "the host returns, and takes the guest again", `writes web; plug host2
		await 600 pool_shows '^Status +ready'; await 300 shows host2 '"status": "enabled"'
		kilonova server migrate web --live --host host2 $wait; writes web
		kilonova server delete $wait web`)
}

// changeLayers tells copies of a disk apart by the count that a guest finds on each.
func (s *sanSite) changeLayers(t *testing.T) {
	s.step(t, "a guest runs", `await 300 layers 0; `+createOnSAN+`--host host1 shop; writes shop`)
	s.step(t, "it gets two snapshots while it writes", `
		last shop count >before; kilonova snapshot create shop one; last shop count >after; writes shop
		kilonova snapshot create shop two; writes shop; layers 3`)
	s.step(t, "it is rolled back to the first", `
		kilonova server set shop --shutdown-timeout 0s
		kilonova snapshot rollback shop one --yes; await 300 is server shop ACTIVE
		await 300 started_between shop $(cat before) $(($(cat after) + 1)); writes shop`)
	s.step(t, "a clone of its running disk boots on the other host", `
		count=$(last shop count)
		api /volume/v3/volumes "{\"volume\": {\"name\": \"clone\", \"source_volid\": \"$(root_of shop)\"}}"
		await 300 is volume clone available
		kilonova server create --volume clone --flavor tiny --network none --host host2 $wait twin; found twin $count
		kilonova server delete $wait twin; await 120 kilonova volume delete clone`)
	s.step(t, "its disk grows, and all layers are merged under it", `
		kilonova volume extend $(root_of shop) --size 2 $wait; booted=$(last shop start)
		kilonova snapshot delete shop two; kilonova snapshot delete shop one; await 600 layers 1
		writes shop; same $booted $(last shop start)`)
	s.step(t, "it migrates, and starts again with its writes", `
		kilonova server migrate shop --live --host host2 $wait; writes shop; count=$(last shop count)
		kilonova server reboot shop --hard $wait; await 300 started_between shop $count 1000000; kilonova server delete $wait shop`)
}

const sanLUN1 = "360000000000000000e00000000010001"

func (s *sanSite) operateVolumes(t *testing.T) {
	s.step(t, "a guest runs", createOnSAN+`--host host1 db; writes db`)
	id := s.step(t, "it has an ID", `id_of server db 2>/dev/null`)
	s.step(t, "it pauses without any path, and resumes with one", `
		unplug host1a; unplug host1b
		await 120 pool_shows '^host1 .*(no path|not answer|cannot be read)'
		sleep 10; count=$(last db count); sleep 10; same $count $(last db count)
		plug host1a; plug host1b; writes db; same 0 $(last db start); await 180 pool_shows '^Status +ready'`)
	s.step(t, "a plain and an encrypted volume are attached and extended", `
		api /volume/v3/types '{"volume_type": {"name": "locked", "extra_specs": {"volume_backend_name": "array"}}}' >type.json
		api /volume/v3/types/$(python3 -c 'import json; print(json.load(open("type.json"))["volume_type"]["id"])')/encryption \
			'{"encryption": {"provider": "luks", "control_location": "front-end"}}'
		kilonova volume create --size 1 --pool array $wait plain; kilonova volume create --size 1 --type locked $wait secret
		for volume in plain secret; do kilonova volume attach $volume db $wait; kilonova volume extend $volume --size 2 $wait; done`)
	s.host1.step(t, "QEMU writes to the added parts", `for disk in vdb vdc; do
			same 2147483648 $(virsh domblkinfo `+id+` $disk | sed -n 's/^Capacity: *//p')
			guest_io `+id+` $disk 'write -P 0x5a 2047M 1M'; guest_io `+id+` $disk 'read -P 0x5a 2047M 1M'
		done`)
	s.step(t, "a snapshot of a volume in use becomes a volume", `
		kilonova volume snapshot create --volume plain $wait of-plain
		kilonova volume create --snapshot of-plain $wait copy; kilonova volume attach copy db $wait`)
	s.host1.step(t, "that has the data", `guest_io `+id+` vdd 'read -P 0x5a 2047M 1M'`)
	s.step(t, "all are deleted, and a new volume has none of their data", `
		kilonova server delete $wait db
		kilonova volume snapshot delete of-plain
		for volume in plain secret copy; do await 300 kilonova volume delete $volume; done
		await 300 empty volumes
		head -c 32M /dev/zero | tr '\0' x | dd of=lun1 bs=1M seek=68 conv=notrunc status=none
		kilonova volume create --size 1 --pool array $wait fresh
		cmp --bytes 32M --ignore-initial 68M:0 lun1 /dev/zero
		kilonova volume delete fresh`)
}

func (s *sanSite) moveAndBackUp(t *testing.T) {
	stepOnAll(t, []*host{s.host1, s.host2}, "it has a directory for backups", `mount_directory_of_host1`)
	s.step(t, "a guest's own disk moves into the pool and out of it, live", `
		kilonova server create --image counter --flavor tiny --network none --host host1 $wait app; writes app
		for pool in array local array; do kilonova server move-disks app --pool $pool; writes app; done
		same 0 $(last app start)`)
	s.step(t, "it is backed up and restored", `
		unset KILONOVA_DATA_DIR; OS_AUTH_URL=https://192.0.2.11:8774/identity/v3 # The witness lacks the directory.
		kilonova backup target add nas --dir /srv/shared
		count=$(last app count); kilonova backup create --server app --name one
		kilonova backup restore one --name restored --yes; found restored $count
		kilonova server delete $wait restored`)
	s.step(t, "it migrates cold", `
		count=$(last app count); kilonova server set app --shutdown-timeout 0s
		kilonova server migrate app --host host2 --yes $wait; kilonova server confirm app $wait; on app host2; found app $count
		kilonova server delete $wait app`)
	s.step(t, "a disk is imported", `
		echo "<domain type='kvm'><name>old</name><memory unit='MiB'>64</memory><vcpu>1</vcpu><os><type arch='x86_64'>hvm</type></os><devices>
			<disk type='file' device='disk'><driver type='raw'/><source file='$site/guest.raw'/><target dev='vda' bus='virtio'/></disk></devices></domain>" >old.xml
		kilonova import run old.xml --flavor tiny --pool array --name imported; writes imported
		kilonova server delete $wait imported
		for volume in $(kilonova volume list --columns id --no-header); do await 300 kilonova volume delete $volume; done`)
}

func (s *sanSite) changeLUNs(t *testing.T) {
	s.step(t, "a clone of the LUN is refused, and does not disturb the pool", `
		cp --sparse=always lun1 lun3; add_lun 3
		refused 'is a clone of the LUN' kilonova pool add clone --san $(lun 3)
		kilonova volume create --size 1 --pool array $wait beside; kilonova volume delete beside`)
	s.step(t, "a LUN with sectors of 4 KiB boots a guest", `
		mkdir thin; mount -t tmpfs -o size=300M thin thin; truncate --size 3G thin/lun4; ln -s thin/lun4 .; add_lun 4 --blocksize 4096
		kilonova pool add native --san $(lun 4); await 120 pool_shows '^Status +ready' native
		kilonova server create --image counter --flavor tiny --network none --pool native --host host2 $wait big; writes big
		refused 'of the 3 GiB needed' kilonova volume create --size 3 --pool native too-large`)
	s.step(t, "it pauses while the array is full, and loses no write", `
		kilonova server pause $wait big; kilonova snapshot create big one # Its next write needs new space.
		refused 'No space left' dd if=/dev/zero of=thin/filler bs=1M
		kilonova server unpause big; await 180 shows host2 'the pool native: guests are paused'
		count=$(last big count); sleep 10; same $count $(last big count)
		rm thin/filler; writes big; same 0 $(last big start); kilonova server delete $wait big`)
	s.step(t, "that pool grows with its LUN, and is removed", `
		truncate --size 6G lun4; array --op update --mode logicalunit --tid 1 --lun 4 --params online=0,path=$site/lun4,online=1
		kilonova pool grow native; await 120 pool_shows '^Size +5\.9' native
		await 120 kilonova volume create --size 4 --pool native $wait large; kilonova volume delete large
		await 300 kilonova pool remove native
		refused 'it had the pool native of this cluster' kilonova pool add native --san $(lun 4)`)
}
