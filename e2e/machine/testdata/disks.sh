# The steps of the tests of a host's disks. Disks are named by their serial numbers.
set -E
trap '[ $BASH_SUBSHELL != 0 ] || echo "line $LINENO failed: $BASH_COMMAND"' ERR
pools=/srv/kilonova-pools

disk() { lsblk --nodeps --paths --raw --output SERIAL,NAME | sed -n "s/^$1 //p"; }
add() { kilonova pool add "$1" --node host1 --device "$(disk "$2")" ${3:+--device "$(disk "$3")"}; }
finds() { { kilonova cluster check || true; } | grep -E "$1"; }
logged() { same "$1" "$(kilonova events --action "$2" | grep -cF "$2")"; }
has() { grep -qE "$1" /tmp/output || { echo "nothing matches $1" && return 1; }; }
sectors_written() { for serial; do awk '{ print $7 }' "/sys/block/$(basename "$(disk "$serial")")/stat"; done; }

# The daemon gets a mount namespace of its own, from which no mount would reach libvirt.
create_cluster() {
	systemctl is-system-running --wait || true
	configure host1 192.0.2.11
	mkdir -p /etc/systemd/system/kilonova.service.d
	printf '[Service]\nTimeoutSec=20min\nPrivateMounts=yes\n' >/etc/systemd/system/kilonova.service.d/test.conf
	dpkg --install /mnt/kilonova.deb >/dev/null
	kilonova node init --bind 127.0.0.1 --virt-type kvm --shutdown-timeout 5s --token-life 12h --enrol-only >/dev/null
	systemctl start kilonova
	await 900 shows host1 '"kvm": true'
	use_token 127.0.0.1 "$(new_token)"
}

list_disks() {
	mkswap --quiet "$(disk used)"
	udevadm trigger --settle "$(disk used)"
	kilonova node disks host1 | tee /tmp/output
	has ' system .* system +local .*unknown +no SMART'
	has 'QEMU NVMe Ctrl +single +3.* GiB +nvme +empty .* ok'
	has ' left .* empty .* ok'
	has ' used .* signature .*swap'
}

refuse_disks() {
	local before
	before=$(sectors_written left used)
	refused 'in use for /' add fast system
	refused '(swap)' add fast left used
	refused 'built-in' add local left
	same "$before" "$(sectors_written left used)"
	[ ! -e $pools ]
}

add_pools() {
	add fast single
	add lost doomed
	refused 'already has the pool' add fast left
	refused 'in use for' add other single
	ln -s /bin/false /usr/local/sbin/mkfs.xfs
	refused 'repeat the command' add safe left right
	rm /usr/local/sbin/mkfs.xfs
	kilonova node disks host1 | grep ' left .* holder'
	add safe left right
	kilonova node disks host1 | tee /tmp/output
	has ' single .* pool +fast'
	has ' right .* pool +safe'
}

start_guest() {
	kilonova image create --disk-format raw --file /mnt/tiny.raw tiny >/dev/null
	kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny >/dev/null
	kilonova server create guest --image tiny --flavor tiny --network none --pool safe $wait >/dev/null
	counts guest
	confined "$(id_of server guest)"
	ls -l "/proc/$(process "$(id_of server guest)")/fd" | grep " $pools/safe/"
	empty denials
}

fill_and_unmount() {
	fallocate --length 2400M $pools/fast/filler
	await 120 finds 'host1: pool fast is 8.% full'
	fallocate --offset 2400M --length 350M $pools/fast/filler
	await 120 finds 'host1: pool fast is 9.% full'
	rm $pools/fast/filler
	await 120 logged 1 storage_pool.space_recovered
	logged 1 storage_pool.space_low
	logged 1 storage_pool.space_critical
	await 60 umount $pools/fast
	await 120 finds 'host1: pool fast cannot be used'
	empty ls -A $pools/fast
	systemctl start $pools/fast
	await 120 logged 1 storage_pool.recovered
	logged 1 storage_pool.unavailable
	await 600 grep -x idle /sys/block/md*/md/sync_action
}

# This image waits 20 minutes for a device that the boot needs.
survive_reboot() {
	await 600 systemctl is-active multi-user.target
	mountpoint $pools/fast
	await 300 mountpoint $pools/safe
	await 300 finds 'host1: mirror /dev/md.* of pool safe is degraded, and has only /dev/sda'
	await 120 finds 'host1: pool lost cannot be used'
	await 600 finds 'serial number single\) is failing: reliability is degraded'
	kilonova node disks host1 | tee /tmp/output
	has ' single .* pool +fast .*failing'
	counts guest
	curl -sS --cacert "$OS_CACERT" -H "X-Auth-Token: $OS_TOKEN" https://127.0.0.1:8774/metrics >/tmp/output
	has '^kilonova_storage_alert\{kind="disk",node="host1"\} 2'
	has '^kilonova_pool_free_bytes\{pool="safe"\}'
}

repair_mirror() {
	mdadm "$(findmnt --noheadings --output SOURCE $pools/safe)" --remove failed --add "$(disk spare)"
	await 600 logged 1 node.mirror_recovered
	logged 1 node.mirror_degraded
	logged 1 node.disk_failing
	kilonova events --action storage_pool.,node.disk,node.mirror
}

free_disk() {
	kilonova pool remove fast
	systemctl stop $pools/fast
	wipefs --all "$(disk single)"
	add fast single
}
