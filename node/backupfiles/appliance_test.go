package backupfiles

import (
	"slices"
	"testing"
)

// A host has /dev/kvm, but its test guest did not run. The VM is emulated, and cannot open the device.
func TestGuestfishCommand_FollowsTheTestOfKVM(t *testing.T) {
	for _, kvm := range []bool{true, false} {
		cmd := guestfishCommand(t.Context(), newVMUser(), t.TempDir(), kvm)
		emulated := slices.Contains(cmd.Env, "LIBGUESTFS_BACKEND_SETTINGS=force_tcg")
		if groups := cmd.SysProcAttr.Credential.Groups; emulated == kvm || emulated && len(groups) > 0 {
			t.Errorf("with KVM %t, the environment is %q and the groups are %v", kvm, cmd.Env, groups)
		}
	}
}
