package machine

import "testing"

// keepReplica takes a replicated server through what uses new processes, sockets and files, which
// systemd and AppArmor must allow: a daemon restart, a swap of roles, a reboot and a rollback.
func keepReplica(t *testing.T, from, to *host) {
	from.step(t, "a server has a current replica", `
		kilonova server create --image tiny --flavor tiny --network none --property kilonova:replicas=2 --host `+from.name+` $wait kept
		await 600 replicated kept`)
	from.step(t, "the relay outlives the service", `systemctl stop kilonova; pgrep -f 'kilonova node rela[y]'`)
	from.step(t, "the next daemon takes over", `
		systemctl start kilonova
		await 300 empty pgrep -f 'kilonova node rela[y]'
		await 600 replicated kept`)
	to.step(t, "the server migrates onto its replica", `
		kilonova server migrate kept --live $wait
		confined $(id_of server kept); counts kept; await 600 replicated kept`)
	to.step(t, "it has a snapshot", `kilonova snapshot create kept before`)
	to.step(t, "it reboots", `kilonova server reboot --hard $wait kept; counts kept; await 600 replicated kept`)
	to.step(t, "it is rolled back", `kilonova snapshot rollback kept before; counts kept; await 600 replicated kept`)
	to.step(t, "it is deleted", `kilonova server delete $wait kept`)
}
