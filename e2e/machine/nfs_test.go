package machine

import "testing"

// breakNFS unmounts the shared directory, exports it with root_squash, and stops its server. The
// node must name each fault and recover from it. Meanwhile its daemon must restart, and a guest on
// local disks must keep running.
func breakNFS(t *testing.T, server, client *host) {
	create := `kilonova server create --image tiny --flavor tiny --network none --host ` + client.name + ` $wait `
	client.step(t, "a server on local disks runs", create+`local; counts local`)
	qemu := `"$(process $(id_of server local))"`
	pid := client.value(t, "it has a process", `echo `+qemu)

	for _, fault := range []struct {
		name                 string
		on                   *host
		cause, message, cure string
		remount              bool
		meanwhile            string
	}{
		{name: "NotMounted", on: client, cause: `await 60 umount $shared`, message: "not mounted|file system mounted", cure: `mount_directory`},
		// The client can answer from its cache after an export has changed, so it mounts it again.
		{name: "RootSquash", on: server, cause: `export_directory root_squash`, message: "squashes root", cure: `export_directory no_root_squash`,
			remount: true},
		{name: "ServerStopped", on: server, cause: `systemctl stop nfs-server`, message: "hangs", cure: `systemctl start nfs-server`,
			meanwhile: create + `another; counts another; kilonova server delete $wait another`},
	} {
		t.Run(fault.name, func(t *testing.T) {
			reported := `await 300 reports ` + client.name + ` '` + fault.message + `'`
			fault.on.step(t, "the fault begins", fault.cause)
			defer func() {
				fault.on.step(t, "the fault ends", fault.cure)
				client.step(t, "both nodes offer shared volumes again", `await 600 sharing `+client.name+`; await 600 sharing `+server.name)
			}()
			if fault.remount {
				client.step(t, "the directory is mounted again", `await 60 umount $shared; mount_directory`)
			}
			t.Log(client.step(t, "node show names it", reported))
			client.step(t, "the daemon restarts and names it again", `restart_daemon; `+reported)
			client.step(t, "the local guest keeps running", `counts local; is server local ACTIVE; [ `+qemu+` = `+pid+` ]`)
			if fault.meanwhile != "" {
				client.step(t, "another local server is created and deleted", fault.meanwhile)
			}
			if fault.on == client {
				client.step(t, "nothing was written to the mount point", `empty ls -A $shared`)
			}
		})
	}
	client.step(t, "the server is deleted", `kilonova server delete $wait local`)
}
