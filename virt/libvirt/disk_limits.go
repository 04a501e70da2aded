package libvirt

import (
	"context"
	"fmt"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.DiskLimiter = (*Driver)(nil)

// LimitDisks implements virt.DiskLimiter.
func (d *Driver) LimitDisks(ctx context.Context, g virt.Guest) error {
	f, err := d.fit(ctx, g.Stamp.Instance)
	if err != nil || !f.on {
		return err
	}
	volumes := map[virt.DiskID]cluster.DiskTuning{}
	for _, disk := range g.Disks {
		volumes[disk.ID] = disk.Bounds
	}
	for _, live := range f.live.Disks {
		want, known := volumes[live.id()]
		if !live.isVolume() {
			want, known = g.Tuning.Disk, strings.HasPrefix(live.Alias.Name, madePrefix)
		}
		defined, isDefined := f.defined.disk(live.id())
		flags := f.flags(cluster.DiskTuning(live.IOTune) == want, !isDefined || cluster.DiskTuning(defined.IOTune) == want)
		if !known || flags == 0 || live.ReadOnly != nil && !live.isVolume() { // That is a CD-ROM, which may be empty.
			continue
		}
		err := tell(ctx, d.rpc, "set disk limits", func(l *rpc.Libvirt) error {
			return l.DomainSetBlockIOTune(f.dom, live.Target.Dev, ioTuneParameters(want), uint32(flags))
		})
		d.views.forget(g.Stamp.Instance)
		if err != nil {
			return fmt.Errorf("limit disk %s: %w", live.id(), err)
		}
	}
	return nil
}

// ioTuneParameters names every limit, because libvirt keeps those that a call leaves out.
func ioTuneParameters(t cluster.DiskTuning) (all []rpc.TypedParam) {
	for name, value := range map[string]int64{
		"read_bytes_sec": t.ReadBytes, "write_bytes_sec": t.WriteBytes, "total_bytes_sec": t.TotalBytes,
		"read_iops_sec": t.ReadOps, "write_iops_sec": t.WriteOps, "total_iops_sec": t.TotalOps,
	} {
		all = append(all, rpc.TypedParam{Field: name, Value: *rpc.NewTypedParamValueUllong(uint64(value))})
	}
	return all
}
