package hostsystem

import (
	"context"
	_ "embed" // for the script
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

//go:embed apt.sh
var aptScript string

var errUnmanaged = errors.New("the node is simulated, and has no system of its own")

// Update is a package that a newer version waits for, or one that such a version needs.
type Update struct {
	Package   string `json:"package"`
	Installed string `json:"installed"`
	Available string `json:"available"`
	Security  bool   `json:"security"`
}

// settings keep apt and dpkg from asking questions, translating and leaving the root.
func (h *Host) settings() []string {
	settings := []string{"LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_MODE=l", "APT_LISTCHANGES_FRONTEND=none", "UCF_FORCE_CONFFOLD=1"}
	if h.Root != "" {
		settings = append(settings, "APT_CONFIG="+h.Root+"/etc/apt/apt.conf", "DPKG_ROOT="+h.Root, "DPKG_ADMINDIR="+h.Root+"/var/lib/dpkg")
	}
	return settings
}

func (h *Host) environment() []string { return append(h.settings(), "PATH="+os.Getenv("PATH")) }

// Command returns the program that installs all updates ("update"), or that upgrades Kilonova
// ("upgrade") from a repository or else from a package file. It waits for the locks of apt and dpkg,
// and keeps changed configuration files.
func (h *Host) Command(action, file string) []string {
	return slices.Concat([]string{"env"}, h.settings(), []string{"bash", "-c", aptScript, "apt.sh", action, file})
}

// Refresh downloads the package lists. It fails if any repository does.
func (h *Host) Refresh(ctx context.Context) error {
	if h.Unmanaged {
		return errUnmanaged
	}
	_, err := h.run(ctx, "apt-get", "update", "--error-on=any")
	return err
}

// pendingUpdates asks apt only when its answer may have changed, because that takes seconds.
func (h *Host) pendingUpdates(ctx context.Context) ([]Update, error) {
	if h.Unmanaged {
		return nil, errUnmanaged
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	stamp := fmt.Sprint(h.lastChange("/var/lib/dpkg/status"), h.lastChange("/var/lib/apt/lists"), h.lastChange("/etc/apt/*"), h.lastChange("/etc/apt/*/*"))
	if stamp != h.stamp {
		out, err := h.run(ctx, "apt-get", "--simulate", "upgrade", "--with-new-pkgs", "--no-install-recommends")
		if err != nil {
			return nil, err
		}
		h.pending, h.stamp = updatesIn(out), stamp
	}
	return h.pending, nil
}

// installLine matches "Inst libc6 [2.41-12] (2.41-13 Debian-Security:13/stable-security [amd64])".
var installLine = lazyregexp.New(`(?m)^Inst (\S+) (?:\[(\S+)\] )?\((\S+) (.*)`)

func updatesIn(simulation string) (updates []Update) {
	for _, m := range installLine.FindAllStringSubmatch(simulation, -1) {
		origins, _, _ := strings.Cut(m[4], "[")
		updates = append(updates, Update{Package: m[1], Installed: m[2], Available: m[3], Security: strings.Contains(origins, "-security")})
	}
	slices.SortFunc(updates, func(a, b Update) int { return strings.Compare(a.Package, b.Package) })
	return updates
}

// Installed returns the versions of the configured packages, by name. It returns none where it
// cannot tell, as on a host without dpkg.
func (h *Host) Installed(ctx context.Context) map[string]string {
	versions := map[string]string{}
	if h.Unmanaged {
		return versions
	}
	out, _ := h.run(ctx, "dpkg-query", "--show", "--showformat=${db:Status-Status} ${binary:Package} ${Version}\n")
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "installed" {
			versions[f[1]] = f[2]
		}
	}
	return versions
}
