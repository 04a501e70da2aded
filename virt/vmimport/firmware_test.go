package vmimport

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/internal/nvram"
	"github.com/kilonova/kilonova/internal/testenv"
)

// Each source's files are kept, or the plan says why not. The variables decide about Secure Boot.
func TestFirmwareState_IsKeptOrNamed(t *testing.T) {
	keys := testenv.OVMF(t, "OVMF_VARS_4M.ms.fd")
	dir := newSource(t, `cp /usr/share/OVMF/OVMF_VARS_4M.ms.fd keys; cp /usr/share/OVMF/OVMF_VARS_4M.fd plain
		qemu-img convert -f raw -O qcow2 keys image.qcow2; truncate -s 4M keys zeros; mkdir -p id/tpm2`)
	write := func(name, content string) { must(0, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600)) }
	write("linear", testenv.LinearTPM)
	write("tpm2-00.permall", testenv.EmptyTPM) // It could be any machine's.
	write("id/tpm2/tpm2-00.permall", testenv.EmptyTPM)
	const proxmox = "bios: ovmf\nscsi0: a:zeros,size=4M\n"
	libvirt := func(id, variables string) string {
		return "<domain><uuid>" + id + "</uuid><os><loader type='pflash' secure='yes'/><nvram>" + variables + "</nvram></os><devices>" +
			"<disk><source file='zeros'/></disk><tpm model='tpm-crb'><backend type='emulator'/></tpm></devices></domain>"
	}
	for _, c := range []struct {
		descriptor, facts string
		kept              bool
	}{
		{proxmox + "efidisk0: a:keys,efitype=4m,size=528K\ntpmstate0: a:linear,size=4M", "os_secure_boot:required;suspend BitLocker", true},
		{proxmox + "efidisk0: a:image.qcow2,efitype=4m\ntpmstate0: a:linear", "os_secure_boot:required", true},
		{proxmox + "efidisk0: a:linear\ntpmstate0: a:keys", "not a variable store;no state of swtpm", false},
		{proxmox + "efidisk0: a:plain,efitype=4m,pre-enrolled-keys=1", "hw_machine_type:pc;os_secure_boot:disabled", false},
		{libvirt("id", "/absent/keys"), "os_secure_boot:required;hw_tpm_model:tpm-crb", true},
		{libvirt("other", "/usr/share/OVMF/OVMF_VARS_4M.ms.fd"), "outside the descriptor's folder;empty TPM", false},
	} {
		write("machine", c.descriptor)
		m := must(ReadFile(t.Context(), filepath.Join(dir, "machine"), nil))[0]
		expectFacts(t, m, c.facts)
		state := must(m.FirmwareState(t.Context()))
		variables, tpm := must(nvram.Unpack(state.Variables, 1<<20)), must(nvram.Unpack(state.TPM, 1<<20))
		if bytes.Equal(variables, must(nvram.Variables(keys))) != c.kept || (string(tpm) == testenv.EmptyTPM) != c.kept {
			t.Errorf("%s gives %d and %d bytes: %q", c.descriptor, len(variables), len(tpm), m.Warnings)
		}
	}

	write("machine", libvirt("id", "keys"))
	for _, c := range []struct {
		admin, reset, kept, refused bool
		facts                       string
	}{
		{admin: true, kept: true, facts: "suspend BitLocker"},
		{refused: true, facts: "Only an administrator;--reset-firmware"},
		{reset: true, facts: "empty TPM"},
	} {
		m := must(ReadFile(t.Context(), filepath.Join(dir, "machine"), nil))[0]
		if c.reset {
			m.ResetFirmware()
		}
		m.LimitFirmware(c.admin)
		if kept := must(m.FirmwareState(t.Context())).TPM != nil; kept != c.kept || m.Importable() == c.refused {
			t.Errorf("%+v: the TPM is kept: %t, with the refusals %q", c, kept, m.Refusals)
		}
		expectFacts(t, m, c.facts)
	}
	m := must(ReadFile(t.Context(), filepath.Join(dir, "machine"), nil))[0]
	write("keys", string(testenv.OVMF(t, "OVMF_VARS_4M.fd")))
	if _, err := m.FirmwareState(t.Context()); err == nil {
		t.Error("variables without the planned Secure Boot were accepted")
	}
	write("keys", "")
	if _, err := m.FirmwareState(t.Context()); err == nil {
		t.Error("variables that the plan keeps were dropped")
	}
	if m.ResetFirmware(); must(m.FirmwareState(t.Context())).TPM != nil {
		t.Error("the TPM was not reset")
	}
}

func TestLibvirt_KnowsTheTemplatesWithEnrolledKeys(t *testing.T) {
	for template, want := range map[string]bool{
		"/usr/share/edk2/ovmf/OVMF_VARS.secboot.fd": true, "/usr/share/OVMF/OVMF_VARS_4M.ms.fd": true, "/usr/share/qemu/ovmf-x86_64-smm-ms-vars.bin": true,
		"/usr/share/edk2/ovmf/OVMF_VARS.fd": false, "/srv/a.secboot.d/OVMF_VARS.fd": false, "": false,
	} {
		if hasEnrolledKeys(template) != want {
			t.Errorf("%q: want %t", template, want)
		}
	}
}
