package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node"
)

const (
	reservedMemoryFlag = "reserved-memory-mib"
	guestOverheadUsage = "memory in MiB that each new server reserves for QEMU, besides its flavor's"

	// A new host with more than largeHostMiB reserves hostReservePercent of its memory for its daemons,
	// page tables and caches. A cluster that it creates reserves guestOverheadMiB for each guest.
	largeHostMiB       = 30 << 10
	hostReservePercent = 3
	guestOverheadMiB   = 128
)

// hostMemoryMiB returns this machine's memory, or 0 if that is not known.
func hostMemoryMiB() int64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit) >> 20
}

// sizeMemoryReserve chooses the reserves of a large host that is about to be enrolled. It keeps an explicit
// --reserved-memory-mib, and returns the flags to save. An enrolled node keeps its capacity.
func sizeMemoryReserve(flags *pflag.FlagSet, cfg *node.Config, memoryMiB int64) []string {
	_, err := os.Stat(node.IdentityFile(cfg.DataDir))
	if !errors.Is(err, os.ErrNotExist) || memoryMiB <= largeHostMiB || cfg.Witness || cfg.Hypervisor.Simulated() {
		return nil
	}
	cfg.Capacity.GuestOverheadMiB = guestOverheadMiB
	if flags.Changed(reservedMemoryFlag) {
		return nil
	}
	cfg.Capacity.ReservedMemoryMiB = memoryMiB * hostReservePercent / 100
	_ = flags.Set(reservedMemoryFlag, strconv.FormatInt(cfg.Capacity.ReservedMemoryMiB, 10)) // It takes any number.
	return []string{reservedMemoryFlag}
}

// changedInt64 returns the value of a flag, or nil if it was not given.
func changedInt64(flags *pflag.FlagSet, name string) *int64 {
	if n, err := flags.GetInt64(name); err == nil && flags.Changed(name) {
		return &n
	}
	return nil
}

// printMissingOverhead warns if a cluster with large hosts reserves no memory for QEMU.
func (l *clusterClient) printMissingOverhead(ctx context.Context, to io.Writer, nodes []clusterapi.Node) error {
	if !slices.ContainsFunc(nodes, func(n clusterapi.Node) bool { return n.KVM && n.Limit.MemoryMiB > largeHostMiB }) {
		return nil
	}
	res, err := call(ctx, l, clusterapi.ShowSettings)
	if mib := res.GuestOverheadMiB; mib != nil && *mib == 0 {
		printLine(to, "Servers reserve no memory for QEMU, so a full host may kill guests. Run: kilonova cluster settings --guest-overhead-mib %d", guestOverheadMiB)
	}
	return err
}
