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

// trimReplica has a replicated guest discard data on each host. The daemons free the blocks below QEMU.
func trimReplica(t *testing.T, host1, host2 *host) {
	for _, h := range []*host{host1, host2} {
		id := h.value(t, "a replicated server has written 8 MiB", `
			kilonova server create --image tiny --flavor tiny --network none --property kilonova:replicas=2 --host `+h.name+` $wait trimmed
			await 600 replicated trimmed
			id=$(id_of server trimmed)
			for at in {512..519}; do guest_io $id vda "write -P 1 ${at}M 1M"; done
			echo $id`)
		stepOnAll(t, []*host{host1, host2}, "its copy has the data", `root_disk_takes `+id+` -ge 8`)
		// Blocks that were just written keep their space. The unused ones beside them cause a checkpoint, so a later discard frees all.
		h.step(t, "the guest discards the data", `
			confined `+id+`
			trim() { guest_io `+id+` vda 'discard 512M 32M' && root_disk_takes `+id+` -le 2; }
			await 900 trim`)
		stepOnAll(t, []*host{host1, host2}, "its copy has freed the space", `await 600 root_disk_takes `+id+` -le 2`)
		h.step(t, "it is still replicated, and is deleted", `replicated trimmed; kilonova server delete $wait trimmed`)
	}
}
