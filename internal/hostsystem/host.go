package hostsystem

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Host is an operating system.
type Host struct {
	// Root is "" for the running system. Any other needs an etc/apt/apt.conf that confines apt to it.
	Root string

	// Unmanaged says that the system is not the node's own, so that its packages and its log are left alone.
	Unmanaged bool

	// Staging is the folder for packages that wait for their installation.
	Staging string

	// Consent is the file by which root allows the packages of those who are not root on any node.
	Consent string

	mu      sync.Mutex // held while apt works out the pending updates
	pending []Update
	stamp   string // identifies the package files from which pending follows
}

// System is the state of a host's operating system.
type System struct {
	OS            string     `json:"os"`
	Kernel        string     `json:"kernel"`
	BootedAt      time.Time  `json:"booted_at"`
	RebootReasons []string   `json:"reboot_reasons"`
	Outdated      Outdated   `json:"outdated"`
	Updates       []Update   `json:"updates"`
	UpdatesError  string     `json:"updates_error"`
	ListsFrom     *time.Time `json:"lists_from"`
	Links         []Link     `json:"links"`
}

var (
	prettyName = lazyregexp.New(`(?m)^PRETTY_NAME="?([^"\n]*)`)
	bootTime   = lazyregexp.New(`(?m)^btime (\d+)`)
)

// Describe returns the system's state. A failure to list the updates is part of it.
func (h *Host) Describe(ctx context.Context) System {
	old := h.outdated()
	s := System{
		OS: h.find("/etc/os-release", prettyName), Kernel: h.read("/proc/sys/kernel/osrelease"), BootedAt: h.bootedAt(),
		RebootReasons: h.rebootReasons(old), Outdated: old, Updates: []Update{}, Links: links(),
	}
	updates, err := h.pendingUpdates(ctx)
	if err != nil {
		s.UpdatesError = err.Error()
	} else if at := h.lastChange("/var/lib/apt/lists/*Release"); !at.IsZero() {
		s.ListsFrom = &at
	}
	s.Updates = append(s.Updates, updates...)
	return s
}

// BootID differs after each boot.
func (h *Host) BootID() string { return h.read("/proc/sys/kernel/random/boot_id") }

func (h *Host) bootedAt() time.Time {
	seconds, _ := strconv.ParseInt(h.find("/proc/stat", bootTime), 10, 64)
	return time.Unix(seconds, 0).UTC()
}

// RebootReasons says which installed updates are not in effect yet. Debian's kernel packages do not
// create /run/reboot-required. New microcode and early firmware change the initramfs.
func (h *Host) RebootReasons() []string { return h.rebootReasons(h.outdated()) }

func (h *Host) rebootReasons(old Outdated) []string {
	reasons := []string{}
	if h.Unmanaged {
		return reasons
	}
	if booted := h.bootedAt(); h.lastChange("/boot/vmlinuz-*").After(booted) {
		reasons = append(reasons, "a kernel was installed")
	} else if h.lastChange("/boot/initrd.img-*").After(booted) {
		reasons = append(reasons, "the initramfs has changed")
	}
	if _, err := os.Stat(h.Root + "/run/reboot-required"); err == nil {
		reasons = append(reasons, "a package asks for it")
	}
	if len(old.Servers) > 0 {
		reasons = append(reasons, "servers run on a QEMU or a library that was replaced")
	}
	if len(old.LoadBalancers) > 0 {
		reasons = append(reasons, "load balancers run on an HAProxy or a library that was replaced")
	}
	return reasons
}

// lastChange returns the latest status change of the matching files. dpkg and apt backdate the
// time of modification.
func (h *Host) lastChange(pattern string) (last time.Time) {
	paths, _ := filepath.Glob(h.Root + pattern)
	for _, path := range paths {
		var stat syscall.Stat_t
		if syscall.Stat(path, &stat) == nil && time.Unix(stat.Ctim.Unix()).After(last) {
			last = time.Unix(stat.Ctim.Unix()).UTC()
		}
	}
	return last
}

// read returns a file's text, or "" if it cannot be read.
func (h *Host) read(path string) string {
	text, _ := os.ReadFile(h.Root + path)
	return strings.TrimSpace(string(text))
}

func (h *Host) find(path string, pattern *lazyregexp.Regexp) string {
	if match := pattern.FindStringSubmatch(h.read(path)); match != nil {
		return match[1]
	}
	return ""
}

// run returns a program's output. Its error has what the program has complained of.
func (h *Host) run(ctx context.Context, argv ...string) (string, error) {
	var complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = h.environment(), &complaints, time.Second
	out, err := cmd.Output()
	if err != nil && complaints.Len() > 0 && ctx.Err() == nil {
		return string(out), fmt.Errorf("%s says: %s", argv[0], Complaint(complaints.String()))
	} else if err != nil {
		return string(out), fmt.Errorf("run %s: %w", argv[0], err)
	}
	return string(out), nil
}

// Complaint returns the line of a failed program's output that most likely has the cause: the first
// error of apt or dpkg, or else the last line.
func Complaint(output string) (line string) {
	for line = range strings.Lines(strings.TrimSpace(output)) {
		if strings.HasPrefix(line, "E: ") || strings.HasPrefix(line, "dpkg: error") {
			break
		}
	}
	return strings.TrimRight(strings.TrimPrefix(line, "E: "), ".:\r\n")
}
