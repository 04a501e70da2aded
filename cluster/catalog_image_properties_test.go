package cluster

import (
	"strings"
	"testing"
)

// An image asks for what a flavor would be refused for. It is refused, too, by the property's name; what every guest has anyway, what only makes
// one faster, and what is for others to read, may stand there.
func TestCheckImageProperties_RefusesWhatWouldNotHold(t *testing.T) {
	for property, refused := range map[string]bool{
		"os_secure_boot=always": true, "hw_mem_encryption=True": true, "hw_tpm_version=1.2": true, "hw_cpu_policy=mixed": true, "hw_numa_nodes=0": true,
		"hw_numa_cpus.0=0,1": false, "hw_numa_mem.1=512": false, "hw_mem_page_size=3MB": true, "hw_ephemeral_encryption=true": true,
		"hw_vif_model=igb": true, "hw_video_model=gop": true, "hw_disk_bus=fdc": true, "hw_cpu_cores=many": true, "hw_time_hpet=maybe": true,
		"hw_firmware_type=efi": true, "hw_machine_type=q35,accel=tcg": true, "hw_sound_model=ich9": true, "hw_serial_port_count=2": true,
		"os_secure_boot=Required": false, "hw_tpm_version=2.0": false, "hw_vif_model=VirtualE1000": false, "hw_cpu_cores= 08": false, "hw_disk_bus=": false,
		"os_secure_boot=optional": false, "hw_mem_encryption=no": false, "hw_ephemeral_encryption=false": false, "hw_cpu_policy=shared": false, "hw_vif_multiqueue_enabled=true": false,
		"hw_mem_page_size=any": false, "hw_vif_model=e1000": false, "os_distro=debian": false, "hw_qemu_guest_agent=yes": false, "owner_specified.x=y": false,
	} {
		name, value, _ := strings.Cut(property, "=")
		err := CheckImageProperties(map[string]string{"a": "b", name: value})
		if (err != nil) != refused || refused && (CodeOf(err) != Invalid || !strings.Contains(err.Error(), property)) {
			t.Errorf("%s: %v", property, err)
		}
	}
}
