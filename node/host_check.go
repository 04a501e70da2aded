package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/ipsec"
	"github.com/kilonova/kilonova/internal/hostdisk"
	"github.com/kilonova/kilonova/virt/libvirt"
)

// Finding is the result of one check of a host.
type Finding struct {
	Check    string
	Problem  string // empty if the check has passed
	Required bool   // the node cannot work with this problem
}

// hostPrograms are the programs that a node runs, with their Debian packages.
var hostPrograms = []struct {
	name, pkg, use string
}{
	{"qemu-img", "qemu-utils", ""}, {"qemu-nbd", "qemu-utils", ""}, {"nft", "nftables", ""},
	{"mkfs.ext4", "e2fsprogs", "ephemeral disks"}, {"swtpm", "swtpm", "servers with a TPM"},
	{"guestfish", "guestfish", "restoring single files from backups"},
}

// CheckHost finds what this host lacks to be a node with these settings. member is the address of a
// node of the cluster that it is to join, or empty. It changes nothing.
func CheckHost(ctx context.Context, cfg Config, member string) []Finding {
	var all []Finding
	add := func(check string, required bool, problem error) {
		f := Finding{Check: check, Required: required}
		if problem != nil {
			f.Problem = problem.Error()
		}
		all = append(all, f)
	}
	if cfg.Bind != "" {
		add("address and ports", true, checkCanStart(&cfg))
	}
	if member != "" {
		add("connection to the cluster", true, checkMemberPorts(ctx, member))
	}
	add("clock", false, checkClock())
	if cfg.buildsNetworks() {
		add("tunnel encryption", false, unless(!cfg.lacksESP(), "%v, so the cluster needs --tunnel-encryption off", ipsec.ErrNoESP))
	}
	if why := hostdisk.Local(false).UnlockProblem(existingParent(absolute(cfg.DataDir))); why != "" {
		add("unattended boot", false, errors.New(why))
	}
	if cfg.Witness || cfg.Hypervisor.Simulated() {
		return all
	}
	for _, p := range hostPrograms {
		_, err := exec.LookPath(p.name)
		add(p.name, p.use == "", unless(err == nil, "it is needed for %s: install the package %s", cmp.Or(p.use, "every node"), p.pkg))
	}
	for _, label := range slices.Sorted(maps.Keys(cfg.Bridges)) {
		_, err := os.Stat(filepath.Join("/sys/class/net", cfg.Bridges[label], "bridge"))
		add("network "+label, true, unless(err == nil, "there is no bridge named %s", cfg.Bridges[label]))
	}
	libvirt.CheckHost(ctx, cfg.libvirtConfig(absolute(cfg.DataDir), "check"), add)
	add("hardware watchdog", false, unless(findWatchdog("/").hardware,
		"there is none that resets the host and can be disarmed, so nothing resets this host if its kernel hangs"))
	add("file system", false, checkReflinks(absolute(cfg.DataDir)))
	return all
}

func unless(fine bool, format string, args ...any) error {
	if fine {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// checkMemberPorts connects to the TCP ports of a node. The UDP ports cannot be tried without joining.
func checkMemberPorts(ctx context.Context, member string) (err error) {
	if host, _, splitErr := net.SplitHostPort(member); splitErr == nil {
		member = host
	}
	for _, port := range []int{PeerPort, GossipPort} {
		conn, dialErr := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", hostPort(member, port))
		if err = errors.Join(err, dialErr); dialErr == nil {
			conn.Close()
		}
	}
	return err
}

func checkClock() error {
	state, err := unix.Adjtimex(&unix.Timex{})
	return unless(err == nil && state != unix.TIME_ERROR, "it is not synchronized: run chrony or systemd-timesyncd")
}

// existingParent returns a directory without links, or the one in which it would be created.
func existingParent(dir string) string {
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return resolved
		}
	}
	return dir
}

// checkReflinks looks at the file system on which a directory is, or would be created.
func checkReflinks(dir string) error {
	var fs unix.Statfs_t
	dir = existingParent(dir)
	_ = unix.Statfs(dir, &fs) // One that does not answer has no type.
	return unless(fs.Type == unix.XFS_SUPER_MAGIC || fs.Type == unix.BTRFS_SUPER_MAGIC, "%s is not on XFS, so snapshots and rollbacks copy whole disks", dir)
}
