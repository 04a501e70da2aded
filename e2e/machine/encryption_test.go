package machine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// The guests of the scenario. The client reaches the server only through a subport with the tag 7.
// It pings once, and then keeps one TCP connection, whose lines fill whole packets. Neither script
// returns, so the guests never start to count, which would overload the emulated hosts.
const (
	echoServer = `#!/bin/sh
nc -ll -p 7007 -e cat >/dev/null 2>&1 &
while sleep 5; do echo "PINGED $(awk '/^Icmp: [0-9]/ { print $n } /^Icmp: In/ { for (n = 1; $n != "InEchos"; n++); }' /proc/net/snmp)"; done >/dev/console
`
	echoClient = `#!/bin/sh
ln -s . /lib/modules/$(uname -r) && modprobe 8021q
ip link add link eth0 name eth0.7 type vlan id 7
ip link set eth0.7 address fa:16:3e:00:00:07 && dhcp eth0.7
{
	until nc 10.0.2.12 7007 </dev/null; do sleep 5; done
	ping -c 1 -W 60 -s 333 10.0.2.12
	n=0
	while sleep 3; do n=$((n + 1)) && printf '%s plaintext %03000d\n' $n 0; done | nc 10.0.2.12 7007 | while read -r n _; do echo "ECHOED $n"; done
	echo DISCONNECTED
} >/dev/console 2>&1
sleep 1d
`
	pingLength = 14 + 20 + 8 + 8 + 14 + 20 + 8 + 333 // of the client's ping in a tunnel

	// echoes waits until two more lines have come back on the connection.
	echoes = `
		echoed() { kilonova server console-log client 2>/dev/null | grep -aoE 'ECHOED [0-9]+' | tail -n 1 | cut -d' ' -f2; }
		passed() { [ $(echoed) -gt $(($1 + 1)) ]; }
		await 600 passed $(await 900 echoed)`
	pinged = `pinged() { kilonova server console-log server | grep -a PINGED | tail -n 1 | grep "PINGED $1\b"; }; await 300 pinged `
)

// encryptTunnels keeps one connection between guests on two hosts while encryption is turned on, its
// key is rotated, a host loses its keys, and the guest with the trunk moves.
func encryptTunnels(t *testing.T, cable *tappedCable, host1, host2 *host) {
	const settled = `settled() { kilonova cluster settings | grep -E "tunnel-encryption +$1$"; }; await 600 settled `
	const turnOff = `kilonova cluster settings --tunnel-encryption off; ` + settled + `'off +private networks are not encrypted between nodes'`
	host1.step(t, "encryption is turned off", turnOff)
	plain := cable.capture(func() {
		startEchoGuests(t, host1, host2)
		host1.step(t, "the client talks through its subport", echoes)
	})
	ping := slices.IndexFunc(plain, func(frame []byte) bool { return len(frame) == pingLength && isVXLAN(frame) })
	if ping < 0 || !slices.ContainsFunc(plain, hasPlainText) {
		t.Fatal("the capture lacks the guests' plain packets")
	}
	cable.send(1, plain[ping])
	host2.step(t, "without encryption, a forged packet reaches the guest", pinged+"2")

	host1.step(t, "encryption is turned on", `kilonova cluster settings --tunnel-encryption on; `+settled+`'on +private networks are encrypted between nodes'`)
	encrypted := cable.capture(func() { host1.step(t, "the connection continues", echoes) })
	if slices.ContainsFunc(encrypted, hasPlainText) || slices.ContainsFunc(encrypted, isVXLAN) || !slices.ContainsFunc(encrypted, isESP) {
		t.Errorf("the capture of %d frames has plain text or VXLAN, or has no ESP", len(encrypted))
	}
	cable.send(1, plain[ping])
	for _, frame := range encrypted {
		if isESP(frame) {
			cable.send(1, frame)
		}
	}
	host2.step(t, "forged and replayed packets are dropped", `
		await 60 grep -E '^XfrmInStateSeqError\s+[1-9]' /proc/net/xfrm_stat; sleep 15; `+pinged+"2")

	host1.step(t, "the key is rotated", `
		key() { kilonova cluster settings -o json | grep '"key":'; }
		first=$(key); other() { key | grep -vxF "$first"; }
		kilonova cluster settings --tunnel-key-lifetime 1m; await 600 other
		kilonova cluster settings --tunnel-key-lifetime 24h; `+echoes)
	host2.step(t, "it recovers from the loss of its keys", `ip xfrm state flush; `+echoes)
	host2.step(t, "the trunk moves live", `kilonova server migrate client --live --host `+host2.name+` $wait; `+echoes)
	host1.step(t, "encryption is turned off", turnOff)
	stepOnAll(t, []*host{host1, host2}, "it has no keys left", `await 300 empty ip xfrm state`)
	host1.step(t, "the connection was never lost", `kilonova server console-log client | empty grep -a DISCONNECTED; kilonova server delete $wait client server`)
}

func startEchoGuests(t *testing.T, host1, host2 *host) {
	host1.step(t, "two guests start, one with a trunk", `
		create() { neutron "/$1s" "{\"$1\": {$2}}" | grep -oE '"id": ?"[^"]+' | head -n 1 | sed 's/.*"//'; }
		private() {
			id=$(create network '"provider:network_type": "vxlan"')
			create subnet '"network_id": "'$id'", "ip_version": 4, "gateway_ip": null, "cidr": "'$1'"' >/dev/null
			echo '"port_security_enabled": false, "network_id": "'$id'"'
		}
		outer=$(private 10.0.1.0/24) inner=$(private 10.0.2.0/24)
		server=$(create port "$inner"', "fixed_ips": [{"ip_address": "10.0.2.12"}]')
		parent=$(create port "$outer") subport=$(create port "$inner"', "mac_address": "fa:16:3e:00:00:07"')
		create trunk '"port_id": "'$parent'", "sub_ports": [{"port_id": "'$subport'", "segmentation_type": "vlan", "segmentation_id": 7}]'
		cat >/tmp/server <<'EOF'`+"\n"+echoServer+`EOF
		cat >/tmp/client <<'EOF'`+"\n"+echoClient+`EOF
		kilonova image create --disk-format qcow2 --file /mnt/small.qcow2 echo
		kilonova server create --image echo --flavor small --port $server --user-data /tmp/server --host `+host2.name+` server
		kilonova server create --image echo --flavor small --port $parent --user-data /tmp/client --host `+host1.name+` $wait client`)
}

func hasPlainText(frame []byte) bool { return bytes.Contains(frame, []byte(" plaintext 000")) }

// carries reports whether a frame is an IPv4 packet of a protocol.
func carries(frame []byte, protocol byte) bool {
	return len(frame) > 38 && binary.BigEndian.Uint16(frame[12:]) == unix.ETH_P_IP && frame[23] == protocol
}

func isESP(frame []byte) bool { return carries(frame, unix.IPPROTO_ESP) }

func isVXLAN(frame []byte) bool {
	return carries(frame, unix.IPPROTO_UDP) && binary.BigEndian.Uint16(frame[36:]) == cluster.DefaultTunnelPort
}
