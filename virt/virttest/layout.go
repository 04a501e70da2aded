package virttest

import (
	"cmp"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A guest with a layout is built, started and given a volume. A layout that omits a disk is refused.
func buildWithLayout(s *scenario) {
	id := newID()
	g := s.guest(id)
	host, err := s.Driver.Host(s.ctx)
	s.must("describe host", err)
	bus := cmp.Or(host.Capabilities.Bus, cluster.BusVirtio)
	prefix := map[string]string{cluster.BusVirtio: "vd", cluster.BusXen: "xvd"}[bus]
	g.Layout = &virt.Layout{DiskBus: bus, Disks: []cluster.GuestDisk{
		{ID: cluster.ConfigDriveID, Device: "/dev/sr0", Bus: cluster.BusSCSI, CDROM: true},
	}}
	if err := s.Driver.Build(s.ctx, g); err == nil {
		s.Errorf("a layout without the root disk was accepted")
	}
	g.Layout.Disks = append(g.Layout.Disks, cluster.GuestDisk{ID: cluster.RootDiskID, Device: "/dev/" + prefix + "a", Bus: bus, BootOrder: 1})
	s.must("build", s.Driver.Build(s.ctx, g))
	s.must("start", s.Driver.Start(s.ctx, id))
	s.expect(id, virt.PowerRunning)
	if s.Volume == nil || !s.Has.Hotplug {
		return
	}
	v := s.Volume(s.T)
	v.Device, v.Bus, v.Placed = prefix+"b", bus, true
	for range 2 {
		s.must("attach", s.Driver.AttachDisk(s.ctx, id, v))
		s.disks(id, v)
	}
	if lister, ok := s.Driver.(virt.VolumeLister); ok {
		if got, err := lister.AttachedVolumes(s.ctx, id); err != nil || len(got) != 1 || got[0] != v.ID {
			s.Errorf("the attached volumes are %v, %v", got, err)
		}
	}
}
