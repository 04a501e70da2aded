package roll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
)

// The hook "ready" is repeated at this interval, and each run may take this long.
const (
	readyEvery   = 5 * time.Second
	readyTimeout = time.Minute
)

// baseline is what a host had installed before its first attempt in a roll.
type baseline struct {
	Roll     string
	Packages map[string]string
}

func (a *Agent) readBaseline() (b baseline) {
	text, _ := os.ReadFile(a.Dir + ".packages")
	_ = json.Unmarshal(text, &b) // Without one, the roll's ID does not match.
	return b
}

func (a *Agent) recordBaseline(ctx context.Context, r *cluster.NodeRoll) error {
	if !r.Restores || a.readBaseline().Roll == r.ID {
		return nil
	}
	text, err := json.Marshal(baseline{r.ID, a.System.Installed(ctx)})
	if err != nil {
		return err
	}
	return durable.Replace(a.Dir+".packages", text)
}

// outcome finds out what the hooks of a roll have changed. Their exit status does not tell.
func (a *Agent) outcome(ctx context.Context, r *cluster.NodeRoll) *cluster.RollOutcome {
	if !r.Restores {
		return nil
	}
	o, before := &cluster.RollOutcome{}, a.readBaseline()
	for name, version := range a.System.Installed(ctx) {
		if before.Packages[name] != version {
			o.Packages++
		}
	}
	o.NeedsReboot = r.Update && !r.Reboot && len(a.System.RebootReasons()) > 0
	return o
}

// checkInstalled returns an error unless the roll's package is installed. A host's own hook may be
// older than packages in rolls, and install another version or none.
func (a *Agent) checkInstalled(ctx context.Context, r *cluster.NodeRoll) error {
	if r.Package == "" || a.System.Installed(ctx)["kilonova"] == r.Package {
		return nil
	}
	return fmt.Errorf("the upgrade hook has not installed version %s: make it install the file $KILONOVA_PACKAGE, or remove it", r.Package)
}

// ready reports whether the host's hook "ready" succeeds, or the host has none.
func (a *Agent) ready(ctx context.Context) (bool, error) {
	if _, err := os.Lstat(filepath.Join(a.Hooks, "ready")); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	command, err := a.Command("ready")
	if err != nil || time.Since(a.asked) < readyEvery {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0])
	cmd.Dir, cmd.Env = "/", []string{HookPath}
	err = cmd.Run()
	if a.asked = time.Now(); err != nil {
		a.Log.Info("the host is not ready according to its hook, will retry", "err", err)
	}
	return err == nil, nil
}
