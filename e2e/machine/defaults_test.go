package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The guests are network namespaces, because nested ones would take many minutes and use the same tunnels.
const (
	simulatedGuests = ` --driver sim --sim-networks --token-life 12h --enrol-only; systemctl start kilonova`

	createGuests = `
		await 600 shows host2 '"status": "enabled"'
		use_token 192.0.2.11 $(new_token); . /root/openrc
		create() { neutron "/$1s" "{\"$1\": {$2}}" | grep -oE '"id": ?"[^"]+' | head -n 1 | sed 's/.*"//'; }
		network=$(create network '"name": "private", "provider:network_type": "vxlan"')
		create subnet '"network_id": "'$network'", "ip_version": 4, "cidr": "10.0.1.0/24"'
		kilonova image create --disk-format raw --file /mnt/tiny.raw tiny
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny
		for n in 1 2; do
			port=$(create port '"port_security_enabled": false, "mac_address": "fa:16:3e:00:00:0'$n'", "network_id": "'$network'",
				"fixed_ips": [{"ip_address": "10.0.1.1'$n'"}]')
			kilonova server create --image tiny --flavor tiny --port $port --host host$n $wait guest$n
		done`

	// plugGuest gives the host's guest its NIC, and a service that answers with several full packets.
	plugGuest = `
		nic=$(await 300 sh -c "ip -br link | grep -oE '^kng[0-9a-f]+'") n=${name#host}
		ip netns add guest; ip link set $nic netns guest
		ip -n guest address add 10.0.1.1$n/24 dev $nic; ip -n guest link set $nic address fa:16:3e:00:00:0$n up
		printf ' plaintext %05000d\n' 0 >/run/answer
		systemd-run --property NetworkNamespacePath=/run/netns/guest systemd-socket-activate --listen 10.0.1.1$n:7 --inetd --accept /bin/cat /run/answer`

	askOtherGuest = `await 120 timeout 30 ip netns exec guest bash -c 'cmp /run/answer - </dev/tcp/10.0.1.12/7'`
)

// Two hosts are set up without any option for safety. Their cable carries no guest's data in plain text.
func TestMachine_DefaultsAreSafe(t *testing.T) {
	testenv.OnlyLong(t)
	deb := builtPackage(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	image, err := guest.BuildHost(ctx, lab.CacheDir(), guest.Debian13, dependencies(t, deb), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	cable := newTappedCable(t)
	host1, host2, files := newHost(1, t.TempDir()), newHost(2, t.TempDir()), hostFiles(t, map[string]string{"kilonova.deb": deb})
	both := []*host{host1, host2}
	for i, h := range both {
		h.machine = strings.Fields("qemu-system-x86_64 -machine pc,accel=tcg -cpu " + emulatedCPU) // This board has no watchdog.
		h.boot(t, image, files, fmt.Sprint("52:54:00:00:00:0", i+1), cable.ends[i], withoutAppArmor...)
	}
	stepOnAll(t, both, "the package is installed", `systemctl is-system-running --wait || true; configure $name $address; dpkg --install /mnt/kilonova.deb`)
	host1.step(t, "it is refused while libvirt-guests starts guests", `
		echo ON_BOOT=start >>/etc/default/libvirt-guests
		refused 'set ON_BOOT=ignore' kilonova node init --bind `+host1.address+` --enrol-only
		refused 'set ON_BOOT=ignore' kilonova node join `+host2.address+` --bind `+host1.address+` --enrol-only`)
	host1.step(t, "a cluster is created", `kilonova node init --bind `+host1.address+simulatedGuests)
	host1.try(t, "it has the software watchdog", `grep Software /sys/class/watchdog/watchdog0/identity`)
	token := host1.value(t, "there is a join token", `await 300 kilonova node token create | grep -o 'kn1[^ ]*'`)
	join := `kilonova node join ` + host1.address + ` --token ` + token + ` --bind ` + host2.address
	host2.step(t, "it cannot join without ESP", `
		echo 'install esp4 /bin/false' >/etc/modprobe.d/no-esp.conf
		refused 'the kernel lacks ESP' `+join+` --enrol-only
		rm /etc/modprobe.d/no-esp.conf`)
	frames := cable.capture(func() {
		host2.step(t, "it has joined", join+simulatedGuests)
		host1.step(t, "two guests share a private network", createGuests)
		stepOnAll(t, both, "its guest is up", plugGuest)
		host1.step(t, "the guests talk", askOtherGuest)
	})
	if slices.ContainsFunc(frames, hasPlainText) || slices.ContainsFunc(frames, isVXLAN) || !slices.ContainsFunc(frames, isESP) {
		t.Errorf("the capture of %d frames has plain text or VXLAN, or has no ESP", len(frames))
	}
	host1.step(t, "encryption is turned off", `kilonova cluster settings --tunnel-encryption off; await 300 empty ip xfrm state`)
	if !slices.ContainsFunc(cable.capture(func() { host1.step(t, "the guests talk", askOtherGuest) }), hasPlainText) {
		t.Error("the capture cannot show plain text")
	}
}
