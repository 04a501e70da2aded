package machine

import "testing"

// restoreInstantly starts a server from its backup. Its QEMU opens an overlay and the daemon's socket, and
// later the restored disk. The host's QEMU must be one that gets instant restores.
func restoreInstantly(t *testing.T, h, other *host) {
	// A restore that ends before the start has begun needs no overlay. With 128 MiB the two take equally long.
	h.step(t, "a server has a backup that takes a while to restore", `
		kilonova backup target add near --dir $(new_directory near)
		kilonova server create --image tiny --flavor tiny --network none --host `+h.name+` $wait saved
		for at in {256..896..128}; do guest_io $(id_of server saved) vda "write -P 1 ${at}M 128M"; done
		kilonova backup create --server saved --target near --name saved
		kilonova server delete $wait saved`)
	id := h.value(t, "a new server starts from the backup", `
		kilonova node drain `+other.name+`
		kilonova backup restore saved --instant --name restored
		kilonova node undrain `+other.name+`
		id_of server restored`)
	h.step(t, "its QEMU has started on an overlay", `counts restored; confined `+id+`; started_with_overlay `+id)
	h.step(t, "it has the saved data, and writes to the restored disk", `
		await 600 empty overlays_of `+id+`
		guest_io `+id+` vda 'read -P 1 512M 128M'
		guest_io `+id+` vda 'write -P 2 512M 1M'`)
	h.step(t, "it is deleted", `kilonova server delete $wait restored; await 300 kilonova backup target remove near --force; rm -r $shared/near`)
}

// activateStandby takes the second host out of the cluster, and makes it a site of its own. There the daemon
// writes a server's disks twice, before any QEMU has had them.
func activateStandby(t *testing.T, first, second *host) {
	second.step(t, "it has left the cluster", `
		kilonova node leave
		systemctl stop kilonova
		find $data -mindepth 1 -delete; rm /root/openrc`)
	second.step(t, "it is a cluster of its own", `kilonova node init --bind `+second.address+nodeSettings+`
		await 600 shows `+second.name+` '"status": "enabled"'`)
	project := first.value(t, "a project is backed up", `
		kilonova backup target add far --dir $(new_directory far)
		kilonova backup target recovery-key far >$shared/far.key
		kilonova server create --image tiny --flavor tiny --network none --host `+first.name+` $wait moved
		guest_io $(id_of server moved) vda 'write -P 1 512M 32M'
		kilonova backup schedule create far --project admin --target far --skip-freeze --disable
		kilonova backup schedule run far
		id_of project admin`)
	id := first.value(t, "its server has an ID", `id_of server moved`)
	second.step(t, "it has a standby", `
		kilonova backup target add far --dir $shared/far --read-only --recovery-key-file $shared/far.key
		await 600 kilonova standby create `+project+` --target far --as shop
		await 600 is standby shop ready`)
	first.step(t, "the server changes, and stops after another backup", `
		guest_io `+id+` vda 'write -P 2 512M 1M'
		kilonova backup schedule run far
		kilonova server delete $wait moved`)
	second.step(t, "the standby runs with the newest data", `
		await 600 has_backups far 2
		kilonova standby activate shop --yes
		counts `+id+`; confined `+id+`
		guest_io `+id+` vda 'read -P 2 512M 1M'
		guest_io `+id+` vda 'read -P 1 513M 31M'`)
	second.step(t, "it is deleted", `
		kilonova standby delete shop --yes
		kilonova server delete $wait `+id+`
		await 300 kilonova backup target remove far --force`)
	first.step(t, "the target is removed", `await 300 kilonova backup target remove far --force; rm -r $shared/far $shared/far.key`)
}
