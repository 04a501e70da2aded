package libvirt

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// findProcess returns a process whose arguments match, or 0.
func findProcess(match func(args []string) bool) int {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		line, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline")) // The process may have ended.
		if len(line) > 0 && match(strings.Split(string(bytes.TrimSuffix(line, []byte{0})), "\x00")) {
			return pid
		}
	}
	return 0
}

// awaitBackend returns when the QEMU that served a domain's disks has exited. libxl only signals it
// when the domain ends. It then still writes what it has cached, and holds no lock meanwhile.
func awaitBackend(ctx context.Context, id cluster.InstanceID) error {
	serves := func(args []string) bool {
		for i := 1; i+1 < len(args); i++ {
			if args[i] == "-name" && args[i+1] == namePrefix+string(id) {
				return true
			}
		}
		return false
	}
	for findProcess(serves) != 0 {
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("%w: the guest's QEMU is still writing to its disks", virt.ErrUnavailable)
		}
	}
	return nil
}

// saveHelper returns the process with which libxl sends a domain's memory, or 0.
func saveHelper(domain int32) int {
	return findProcess(func(args []string) bool { // The domain follows two file descriptors.
		return len(args) > 4 && filepath.Base(args[0]) == "libxl-save-helper" && args[1] == "--save-domain" && args[4] == strconv.Itoa(int(domain))
	})
}

// writtenBytes returns how much a process has written, or 0 if it has ended.
func writtenBytes(pid int) (n int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, rest, _ := strings.Cut(string(text), "wchar:")
	_, _ = fmt.Sscan(rest, &n)
	return n
}
