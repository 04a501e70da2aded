package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (l *lab) rootVolumeFlavor(id string, diskGiB int64, volumeType string) {
	l.t.Helper()
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: cluster.FlavorID(id), Name: id, VCPUs: 1, MemoryMiB: 64, DiskGiB: diskGiB, RxTxFactor: 1,
		ExtraSpecs: map[string]string{"kilonova:root_volume_type": volumeType}}})
}

func (l *lab) bootVolume(id cluster.InstanceID) (*cluster.Volume, *cluster.Attachment) {
	l.t.Helper()
	for v, a := range l.Local().VolumesOf(id) {
		if a.Boot {
			return v, a
		}
	}
	l.t.Fatalf("server %s has no boot volume", id)
	return nil, nil
}

func (l *lab) bootVolumeID(id cluster.InstanceID) cluster.VolumeID {
	l.t.Helper()
	v, _ := l.bootVolume(id)
	return v.ID
}

// A flavor names a volume type. Its servers boot from a volume, and behave like servers from an image.
func TestFlavorRoot_BehavesLikeAnImageBoot(t *testing.T) {
	l := newLab(t)
	l.AllowPlainVolumeKeys()
	l.rootVolumeFlavor("two", 2, "local-encrypted")
	l.rootVolumeFlavor("three", 3, "local-encrypted")
	l.rootVolumeFlavor("one", 1, "local-encrypted")
	booted := func(name string, more object) cluster.InstanceID {
		id := l.server("demo", name, more)
		l.settle()
		return id
	}
	id := booted("s", object{"flavorRef": "two"})
	if v, a := l.bootVolume(id); v.SizeGiB != 2 || v.Type != "local-encrypted" || v.Source.Image != l.image || !a.DeleteOnTermination {
		t.Errorf("the root disk is %+v, attached as %+v", v, a)
	}
	if got := l.do("demo", "2.1", "GET", "/servers/"+string(id), nil).want(200).text("server", "image", "id"); got != string(l.image) {
		t.Errorf("the server shows the image %q", got)
	}
	l.act("demo", "2.1", id, object{"resize": object{"flavorRef": nano}}).fails(400, "does not move the root disk")
	l.act("demo", "2.1", id, object{"resize": object{"flavorRef": "one"}}).fails(400, "Resize down")
	l.Must(&cluster.UpdateVolume{ID: l.bootVolumeID(id), Metadata: &map[string]string{"replaced": "yes"}})
	l.act("demo", "2.1", id, object{"resize": object{"flavorRef": "three"}}).want(202)
	l.carryOn(id, &l.Node)
	if v, _ := l.bootVolume(id); v.SizeGiB != 3 {
		t.Errorf("after a resize the root disk has %d GiB", v.SizeGiB)
	}

	other := l.addImage("other", l.Projs["admin"], cluster.Public)
	id = booted("rebuilt", object{"flavorRef": "two", "block_device_mapping_v2": []object{
		{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "local"}}})
	l.act("demo", "2.1", id, object{"rebuild": object{"imageRef": other}}).want(202)
	if v, _ := l.bootVolume(id); v.File.Edition != 1 || v.Source.Image != other {
		t.Errorf("after a rebuild the root disk is %+v", v)
	}
	l.act("demo", "2.1", booted("rescued", object{"flavorRef": "two"}), object{"rescue": object{}}).want(200)
	l.act("demo", "2.1", booted("local", nil), object{"resize": object{"flavorRef": "two"}}).fails(400, "does not move the root disk")
}

// A boot volume that the user asks for is left alone, so an old client's rebuild does not erase it.
func TestFlavorRoot_OnlyReplacesALocalDisk(t *testing.T) {
	l := newLab(t)
	l.AllowPlainVolumeKeys()
	l.rootVolumeFlavor("two", 2, "local-encrypted")
	l.rootVolumeFlavor("broken", 2, "missing")
	id := l.server("demo", "s", object{"flavorRef": "two", "imageRef": nil, "block_device_mapping_v2": []object{
		{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "volume", "volume_size": 1}}})
	l.settle()
	l.act("demo", "2.1", id, object{"rebuild": object{"imageRef": l.image}}).want(202)
	if v, a := l.bootVolume(id); v.SizeGiB != 1 || v.Type != "local" || v.File.Edition != 0 || a.DeleteOnTermination {
		t.Errorf("the boot volume is %+v, attached as %+v", v, a)
	}
	l.do("demo", "2.90", "POST", "/servers", l.request("s", object{"flavorRef": "broken"})).fails(400, "kilonova:root_volume_type")
	l.do("demo", "2.90", "POST", "/servers", l.request("s", object{"flavorRef": "two", "imageRef": l.addISO()})).fails(400, "ISO image")
}

// A volume cannot shrink, so a resize that does not happen must leave it alone.
func TestFlavorRoot_IsNotExtendedByAResizeThatFails(t *testing.T) {
	l := newLab(t)
	l.rootVolumeFlavor("two", 2, "local")
	l.rootVolumeFlavor("three", 3, "local")
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "wide", Name: "wide", VCPUs: 2, MemoryMiB: 64, DiskGiB: 3, RxTxFactor: 1,
		ExtraSpecs: map[string]string{"kilonova:root_volume_type": "local"}}})
	id := l.server("demo", "s", object{"flavorRef": "two"})
	l.settle()
	limit := func(gib int64) {
		l.Must(&cluster.DeleteQuota{Project: l.Projs["demo"]})
		l.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: l.Projs["demo"],
			Limits: map[cluster.QuotaName]int64{cluster.QuotaCores: 1, cluster.QuotaGigabytes: gib}}})
	}
	unchanged := func(when string) {
		t.Helper()
		if v, _ := l.bootVolume(id); v.SizeGiB != 2 || l.instance(id).Op != nil || l.instance(id).Spec.Flavor.ID != "two" {
			t.Fatalf("%s: the root disk has %d GiB, and the server is %+v", when, v.SizeGiB, l.instance(id))
		}
	}
	three := object{"resize": object{"flavorRef": "three"}}
	limit(3)
	l.act("demo", "2.1", id, object{"resize": object{"flavorRef": "wide"}}).fails(403, "cores")
	unchanged("over the quota of cores")
	l.act("demo", "2.1", id, three).want(202)
	l.Must(&cluster.PlaceMove{ID: id, Operation: l.instance(id).Op.ID})
	unchanged("without a host")
	l.act("demo", "2.1", id, three).want(202)
	limit(2)
	l.carryOn(id, &l.Node)
	unchanged("after the volume quota was lowered")
	l.obey(id)
	l.act("demo", "2.1", id, three).fails(403, "gigabytes")
	unchanged("over the volume quota")
}

func TestFlavorRoot_IsMarkedOnARestoredServer(t *testing.T) {
	l := newLab(t)
	l.rootVolumeFlavor("two", 2, "local")
	_, a := l.bootVolume(l.server("demo", "s", object{"flavorRef": "two"}))
	if saved := (cluster.SavedVolume{Attachment: a}); !saved.NewAttachment("new").FlavorRoot {
		t.Errorf("the attachment %+v is restored without its mark", a)
	}
}

// A flavor names the pool of root disks, and a scheduler hint overrides it.
func TestFlavorRoot_IsInTheNamedPool(t *testing.T) {
	l := newLab(t)
	l.AllowPlainVolumeKeys()
	l.Must(&cluster.AddStoragePool{Name: "nas", PoolKind: cluster.PoolSharedDir, TypeID: "t", Directories: []cluster.PoolDirectory{{Path: "/nas", ID: "d"}}})
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "pooled", Name: "pooled", VCPUs: 1, MemoryMiB: 64, DiskGiB: 2, RxTxFactor: 1,
		ExtraSpecs: map[string]string{cluster.KeyPool: "nas"}}})
	l.rootVolumeFlavor("secret", 2, "local-encrypted")
	request := func(flavor any, pool string) object {
		return object{"server": object{"name": "s", "imageRef": l.image, "flavorRef": flavor, "networks": "none"}, "os:scheduler_hints": object{cluster.KeyPool: pool}}
	}
	create := func(flavor any, pool string) cluster.InstanceID {
		return cluster.InstanceID(l.do("demo", "2.37", "POST", "/servers", request(flavor, pool)).want(202).text("server", "id"))
	}
	nas, _ := l.Local().Pool("nas")
	l.Node.Host.Traits = append(l.Node.Host.Traits, nas.Trait())
	l.Must(&cluster.UpdateNode{Node: l.Node})
	local := l.server("demo", "local", nil)
	l.settle()
	l.act("demo", "2.1", local, object{"resize": object{"flavorRef": "pooled"}}).fails(400, "names the pool nas")
	for _, id := range []cluster.InstanceID{create(nano, "nas"), l.server("demo", "s", object{"flavorRef": "pooled"})} {
		if v, a := l.bootVolume(id); v.Backend().Name() != "nas" || !a.FlavorRoot {
			t.Errorf("the root disk is %+v, attached as %+v", v, a)
		}
	}
	overridden := create("pooled", "local")
	if in, _ := l.Local().Instance(overridden); in.Spec.Boot.Volume {
		t.Error("the hint did not override the flavor")
	}
	l.do("demo", "2.37", "POST", "/servers", request(nano, "none")).fails(400, "could not be found")
	l.do("demo", "2.37", "POST", "/servers", request("secret", "nas")).fails(400, "encrypts")
}
