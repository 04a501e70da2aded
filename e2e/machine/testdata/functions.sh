# Shell functions for the steps that the test runs on its hosts.
export DEBIAN_FRONTEND=noninteractive HOME=/root
data=/var/lib/kilonova
shared=/srv/shared
exported=/srv/export
wait="--wait --timeout 15m"

# await SECONDS COMMAND... repeats a command until it succeeds, and prints the last attempt's output.
await() {
	local end=$((SECONDS + $1)) output
	shift
	until output=$("$@" 2>&1); do
		if [ $SECONDS -ge $end ]; then
			echo "timed out: $*: $output"
			return 1
		fi
		sleep 5
	done
	echo "$output"
}

# configure NAME ADDRESS [NIC] names the host and puts that NIC, or its only one, into the bridge br0.
configure() {
	local nic
	echo "$1" >/etc/hostname
	hostname "$1"
	printf '127.0.0.1 localhost\n192.0.2.11 host1\n192.0.2.12 host2\n' >/etc/hosts
	udevadm settle --timeout=600 # udev may still be about to rename the NIC.
	nic=${3:-$(basename /sys/class/net/e*)}
	ip link add br0 address "$(cat "/sys/class/net/$nic/address")" type bridge
	ip link set "$nic" master br0 up
	ip address add "$2/24" dev br0
	ip link set br0 up
	# libvirt compiles a guest's profile several times at each start. Without these two passes the
	# rules are the same, and compiling takes a quarter of the time.
	[ ! -d /etc/apparmor ] || printf 'Optimize=no-expr-simplify\nOptimize=no-minimize\n' >>/etc/apparmor/parser.conf
}

# export_directory OPTION exports the directory over NFS, with root_squash or no_root_squash.
export_directory() {
	mkdir -p $exported
	echo "$exported 192.0.2.0/24(rw,sync,no_subtree_check,$1)" >/etc/exports
	systemctl start nfs-server
	exportfs -r
}

# sharing NODE succeeds if the node offers shared volumes.
sharing() { shows "$1" CUSTOM_KILONOVA_SHARED_VOLUMES; }

# reports NODE PATTERN succeeds if the node names that problem and offers no shared volumes.
reports() { shows "$1" "$2" && ! sharing "$1"; }

mount_directory() {
	mkdir -p $shared
	mount -t nfs -o vers=4.2,hard host1:$exported $shared
}

id_of() { kilonova "$1" show "$2" | sed -n 's/^ID *//p'; }
is() { kilonova "$1" show "$2" | grep -x "Status *$3"; }
replicated() { kilonova server show "$1" | grep -E '^Replica +current'; }
shows() { kilonova node show "$1" | grep -E "$2"; }
process() { cat "/run/libvirt/qemu/instance-$1.pid"; }
enforced() { grep -x "$1 (enforce)" /sys/kernel/security/apparmor/profiles; }

# new_token prints a token of the administrator. It works on the first node.
new_token() {
	field() { sed -n "s/^ *$1: *//p" $data/clouds.yaml | tr -d \'\"; }
	curl -sS --fail --cacert $data/ca.pem -D - -o /dev/null -H 'Content-Type: application/json' "$(field auth_url)/auth/tokens" -d '{"auth": {
		"identity": {"methods": ["password"], "password": {"user": {"name": "'"$(field username)"'", "domain": {"id": "default"}, "password": "'"$(field password)"'"}}},
		"scope": {"project": {"name": "'"$(field project_name)"'", "domain": {"id": "default"}}}}}' | tr -d '\r' | sed -n 's/^x-subject-token: //Ip'
}

# use_token ADDRESS TOKEN makes later steps use a token, because checking a password takes seconds here.
use_token() { echo "export OS_AUTH_URL=https://$1:8774/identity/v3 OS_TOKEN=$2 OS_CACERT=$data/ca.pem" >/root/openrc; }
[ ! -e /root/openrc ] || . /root/openrc

# compute PATH [CURL-OPTION...] sends a request to the Compute API, for what the command line does not offer.
compute() {
	curl -sS --fail-with-body --cacert "$OS_CACERT" -H "X-Auth-Token: $OS_TOKEN" -H 'OpenStack-API-Version: compute 2.91' \
		-H 'Content-Type: application/json' "${OS_AUTH_URL%/identity*}/compute/v2.1$1" "${@:2}"
}
post() { compute "$1" -d "$2"; }

# neutron PATH BODY posts to the Networking API.
neutron() {
	curl -sS --fail-with-body --cacert "$OS_CACERT" -H "X-Auth-Token: $OS_TOKEN" -H 'Content-Type: application/json' \
		"${OS_AUTH_URL%/identity*}/network/v2.0$1" -d "$2"
}

# counts SERVER waits until a guest that runs the boot sector has printed another line.
counts() {
	local before
	before=$(await 600 last_count "$1")
	await 300 counted_past "$1" "$before"
}
last_count() { kilonova server console-log "$1" | grep -a 'kilonova guest count' | tail -n 1; }
counted_past() { last_count "$1" | grep -avxF "$2"; }

# attach SERVER VOLUME
attach() {
	post "/servers/$(id_of server "$1")/os-volume_attachments" '{"volumeAttachment": {"volumeId": "'"$(id_of volume "$2")"'"}}'
	await 300 is volume "$2" in-use
}

# create_from_volume SERVER VOLUME HOST
create_from_volume() {
	post /servers '{"server": {"name": "'"$1"'", "flavorRef": "'"$(id_of flavor tiny)"'", "networks": "none", "host": "'"$3"'",
		"block_device_mapping_v2": [{"boot_index": 0, "uuid": "'"$(id_of volume "$2")"'", "source_type": "volume", "destination_type": "volume"}]}}'
}

# restart_daemon fails unless the daemon stops by itself, before systemd has to kill it.
restart_daemon() {
	systemctl stop kilonova
	systemctl show --property Result kilonova | empty grep -vx Result=success
	systemctl start kilonova
}

set_virt_type() {
	echo "KILONOVA_VIRT_TYPE=$1" >>/etc/default/kilonova
	restart_daemon
	await 300 shows "$(hostname)" "\"accelerator\": \"$1\""
}

# unshelve ID HOST
unshelve() {
	post "/servers/$1/action" '{"unshelve": {"host": "'"$2"'"}}'
	await 900 is server "$1" ACTIVE
}

# confined ID checks that the server's QEMU has its own AppArmor profile and does not run as root.
confined() {
	local pid label user
	pid=$(process "$1")
	label=$(tr -d '\0' <"/proc/$pid/attr/current") user=$(stat -c %U "/proc/$pid")
	echo "$label as $user"
	[ "$label" = "libvirt-$1 (enforce)" ] && [ "$user" = libvirt-qemu ]
}

# tpm_confined ID checks the same of the server's swtpm.
tpm_confined() {
	local label user
	read -r user label < <(ps -o user= -o label= -p "$(pgrep -f "^/usr/bin/swtpm .*$1")")
	echo "$label as $user"
	[[ $label == *"(enforce)" && $user != root ]]
}

# has_firmware_state ID checks that QEMU has the UEFI variables open for writing, and that the TPM
# has a state that swtpm owns.
has_firmware_state() {
	ls -l "/proc/$(process "$1")/fd" | grep "^lrw.* $data/instances/$1/nvram.fd"
	find "/var/lib/libvirt/swtpm/$1" -name tpm2-00.permall -size +0 ! -user root | grep .
}

has_shared_file() { ls -l "/proc/$(process "$1")/fd" | grep " $shared/"; }

# accelerated ID checks that the server's QEMU has a vCPU in KVM.
accelerated() { ls -l "/proc/$(process "$1")/fd" | grep kvm-vcpu; }

# cpus_of ID THREAD prints the CPUs that the threads of a server's QEMU with that name may run on.
cpus_of() {
	grep -lx "$2" "/proc/$(process "$1")"/task/*/comm | sed 's/comm$/status/' | xargs sed -n 's/^Cpus_allowed_list:\s*//p' | sort -u | paste -sd/
}

# pci_address PATH prints the address of the PCI function that a disk or a NIC in /sys belongs to.
pci_address() { realpath "$1" | grep -oE '0000:..:..\..' | tail -n 1; }

device_is() { kilonova node devices host1 | grep "^$1 .*$2"; }
nothing_claimed() { ! kilonova device list | grep 'in.use' && kilonova node cells host1 | grep -E '^1 .* 3 +3 +128 of 128 free'; }

# refused PATTERN COMMAND... succeeds if the command fails with that message.
refused() {
	local output
	if output=$("${@:2}" 2>&1); then
		echo "not refused: $output"
		return 1
	fi
	echo "$output"
	[[ $output == *"$1"* ]]
}

same() { [ "$1" = "${2-}" ] || { echo "got \"${2-}\", want \"$1\"" && return 1; }; }

# empty COMMAND... succeeds if the command prints nothing, whatever its exit status.
empty() {
	local output
	output=$("$@" 2>&1) || true
	echo "$output"
	[ -z "$output" ]
}

leftovers() {
	find $data/instances $data/volumes -mindepth 1
	find $shared -type f -size +4k
	pgrep -a qemu-system
	pgrep -a swtpm
}

# denials prints what AppArmor has denied. A journal without any of its messages proves nothing.
# Debian's profile does not let swtpm read OpenSSL's configuration, which it does not need.
denials() {
	journalctl --boot --output cat _TRANSPORT=kernel _TRANSPORT=audit >/tmp/journal
	grep -q 'apparmor="STATUS"' /tmp/journal || echo "the journal has no messages from AppArmor"
	grep -E 'apparmor="(DENIED|ALLOWED)"' /tmp/journal | grep -v 'name="/etc/ssl/openssl.cnf" .*comm="swtpm"' | sort -u
}

# configure_for_san NAME ADDRESS is configure for a host with two more NICs, which lead to an array.
configure_for_san() {
	local number=${1#host}
	nic() { udevadm settle --timeout=600 && grep -lx "52:54:00:00:0$1:0$number" /sys/class/net/e*/address | cut -d/ -f5; }
	configure "$1" "$2" "$(nic 0)"
	ip address add "198.51.100.1$number/24" dev "$(nic 1)"
	ip address add "203.0.113.1$number/24" dev "$(nic 2)"
	ip link set "$(nic 1)" up
	ip link set "$(nic 2)" up
	echo "InitiatorName=iqn.2027-01.example:$1" >/etc/iscsi/initiatorname.iscsi
	systemctl restart iscsid
}

mount_directory_of_host1() {
	[ "$(hostname)" != host1 ] || export_directory no_root_squash
	await 300 mount_directory
}

device_of() { echo "/sys/dev/block/$(stat -c %Hr:%Lr "$1")"; }
paths_of() { grep -lx "naa.${1#3}" /sys/block/sd*/device/wwid | cut -d/ -f4 | sed 's,^,/dev/,'; }

# guest_io ID DISK COMMAND has a guest's QEMU run a command of qemu-io on a virtio disk. QEMU logs its output.
guest_io() {
	local alias log=/var/log/libvirt/qemu/instance-$1.log
	alias=$(virsh dumpxml "$1" --xpath "//disk[target/@dev='$2']/alias" | cut -d'"' -f2)
	empty virsh qemu-monitor-command --hmp "$1" "qemu-io -d /machine/peripheral/$alias/virtio-backend \"$3\""
	await 30 sh -c "tail -n 2 $log | grep '^\(read\|wrote\|discard\) \([0-9]*\)/\2 bytes'"
	! grep 'failed' "$log"
}

# root_disk_takes ID OPERATOR MIB compares the space that a server's root disk takes on this host.
root_disk_takes() {
	local used
	used=$(($(stat -c %b $data/instances/"$1"/disks-*/disk.root) / 2048))
	echo "$used MiB"
	[ $used "$2" "$3" ]
}

new_directory() { mkdir $shared/"$1" && echo "$shared/$1"; }
has_backups() { [ "$(kilonova backup list --target "$1" | grep -c available)" -ge "$2" ]; }
started_with_overlay() { grep "$data/instances/$1/disks-[0-9]*/disk.overlay-" "/var/log/libvirt/qemu/instance-$1.log"; }
overlays_of() { ls -l "/proc/$(process "$1")/fd" | grep /disk.overlay-; }

# no_unit_fails first starts the units again that have only run out of time, as on a busy emulated host.
no_unit_fails() {
	local unit
	for unit in $(systemctl --failed --plain --no-legend | cut -d' ' -f1); do
		[ "$(systemctl show --value --property Result "$unit")" != timeout ] || systemctl start "$unit"
	done
	empty systemctl --failed --no-legend
}
