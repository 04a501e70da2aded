package compute_test

import (
	"reflect"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A server's ephemeral and swap disks follow from its flavor. A request may ask for smaller ones, and for several, but not for more.
func TestCreate_LocalDisksAreWithinTheFlavor(t *testing.T) {
	l := newLab(t)
	flavor := l.do("admin", "", "POST", "/flavors", object{"flavor": object{"name": "roomy", "ram": 64, "vcpus": 1, "disk": 1,
		"OS-FLV-EXT-DATA:ephemeral": 2, "swap": 64}}).want(200).text("flavor", "id")
	blank := func(more object) object {
		d := object{"source_type": "blank", "destination_type": "local", "boot_index": -1, "delete_on_termination": true}
		for k, v := range more {
			d[k] = v
		}
		return d
	}
	image := object{"uuid": l.image, "source_type": "image", "destination_type": "local", "boot_index": 0, "delete_on_termination": true}
	ephemeral, swap := blank(object{"volume_size": 2}), blank(object{"guest_format": "swap", "volume_size": 64})
	ask := func(flavor string, devices ...object) *answer {
		return l.do("demo", "2.92", "POST", "/servers", object{"server": object{"name": "x", "flavorRef": flavor, "imageRef": l.image, "networks": "none",
			"block_device_mapping_v2": append([]object{image}, devices...)}})
	}
	for i, devices := range [][]object{
		{ephemeral, swap}, {swap}, {blank(object{"guest_format": "ext4", "volume_size": 2})}, {blank(nil), blank(object{"guest_format": "swap"})},
	} {
		if a := ask(flavor, devices...); a.StatusCode != 202 {
			t.Errorf("case %d: %d %s", i, a.StatusCode, a.body)
		}
	}
	for _, c := range []struct {
		devices []object
		want    cluster.LocalDisks
	}{
		{[]object{blank(object{"volume_size": 1})}, cluster.LocalDisks{EphemeralGiB: []int64{1}, SwapMiB: 64}},
		{[]object{blank(object{"volume_size": 1}), blank(object{"volume_size": 1})}, cluster.LocalDisks{EphemeralGiB: []int64{1, 1}, SwapMiB: 64}},
		{[]object{blank(object{"guest_format": "swap", "volume_size": 1})}, cluster.LocalDisks{EphemeralGiB: []int64{2}, SwapMiB: 1}},
	} {
		id := ask(flavor, c.devices...).want(202).text("server", "id")
		in := l.instance(cluster.InstanceID(id))
		if got := in.Spec.LocalDisks(&in.Spec.Flavor); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: it has %+v", c.devices, got)
		}
	}
	larger := "Ephemeral disks requested are larger than the instance type allows."
	for _, c := range []struct {
		flavor  string
		devices []object
		says    string
	}{
		{flavor, []object{blank(object{"volume_size": 3})}, larger},
		{flavor, []object{ephemeral, ephemeral}, larger},
		{nano, []object{blank(object{"volume_size": 1})}, larger},
		{flavor, []object{blank(object{"guest_format": "swap", "volume_size": 65})}, "Swap drive requested is larger than instance type allows."},
		{nano, []object{blank(object{"guest_format": "swap", "volume_size": 1})}, "Swap drive requested is larger"},
		{flavor, []object{swap, swap}, "Block Device Mapping is Invalid: More than one swap drive requested."},
		{flavor, []object{blank(object{"guest_format": "vfat"})}, "support only the file system ext4, not vfat"},
	} {
		ask(c.flavor, c.devices...).fails(400, c.says)
	}

	ask(nano, blank(nil), blank(object{"guest_format": "swap"})).want(202)

}
