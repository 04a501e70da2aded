package machine

import "testing"

// operateServers runs the operations that give QEMU other files, which AppArmor and the files'
// owners must allow. The guests are boot sectors without NICs, which start quickly.
func operateServers(t *testing.T, h *host) {
	create := `kilonova server create --flavor tiny --network none --host ` + h.name + ` $wait `
	h.step(t, "a server starts from an image", create+`--image tiny first; counts first`)
	h.step(t, "its QEMU is confined", `confined $(id_of server first)`)
	h.step(t, "a local volume is attached", `kilonova volume create --size 1 data; attach first data`)
	h.step(t, "the server is saved as an image", `kilonova server snapshot $wait --name saved first`)
	h.step(t, "it is deleted", `kilonova server delete $wait first`)

	h.step(t, "a server starts from the saved image", create+`--image saved second; counts second`)
	h.step(t, "it is suspended", `kilonova server suspend $wait second`)
	h.step(t, "it is resumed", `kilonova server resume $wait second; counts second`)
	h.step(t, "it is rescued", `kilonova server rescue --image tiny $wait second`)
	h.step(t, "it is unrescued", `kilonova server unrescue $wait second`)
	h.step(t, "it is resized", `
		kilonova flavor create --vcpus 1 --ram 96 --disk 2 larger
		kilonova server resize --flavor larger $wait second
		kilonova server confirm second
		counts second`)
	h.step(t, "it is deleted", `kilonova server delete $wait second`)

	for _, volumeType := range []string{"local", "shared"} {
		h.step(t, "a server starts from a "+volumeType+" volume", `
			kilonova volume create --size 1 --image tiny --type `+volumeType+` root-`+volumeType+`
			await 600 is volume root-`+volumeType+` available
			create_from_volume third root-`+volumeType+` `+h.name+`
			await 900 is server third ACTIVE
			counts third`)
		h.step(t, "it is deleted", `kilonova server delete $wait third; await 300 is volume root-`+volumeType+` available`)
	}
	h.step(t, "the volumes are deleted", `kilonova volume delete data root-local root-shared`)
}

// startUEFIWithTPM starts a guest with UEFI and a TPM. Neither QEMU nor swtpm is root, and both must
// be allowed to open their state. Other tests boot such guests; this one pauses it at once.
//
// The guest is emulated, because UEFI under KVM can abort the QEMU 7.2 that emulates the host with
// "tcg_handle_interrupt: assertion failed: (qemu_mutex_iothread_locked())".
func startUEFIWithTPM(t *testing.T, h *host) {
	h.step(t, "the node emulates its guests", `set_virt_type qemu`)
	defer h.try(t, "the node uses KVM again", `set_virt_type kvm`)
	h.step(t, "a server with UEFI and a TPM starts", `
		kilonova image create --disk-format raw --file /mnt/tiny.raw --property hw_firmware_type=uefi --property hw_tpm_version=2.0 uefi
		kilonova server create --image uefi --flavor small --network none --host `+h.name+` $wait uefi
		kilonova server pause $wait uefi`)
	id := h.value(t, "it has an ID", `id_of server uefi`)
	check := `confined ` + id + `; tpm_confined ` + id + `; has_firmware_state ` + id
	h.step(t, "QEMU and swtpm are confined and have their state", check)
	// Shelving removes the files, so it is then the daemon, and not libvirt, that creates them.
	h.step(t, "it is shelved", `kilonova server shelve $wait uefi; await 600 test ! -e /var/lib/libvirt/swtpm/`+id)
	h.step(t, "it starts again", `unshelve `+id+` `+h.name+`; kilonova server pause $wait uefi`)
	h.step(t, "QEMU and swtpm are confined and have the restored state", check)
	h.step(t, "it is deleted with its TPM", `kilonova server delete $wait uefi; await 300 test ! -e /var/lib/libvirt/swtpm/`+id)
}
