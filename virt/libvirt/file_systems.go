package libvirt

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

const (
	// agentQuerySeconds is how long libvirt waits for an answer that an agent should have at once.
	agentQuerySeconds = 5

	maxMountPointRunes = 128
)

// readOnlyTypes are the file systems that are always full, as Linux and Windows name them.
var readOnlyTypes = []string{"squashfs", "erofs", "cramfs", "iso9660", "udf", "cdfs"}

// agentOf returns a caller of a domain's agent. libvirt's own calls, such as virDomainGetGuestInfo,
// have no time limit of their own, so an agent that hangs would keep a worker of libvirtd for ever.
func (d *Driver) agentOf(dom rpc.Domain, seconds int32) agentCaller {
	return func(ctx context.Context, command string) (string, error) {
		answer, err := ask(ctx, d.rpc, "call the guest agent", func(l *rpc.Libvirt) (rpc.OptString, error) {
			return l.QEMUDomainAgentCommand(dom, command, seconds, 0)
		})
		return strings.Join(answer, ""), err
	}
}

var _ virt.FileSystemReporter = (*Driver)(nil)

// FileSystems implements virt.FileSystemReporter.
func (d *Driver) FileSystems(ctx context.Context, id cluster.InstanceID) ([]virt.FileSystem, error) {
	dom, err := d.find(ctx, id)
	if err != nil {
		return nil, err
	}
	return d.agentOf(dom, agentQuerySeconds).fileSystems(ctx)
}

// fileSystems lists a device that is mounted several times once, under its first mount point.
func (send agentCaller) fileSystems(ctx context.Context) ([]virt.FileSystem, error) {
	var mounts []struct {
		Name, MountPoint, Type string
		Used                   uint64 `json:"used-bytes"`
		Size                   uint64 `json:"total-bytes"`
	}
	if err := send.call(ctx, "guest-get-fsinfo", map[string]any{}, &mounts); err != nil {
		return nil, err
	}
	var all []virt.FileSystem
	devices, points := map[string]bool{}, map[string]bool{}
	for _, m := range mounts {
		point := printableMountPoint(m.MountPoint)
		if m.Size == 0 || devices[m.Name] || points[point] || slices.Contains(readOnlyTypes, strings.ToLower(m.Type)) {
			continue
		}
		devices[m.Name], points[point] = true, true
		all = append(all, virt.FileSystem{MountPoint: point, UsedBytes: min(m.Used, m.Size), SizeBytes: m.Size})
	}
	slices.SortStableFunc(all, func(a, b virt.FileSystem) int { return cmp.Compare(b.Fullness(), a.Fullness()) })
	return slices.Clone(all[:min(len(all), virt.MaxFileSystems)]), nil
}

func printableMountPoint(path string) string {
	runes := []rune(path)
	runes = runes[:min(len(runes), maxMountPointRunes)]
	for i, r := range runes {
		if !unicode.IsPrint(r) {
			runes[i] = '?'
		}
	}
	return string(runes)
}
