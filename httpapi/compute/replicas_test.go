package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A server asks for a second copy of its disks. As long as some host knows how to copy its root disk only, one with an ephemeral disk is refused,
// whether the server asks or its flavor, and whether it asks when it is made, later, or gets another flavor.
func TestReplicas_WhatCouldNotBeCopiedIsRefused(t *testing.T) {
	l := newLab(t)
	flavor := func(name string, ephemeral int) string {
		return l.do("admin", "", "POST", "/flavors", object{"flavor": object{"name": name, "ram": 64, "vcpus": 1, "disk": 1,
			"OS-FLV-EXT-DATA:ephemeral": ephemeral, "swap": 64}}).want(200).text("flavor", "id")
	}
	plain, scratch, both := flavor("plain", 0), flavor("scratch", 2), flavor("both", 2)
	l.do("admin", "", "POST", "/flavors/"+both+"/os-extra_specs", object{"extra_specs": object{"kilonova:replicas": "2"}}).want(200)
	ask := func(of string, metadata object) *answer {
		return l.do("demo", "2.92", "POST", "/servers", object{"server": object{"name": "x", "flavorRef": of, "imageRef": l.image, "networks": "none",
			"metadata": metadata}})
	}
	two := object{"kilonova:replicas": "2"}
	ask(plain, object{"kilonova:replicas": "4"}).fails(400, "must be 1, 2 or 3")
	ask(both, object{"kilonova:replicas": "1"}).want(202)
	id := ask(plain, two).want(202).text("server", "id")
	l.boot(cluster.InstanceID(id))
	other := ask(scratch, object{}).want(202).text("server", "id")
	l.boot(cluster.InstanceID(other))
	ask(both, object{}).want(202)
	l.do("demo", "", "PUT", "/servers/"+other+"/metadata/kilonova:replicas", object{"meta": two}).want(200)
	l.do("demo", "", "POST", "/servers/"+id+"/action", object{"resize": object{"flavorRef": scratch}}).want(202)
}

// A server that asks for a second copy has its volumes in it, too, also one that it boots from. One that cannot be copied is refused with the server, and later; a shared
// one needs no copy.
func TestReplicas_VolumesThatCouldNotBeCopiedAreRefused(t *testing.T) {
	l := newLab(t)
	two := object{"kilonova:replicas": "2"}
	flavor := l.do("admin", "", "POST", "/flavors", object{"flavor": object{"name": "plain", "ram": 64, "vcpus": 1, "disk": 1}}).want(200).text("flavor", "id")
	ask := func(kind string, boots int) *answer {
		device := object{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "volume_type": kind, "boot_index": -1}
		one := object{"name": "x", "flavorRef": flavor, "imageRef": l.image, "networks": "none", "metadata": two}
		if boots == 0 {
			device["source_type"], device["uuid"], device["boot_index"], one["imageRef"] = "image", l.image, 0, ""
		}
		one["block_device_mapping_v2"] = []object{device}
		return l.do("demo", "2.92", "POST", "/servers", object{"server": one})
	}
	ask("local-encrypted", -1).want(409) // It would lie beside its key.
	l.AllowPlainVolumeKeys()
	ask("local-encrypted", -1).want(202)
	ask("local-multiattach", -1).fails(400, "multiattach")
	ask("shared-encrypted", -1).want(202)
	ask("local", 0).want(202)
	id := ask("local", -1).want(202).text("server", "id")
	l.boot(cluster.InstanceID(id))
	l.settle()
	path := "/servers/" + id + "/os-volume_attachments"
	many := l.volume("demo", "local-multiattach", nil)
	l.do("demo", "2.89", "POST", path, object{"volumeAttachment": object{"volumeId": many}}).fails(400, "multiattach")
	l.do("demo", "", "POST", "/servers/"+id+"/metadata", object{"metadata": object{"kilonova:ha": "ture"}}).fails(400, "true or false")
	l.do("demo", "", "DELETE", "/servers/"+id+"/metadata/kilonova:replicas?kilonova:explicit=true", nil).want(204)
	l.do("demo", "2.89", "POST", path, object{"volumeAttachment": object{"volumeId": many}}).want(200)
	l.do("demo", "", "POST", "/servers/"+id+"/metadata", object{"metadata": two}).fails(400, "multiattach")
}
