# Shell functions for the site of the SAN test: the array, the switches and the witness. $site is its directory.
wait="--wait --timeout 10m"
iqn=iqn.2027-01.example:array

# lun NUMBER prints the WWID that tgt gives a LUN of its first target.
lun() { printf '360000000000000000e0000000001%04x' "$1"; }
array() { tgtadm --lld iscsi "$@"; }

# add_lun NUMBER [OPTION...] exports the file lunNUMBER.
add_lun() {
	array --op new --mode logicalunit --tid 1 --lun "$1" --backing-store "$site/lun$1" "${@:2}"
	array --op update --mode logicalunit --tid 1 --lun "$1" --params thin_provisioning=1
}

# Each host has a cable for the cluster, and one for each of the array's two portals.
wire() {
	local pair suffix name
	for pair in :192.0.2.1 a:198.51.100.1 b:203.0.113.1; do
		suffix=${pair%:*}
		ip link add "switch$suffix" type bridge
		ip address add "${pair#*:}/24" dev "switch$suffix"
		ip link set "switch$suffix" up
		for name in host1 host2; do
			ip tuntap add "$name$suffix" mode tap
			ip link set "$name$suffix" master "switch$suffix" up
		done
	done
}
unplug() { ip link set "$1" nomaster; }
plug() { ip link set "$1" master "switch${1#host?}"; }

# The verification's guest prints "start N" with the count that it found on its disk, and then "count N" after each
# write that it has read back. last SERVER WORD prints the last such number.
last() {
	local hex
	hex=$(kilonova server console-log "$1" | tr -d '\r' | sed -n "s/^$2 \([0-9a-f]\{8\}\)\$/\1/p" | tail -n 1)
	[ -n "$hex" ] && echo $((16#$hex))
}
past() { [ "$(last "$1" count)" -gt "$2" ]; }

# writes SERVER waits for further writes, and fails if the guest has lost one.
writes() {
	await 300 past "$1" "$(await 300 last "$1" count)"
	! kilonova server console-log "$1" | grep -a '^lost'
}

# found SERVER COUNT waits until a guest has booted from a disk with at least that count.
found() {
	writes "$1"
	[ "$(last "$1" start)" -ge "$2" ] || { echo "it found $(last "$1" start), want $2" && return 1; }
}

started_between() { [ "$(last "$1" start)" -ge "$2" ] && [ "$(last "$1" start)" -le "$3" ]; }

api() { curl -sS --fail-with-body --cacert "$OS_CACERT" -H "X-Auth-Token: $OS_TOKEN" -H 'Content-Type: application/json' "https://192.0.2.1:8774$1" -d "$2"; }
on() { kilonova server show "$1" | grep -E "^Host +$2\$"; }
pool_shows() { kilonova pool show "${2:-array}" | grep -E "$1"; }
root_of() { kilonova server show "$1" | sed -n 's/^Volumes *//p'; }

# volumes prints the logical volumes as LVM finds them in a copy of the LUN's metadata, with no cluster.
volumes() {
	local device
	device=$(losetup --find --show --read-only "$site/lun1")
	lvs --foreign --devices "$device" --readonly --driverloaded n --noheadings --options lv_name 2>/dev/null
	losetup --detach "$device"
}
layers() { same "$1" "$(volumes | wc -l)"; }
