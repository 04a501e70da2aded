package cluster

import "testing"

// The defaults come with the version, and either side can turn the NIC's queues off.
func TestHardwareDefaults_FollowTheVersion(t *testing.T) {
	for options, queues := range map[string]int{"": 8, "hw_vif_multiqueue_enabled=false": 0, "hw:vif_multiqueue_enabled=no": 0} {
		s := specWith(FirmwareBIOS, options)
		if got := s.Hardware().Defaults; got != (HardwareDefaults{}) {
			t.Errorf("%s: an earlier instance has %+v", options, got)
		}
		s.Boot.Hardware = HardwareV1
		if got := s.Hardware().Defaults; got.MaxNICQueues != queues || !got.Subclusters {
			t.Errorf("%s: a new instance has %+v", options, got)
		}
	}
}

// A rebuild keeps the hardware version. It renews the generation ID, and stores nothing new for an
// instance without one, whose record older nodes must be able to read.
func TestRebuildInstance_RenewsTheGenerationID(t *testing.T) {
	for _, version := range []HardwareVersion{0, HardwareV1} {
		w := newTestCluster(t)
		w.active("a")
		old, _ := w.s.View().Instance("a")
		old.Spec.Boot.Hardware = version
		w.do(&RebuildInstance{ID: "a", By: operator, Image: disk, Boot: BootSource{Hardware: HardwareV1 - version}})
		in, _ := w.s.View().Instance("a")
		if renewed := in.GenerationID() != old.GenerationID(); in.Spec.Boot.Hardware != version || renewed != (version != 0) || renewed != (in.DiskResets != 0) {
			t.Errorf("version %d became %d, with the ID %q after %d resets", version, in.Spec.Boot.Hardware, in.GenerationID(), in.DiskResets)
		}
	}
}

// Only a hard reboot in an upgraded cluster changes a version, and only from 3 to 4.
func TestSetPower_AHardRebootRaisesHardwareVersion3(t *testing.T) {
	for _, c := range []struct {
		commands  uint32
		reboot    string
		has, want HardwareVersion
	}{
		{CommandSet20, RebootHard, HardwareV3, HardwareV4},
		{CommandSet20, RebootSoft, HardwareV3, HardwareV3},
		{CommandSet20, RebootHard, HardwareV2, HardwareV2},
		{commandSet19, RebootHard, HardwareV3, HardwareV3},
	} {
		w := newTestCluster(t)
		w.setCommands(c.commands)
		w.active("a").Spec.Boot.Hardware = c.has
		w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: c.reboot})
		if got := w.instance("a").Spec.Boot.Hardware; got != c.want {
			t.Errorf("%+v: the version is %d", c, got)
		}
	}
}
