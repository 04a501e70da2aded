package compute_test

import (
	"bytes"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/nvram"
	"github.com/kilonova/kilonova/internal/testenv"
)

// An uploaded state is bounded and checked before it reaches the cluster.
func TestServers_AreCreatedStoppedWithAFirmwareState(t *testing.T) {
	l := newLab(t)
	l.setHost(cluster.CommandVersion, cluster.TraitTPM2, cluster.TraitTPMTIS)
	more := l.withOptions("hw_firmware_type=uefi hw_tpm_version=2.0")
	for words, state := range map[string]object{
		"larger than":          {"tpm": nvram.Pack(make([]byte, nvram.MaxFileBytes+1))},
		"gzip":                 {"tpm": []byte(testenv.EmptyTPM)},
		"not a variable store": {"uefi_variables": nvram.Pack([]byte("x"))},
	} {
		more["kilonova:firmware_state"] = state
		l.do("admin", "2.90", "POST", "/servers", l.request("x", more)).fails(400, words)
	}
	more["kilonova:stopped"], more["kilonova:firmware_state"] = true, object{"tpm": nvram.Pack([]byte(testenv.LinearTPM))}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", more)).fails(403, "Only an administrator")
	id := l.create("admin", "x", more)
	in, _ := l.Local().Instance(id)
	if state, _ := l.Local().FirmwareState(id); in.Wanted != cluster.WantOff || !bytes.Equal(state.TPM, nvram.Pack([]byte(testenv.EmptyTPM))) {
		t.Errorf("it is wanted %s, with %+v", in.Wanted, state)
	}
}

// A member may upload UEFI variables, unless they turn off the Secure Boot that the server would show.
func TestServers_UploadedVariablesMustSuitSecureBoot(t *testing.T) {
	l := newLab(t)
	l.setHost(cluster.CommandVersion)
	plain, secure := l.withOptions("hw_firmware_type=uefi"), l.withOptions("hw_firmware_type=uefi os:secure_boot=required")
	state := object{"uefi_variables": nvram.Pack(testenv.OVMF(t, "OVMF_VARS_4M.fd"))}
	plain["kilonova:firmware_state"], secure["kilonova:firmware_state"] = state, state
	l.create("demo", "x", plain)
	l.do("demo", "2.90", "POST", "/servers", l.request("x", secure)).fails(400, "turn it off")
}
