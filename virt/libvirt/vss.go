package libvirt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/internal/guestexec"
)

// Windows' agent announces each freeze to VSS as a backup of the type that this registry value names
// (QEMU, qga/vss-win32/requester.cpp). Its installer sets the type to a full backup, also at an update,
// and a full backup ends the chain of SQL Server's differential backups. A copy backup does not.
const (
	vssKey     = `HKLM\SYSTEM\CurrentControlSet\Services\QEMU Guest Agent VSS Provider`
	vssValue   = "VssOption"
	vssCopy    = "0x5" // VSS_BT_COPY
	regTimeout = 20 * time.Second
)

var errNoVSSOption = errors.New("the guest's agent has no VssOption: update the agent")

// selectCopyBackup makes sure that a freeze leaves a Windows guest's own backups alone. The agent is
// asked for the system, because a server need not be marked as Windows.
func (send agentCaller) selectCopyBackup(ctx context.Context, markedWindows bool) error {
	if !markedWindows {
		var system struct{ ID string }
		err := send.call(ctx, "guest-get-osinfo", map[string]any{}, &system)
		if agentSaid(err, "unable to execute QEMU agent command") || err == nil && system.ID != "mswindows" {
			return nil // The first is libvirt's text for any refusal by the agent.
		} else if err != nil {
			return err
		}
	}
	found, err := send.reg(ctx, "query", vssKey, "/v", vssValue)
	switch {
	case err != nil:
		return err
	case found.ExitCode != 0: // The agents that read the value are installed with it.
		return errNoVSSOption
	case bytes.HasSuffix(bytes.TrimSpace(found.Stdout), []byte(vssCopy)):
		return nil
	}
	set, err := send.reg(ctx, "add", vssKey, "/v", vssValue, "/t", "REG_DWORD", "/d", vssCopy, "/f")
	if err == nil && set.ExitCode != 0 {
		err = fmt.Errorf("reg.exe could not set %s, and ended with the status %d", vssValue, set.ExitCode)
	}
	return err
}

func (send agentCaller) reg(ctx context.Context, args ...string) (guestexec.Result, error) {
	pid, err := send.start(ctx, append([]string{"reg.exe"}, args...), nil)
	if err != nil {
		return guestexec.Result{}, err
	}
	result, err := send.await(ctx, pid, regTimeout)
	if result.TimedOut {
		err = fmt.Errorf("reg.exe did not end within %v", regTimeout)
	}
	return result, err
}
