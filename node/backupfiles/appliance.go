package backupfiles

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// cacheDir holds the VMs' system, which libguestfs calls the appliance, and the folders of VMs
	// that are starting. It is not in the data directory, which the VMs' users must not enter.
	cacheDir = "/var/cache/kilonova"

	// builderUID owns the appliance, and each VM gets a random one of the vmUIDs that follow. Neither
	// Debian nor systemd allocates this range.
	builderUID = 1_900_000_000
	vmUIDs     = 1 << 26

	vmMemoryMiB = 768

	// maxOverlayBytes limits each file that a VM writes on the host.
	maxOverlayBytes = 2 << 30
)

var applianceDir = filepath.Join(cacheDir, "guestfs", "appliance")

func newVMUser() int { return builderUID + 1 + rand.N(vmUIDs) }

// Obstacle says why this host cannot read files from backups, or returns "".
func (*Pool) Obstacle() string {
	var lack *cluster.Error
	if _, err := checkHost(); errors.As(err, &lack) {
		return lack.Message
	}
	return ""
}

// checkHost returns the folder from which supermin builds the appliance, or says what the host lacks.
func checkHost() (string, error) {
	inputs, _ := filepath.Glob("/usr/lib/*/guestfs/supermin.d")
	if _, err := exec.LookPath("guestfish"); err != nil || len(inputs) == 0 {
		return "", cluster.Errorf(cluster.Unsupported,
			"This node cannot read files from backups. An administrator must install the packages guestfish and libguestfs-xfs on it.")
	}
	if os.Geteuid() != 0 {
		return "", cluster.Errorf(cluster.Unsupported, "This node cannot read files from backups, because its daemon does not run as root.")
	}
	return inputs[0], nil
}

// buildAppliance builds the appliance from the host's packages, unless it is current. libguestfs
// would build it as the VM's user, who could then change it for the next VM.
func buildAppliance(ctx context.Context, inputs string) error {
	home := filepath.Dir(applianceDir)
	if err := errors.Join(os.MkdirAll(home, 0o755), os.Chmod(cacheDir, 0o755), os.Chmod(home, 0o755), os.Chown(home, builderUID, builderUID)); err != nil {
		return err
	}
	// README.fixed tells libguestfs to use the folder as it is.
	const script = `umask 022
supermin --build --copy-kernel --if-newer --lock "$HOME/lock" --format ext2 "$1" -o "$2"
touch "$2/README.fixed"`
	cmd := confined(ctx, builderUID, home, "sh", "-ec", script, "sh", inputs, applianceDir)
	scratch, err := newVMHome(0) // It is root's, so that the builder cannot redirect the copy.
	defer os.RemoveAll(scratch)
	if err != nil {
		return err
	}
	kernel, err := kernelEnv("/", scratch)
	if err != nil {
		return fmt.Errorf("copy the kernel for the libguestfs appliance: %w", err)
	}
	cmd.Env = append(cmd.Env, kernel...)
	runtime.LockOSThread() // See confined.
	defer runtime.UnlockOSThread()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the libguestfs appliance: %w: %s", err, out)
	}
	return nil
}

// confined returns a command that runs as a user, without a network. It is killed with all of its
// children when ctx ends, or when the thread that started it does.
func confined(ctx context.Context, uid int, home string, argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "setpriv", append([]string{"--no-new-privs", "nice"}, argv...)...)
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "HOME=" + home, "TMPDIR=" + home}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)},
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
		Setsid:     true,
	}
	return cmd
}

// guestfishCommand returns the command that runs one VM. kvm is the result of the node's test: libguestfs
// would trust any /dev/kvm that it can open, and hang on one that does not work.
func guestfishCommand(ctx context.Context, uid int, home string, kvm bool) *exec.Cmd {
	cmd := confined(ctx, uid, home, "prlimit", "--core=0", fmt.Sprint("--fsize=", int64(maxOverlayBytes)), "guestfish", "--no-sync")
	cmd.Env = append(cmd.Env, "LIBGUESTFS_BACKEND=direct", "LIBGUESTFS_PATH="+applianceDir, fmt.Sprint("LIBGUESTFS_MEMSIZE=", vmMemoryMiB),
		"XDG_RUNTIME_DIR="+home)
	var device syscall.Stat_t
	if !kvm {
		cmd.Env = append(cmd.Env, "LIBGUESTFS_BACKEND_SETTINGS=force_tcg")
	} else if syscall.Stat("/dev/kvm", &device) == nil && device.Gid != 0 {
		cmd.SysProcAttr.Credential.Groups = []uint32{device.Gid}
	}
	return cmd
}

// newVMHome creates the folder for a VM's sockets and overlays. It also removes the folders that a
// crash during a start has left.
func newVMHome(uid int) (string, error) {
	others, _ := filepath.Glob(filepath.Join(cacheDir, "vm-*"))
	for _, dir := range others {
		if info, err := os.Lstat(dir); err == nil && time.Since(info.ModTime()) > 2*startTimeout {
			_ = os.RemoveAll(dir) // The next start tries again.
		}
	}
	dir, err := os.MkdirTemp(cacheDir, "vm-")
	if err != nil {
		return "", err
	}
	return dir, os.Chown(dir, uid, uid)
}
