# Shell functions for the test of the bridge recipes. The namespace "switch" is the other end of the
# bond and the provider network's gateway. The namespace "guest" is attached as a flat network is.
gateway=203.0.113.1
own=192.0.2.11

# await SECONDS COMMAND... repeats a command until it succeeds.
await() {
	local end=$((SECONDS + $1))
	shift
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || fail "timed out: $*"
		sleep 1
	done
}

fail() {
	echo "$1"
	ip -details address
	cat /proc/net/bonding/* || true
	journalctl --lines 40 --output cat
	exit 1
}

nic() { basename "$(dirname "$(grep -lx "52:54:00:00:$1" /sys/class/net/*/address)")"; }

# cable names the NICs, gives the host its own address, and builds the switch.
cable() {
	ip link set "$(nic 00:01)" name mgmt
	ip address add $own/24 dev mgmt
	ip link set mgmt up
	printf '[device-mgmt]\nmatch-device=interface-name:mgmt\nmanaged=0\n' >/etc/NetworkManager/conf.d/mgmt.conf
	modprobe bonding max_bonds=0
	ip netns add switch
	ip -n switch link add lag type bond mode 802.3ad miimon 100 lacp_rate fast
	for i in 1 2; do
		ip link set "$(nic 01:0$i)" name eno$i
		ip link set "$(nic 02:0$i)" netns switch name port$i
		ip -n switch link set port$i master lag
	done
	ip -n switch address add $gateway/24 dev lag
	ip -n switch link set lag up
}

answers() { ip netns exec guest ping -c 1 -W 2 "$@"; }
aggregated() { grep -q 'Number of ports: 2' /proc/net/bonding/bond0 && [ "$(cat /sys/class/net/br0/brif/bond0/state)" = 3 ]; }

# isolate stands in for the daemon (provider.Isolate), which leaves a bridge with an address or a route alone.
isolate() {
	[ -z "$(ip -4 -oneline address show dev br0; ip -6 -oneline address show dev br0 scope global)" ] || fail "the recipe gives br0 an address"
	[ -z "$(ip -4 route show dev br0; ip -6 route show dev br0 | grep -v 'proto kernel')" ] || fail "the recipe gives br0 a route"
	sysctl -q net.ipv6.conf.br0.disable_ipv6=1 net.ipv4.conf.br0.arp_ignore=1 net.ipv4.conf.br0.rp_filter=2
}

# check_bridge attaches a guest to br0.
check_bridge() {
	await 180 aggregated
	isolate
	[ "$(cat /sys/class/net/br0/bridge/stp_state)" = 0 ] || fail "spanning tree is on"
	ip netns add guest
	ip link add knu0123456789ab address fe:ff:ff:ff:ff:ff type veth peer name eth0 netns guest
	sysctl -q net.ipv6.conf.knu0123456789ab.disable_ipv6=1
	ip netns exec guest sysctl -q net.ipv6.conf.eth0.accept_dad=0
	ip -n guest address add 203.0.113.7/24 dev eth0
	ip -n guest link set eth0 up
	ip link set knu0123456789ab master br0 up
	await 10 grep -qx 3 /sys/class/net/br0/brif/knu0123456789ab/state
	await 120 answers $gateway

	local link
	for link in br0 knu0123456789ab; do
		[ -z "$(ip -oneline address show dev $link)" ] || fail "$link has an address"
	done
	# The guest sends to the host's own address, with the bridge's MAC so that it needs no ARP.
	ip -n guest route add $own dev eth0
	ip -n guest neighbour add $own lladdr "$(cat /sys/class/net/br0/address)" dev eth0
	local before
	before=$(echo_requests)
	answers $own >/dev/null || true
	answers -6 ff02::1%eth0 >/dev/null || true
	[ "$(echo_requests)" = "$before" ] || fail "the guest's packets reach the host"
	if systemctl --quiet is-active NetworkManager; then
		nmcli --get-values GENERAL.STATE device show knu0123456789ab | grep -q unmanaged || fail "NetworkManager manages the guest's port"
	fi
}

echo_requests() { nstat --ignore --noupdate --zeros IcmpInEchos Icmp6InEchos | awk '/Echos/ { print $2 }'; }

# check_failover NIC expects traffic to pass after the NIC has lost its carrier.
check_failover() {
	await 30 grep -qx 0 "/sys/class/net/$1/carrier"
	await 120 answers $gateway
}

# start_manager UNIT returns when the manager takes commands.
start_manager() {
	systemctl start "$1"
	if [ "$1" = NetworkManager ]; then await 300 nmcli general permissions; fi
}

# stop_manager UNIT leaves the links as they are after a boot.
stop_manager() {
	local link
	if [ "$1" = systemd-networkd ]; then systemctl stop systemd-networkd.socket; fi
	systemctl stop "$1"
	rm -rf /run/NetworkManager /run/network/ifstate*
	for link in knu0123456789ab br0 bond0; do ip link delete $link 2>/dev/null || true; done
	ip netns delete guest 2>/dev/null || true
	ip link set eno1 down
	ip link set eno2 down
}

remove_recipes() { rm -f /etc/network/interfaces.d/* /etc/systemd/network/* /etc/NetworkManager/system-connections/*; }
