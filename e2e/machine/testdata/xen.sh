# Shell functions for the test of Xen, in addition to those of functions.sh.

# join_site ADDRESS TOKEN runs on a Xen host. host1 is also the NFS server.
join_site() {
	cp /mnt/kilonova /usr/bin
	echo 20000000 >/proc/self/timerslack_ns # See xen_init.sh.
	export GODEBUG=asyncpreemptoff=1
	if [ "$(hostname)" = host1 ]; then
		mkdir -p $exported
		echo "$exported 192.0.2.0/24(rw,sync,no_subtree_check,no_root_squash,fsid=1)" >/etc/exports
		mount -t nfsd nfsd /proc/fs/nfsd 2>/dev/null || { modprobe nfsd && mount -t nfsd nfsd /proc/fs/nfsd; }
		exportfs -r
		rpc.mountd --no-nfs-version 3
		rpc.nfsd --no-nfs-version 3 --grace-time 10
	fi
	mount_directory
	kilonova node join 192.0.2.1 --token "$2" --bind "$1" --virt-type xen --voter never --shared-dir $shared --reserved-memory-mib 64 --enrol-only
	setsid kilonova node run </dev/null >>/var/log/kilonova.log 2>&1 &
}

# The other functions run on the site.
enter_site() {
	data=$1
	export PATH=/mnt:$PATH:/usr/sbin HOME=/mnt KILONOVA_DATA_DIR=$data OS_CLIENT_CONFIG_FILE=$data/clouds.yaml
	cd /mnt
}

openstack() { command openstack --os-cloud kilonova "$@"; }

wire_xen_site() {
	ip link add switch type bridge
	ip address add 192.0.2.1/24 dev switch
	ip link set switch up
	for name in host1 host2; do
		ip tuntap add $name mode tap
		ip link set $name master switch up
	done
}

# furnish PVH-COMMAND-LINE HVM-COMMAND-LINE. A boot loader takes minutes to read Linux from an emulated
# Xen disk, so only the images grub and bios boot by themselves.
furnish() {
	await 120 shows site '"status": "enabled"'
	kilonova cluster settings --lease-stop 120s --lease-kill 20s
	kilonova image create --disk-format qcow2 --file small.qcow2 --public plain
	kilonova image create --disk-format qcow2 --file small.qcow2 --public --property hw_vm_mode=xen grub
	kilonova image create --disk-format raw --file tiny.raw --public --property img_hv_type=xen bios
	kilonova image create --disk-format aki --file kernel --public kernel
	kilonova image create --disk-format ari --file ramdisk --public ramdisk
	local linux="--disk-format raw --file root.raw --public --property kernel_id=$(id_of image kernel) --property ramdisk_id=$(id_of image ramdisk)"
	kilonova image create $linux --property "os_command_line=$1" --property hw_vm_mode=xen pvh
	kilonova image create $linux --property "os_command_line=$2" --property img_hv_type=xen hvm
	kilonova flavor create --vcpus 1 --ram 160 --disk 1 small
	kilonova flavor create --vcpus 1 --ram 192 --disk 2 large
	openstack network create private
	openstack subnet create --network private --subnet-range 10.0.0.0/24 private
}

create() { openstack server create --flavor small --config-drive true --property count-slowly=1 --wait "$@"; }
log() { kilonova server console-log "$1" 2>/dev/null | tr -d '\r'; }
on() { kilonova server show "$1" | grep -E "^(Host|Node) +$2"; }
address_of() { kilonova server show "$1" | grep -oE '10\.0\.0\.[0-9]+' | sed -n 1p; }

# The small guest prints "count N BOOT-ID" after each write to its root disk.
counted() { log "$1" | grep -aE '^count [0-9]+ [0-9a-f]{8}$' | tail -n 1; }
moved_on() { counted "$1" | grep -vxF "$2"; }
booted_since() { counted "$1" | grep -v " ${2##* }\$"; }

# continues SERVER COMMAND... checks that the same boot of the guest counts on after the command.
continues() {
	local before after
	before=$(await 600 counted "$1")
	"${@:2}"
	after=$(await 300 moved_on "$1" "$(counted "$1" || true)")
	same "${before##* }" "${after##* }"
	intact "$1"
}

# reboots SERVER COMMAND... checks that the command boots the guest, which finds all that it had counted.
reboots() {
	local before
	before=$(await 600 counted "$1")
	"${@:2}"
	await 600 booted_since "$1" "$before"
	found "$1" "$before"
	await 120 is server "$1" '\(ACTIVE\|VERIFY_RESIZE\)'
}

# found SERVER COUNT-LINE checks that the guest's last boot found that count on its disk.
found() {
	local count
	count=$(log "$1" | sed -n 's/.*GUEST BOOT boot=[0-9]* count=\([0-9]*\) .*/\1/p' | tail -n 1)
	echo "found $count after $2"
	[ "$count" -ge "$(cut -d' ' -f2 <<<"$2")" ] && intact "$1"
}
intact() { log "$1" | empty grep -aE 'GUEST (LOST|FOREIGN|UNWRITTEN|NODISK|NOCONFIG|NONIC)'; }

# guest SERVER COMMAND runs a command through the serial console, and has its output and status.
guest() {
	local name=c$RANDOM$RANDOM
	finished() { log "$1" | grep -a "GUEST DONE $name "; }
	kilonova server console "$1" <<<"do $name $2" >/dev/null 2>&1 &
	await 120 finished "$1" >/dev/null || true
	kill $! || true
	log "$1" | sed -n "s/.*GUEST SAID $name //p"
	finished "$1" | grep -q 'status=0$'
}

pings() { guest "$1" "ping -c 1 -W 5 ${*:2}"; }

# cannot_ping succeeds only if the guest has run the command.
cannot_ping() { guest "$1" "! ping -c 2 -W 3 ${*:2}"; }

# time_start SERVER prints the milliseconds from the request until the server is active, and powers it off again.
time_start() {
	local id began
	id=$(id_of server "$1")
	export OS_AUTH_URL=https://192.0.2.1:8774/identity/v3 OS_CACERT=$data/ca.pem OS_TOKEN=$(new_token)
	began=$(date +%s%3N)
	post "/servers/$id/action" '{"os-start": null}'
	for _ in {1..1500}; do
		[[ $(compute "/servers/$id") != *'"status":"ACTIVE"'* ]] || break
		sleep 0.1
	done
	echo $(($(date +%s%3N) - began))
	kilonova server power-off $wait "$1" >/dev/null 2>&1
}

# time_virsh_start ID does the same on the Xen host, with a copy of the definition. It leaves out the start of virsh itself.
time_virsh_start() {
	local began
	virsh dumpxml "$1" | sed '/<uuid>/d; /<metadata>/,/<\/metadata>/d; s/<name>instance-.*</<name>twin</' >/tmp/twin.xml
	virsh --quiet 'define /tmp/twin.xml; echo ready/; start twin; echo started/; destroy twin; undefine twin' |
		while read -r -d / line; do # virsh ends no line.
			[[ $line != *ready ]] || began=$EPOCHREALTIME
			[[ $line != *started ]] || echo $(((${EPOCHREALTIME/./} - ${began/./}) / 1000))
		done
}
