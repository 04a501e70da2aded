package terraform

import (
	"bytes"
	"context"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	nodes   = 3
	timeout = 20 * time.Minute // building the programs comes before
)

// Addresses of the resources that the steps are about.
const (
	web   = "openstack_compute_instance_v2.web"
	batch = "openstack_compute_instance_v2.batch[1]"
)

// step is a change of the variables, and what is to be done about it: an action for each resource that does not stay as it is.
type step struct {
	stepName string
	vars     map[string]any
	want     map[string]string
}

// inPlace are the resources that have a description, tags or a size that can change.
var inPlace = map[string]string{
	`openstack_images_image_v2.release["one"]`: "update",
	`openstack_images_image_v2.release["two"]`: "update",
	"openstack_networking_network_v2.front":    "update",
	"openstack_networking_subnet_v2.front":     "update",
	"openstack_networking_port_v2.db":          "update",
	"openstack_lb_loadbalancer_v2.shop":        "update",
	"openstack_lb_listener_v2.http":            "update",
	"openstack_lb_pool_v2.http":                "update",
	"openstack_lb_monitor_v2.http":             "update",
	"openstack_lb_members_v2.dns":              "update",
	"openstack_identity_project_v3.shop":       "update",
	"openstack_blockstorage_volume_v3.data":    "update",
	"openstack_blockstorage_volume_v3.copy":    "update",
	"openstack_networking_router_v2.gateway":   "update",
	"openstack_networking_secgroup_v2.app":     "update",
	"openstack_networking_floatingip_v2.app":   "update",

	`openstack_keymanager_secret_v1.tls["certificate"]`:        "update",
	`openstack_keymanager_secret_v1.tls["private_key"]`:        "update",
	"openstack_lb_l7policy_v2.api":                             "update",
	"openstack_lb_l7rule_v2.api":                               "update",
	"openstack_networking_qos_policy_v2.limited":               "update",
	"openstack_networking_qos_bandwidth_limit_rule_v2.limited": "update",
	"openstack_networking_trunk_v2.app":                        "update",
}

// switchOver are the resources that follow the variable app.
var switchOver = map[string]string{
	"openstack_networking_floatingip_associate_v2.app": "update",
	"openstack_networking_port_v2.app[0]":              "update",
	"openstack_networking_port_v2.app[1]":              "update",
	"openstack_lb_member_v2.http[0]":                   "update",
	"openstack_lb_member_v2.http[1]":                   "update",
	"openstack_lb_monitor_v2.http":                     "update",
}

// shop is the variable web after the first step, but for what more says.
func shop(more map[string]any) map[string]any {
	all := map[string]any{"name": "shop", "metadata": map[string]string{"role": "web", "zone": "a"}, "tags": []string{"green"}}
	maps.Copy(all, more)
	return map[string]any{"web": all}
}

var (
	only    = map[string]string{web: "update"}
	another = map[string]string{web: "replace", "openstack_compute_volume_attach_v2.data": "replace", "openstack_compute_interface_attach_v2.second": "replace"}
)

var steps = []step{
	{"a server is renamed, with other metadata and tags", shop(nil), only},
	{"volumes grow, one of them in use, and all that has a description gets another", map[string]any{
		"about": map[string]any{"text": "after", "tags": []string{"new", "kept"}}, "gigabytes": 2}, inPlace},
	{"a floating IP moves, and DHCP options, weights and a monitor change", map[string]any{
		"app": map[string]any{"active": 1, "boot_file": "two.efi", "health_path": "/healthz"}}, switchOver},
	{"a server is resized", map[string]any{"size": "large"}, only},
	{"a server is rebuilt from another image", map[string]any{"release": "two"}, only},
	{"a server is switched off", shop(map[string]any{"state": "shutoff"}), only},
	{"a server is switched on", shop(nil), only},
	{"a server is paused", shop(map[string]any{"state": "paused"}), only},
	{"a server goes on", shop(nil), only},
	{"a server is shelved", shop(map[string]any{"state": "shelved_offloaded"}), only},
	{"a server comes back", shop(nil), only},
	{"a server gets other user data: there has to be another one", shop(map[string]any{"script": "#!/bin/sh\necho two\n"}), another},
}

// Whoever describes a cloud in .tf files has it made, changed and removed as with any other OpenStack.
func TestTerraform_WhatItMadeIsWhatWasAskedFor(t *testing.T) {
	binary := testenv.Binary(t)
	testenv.NeedRoot(t)
	needTools(t.Context(), t)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := cloud.Up(ctx, cloud.Options{Binary: binary, Nodes: nodes, Driver: "sim", DiskMiB: 1024, Flags: []string{"--sim-boot-delay", "50ms"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	before := inventory(ctx, t, c)
	w := newWorkspace(ctx, t, filepath.Join("testdata", "cloud"), c.CloudsFile())
	files := map[string]string{}
	for _, release := range []string{"one", "two"} {
		files[release] = filepath.Join(w.dir, release+".raw")
		w.must(os.WriteFile(files[release], bytes.Repeat([]byte(release+" "), 64<<10), 0o600))
	}
	certificate, key := testenv.SelfSigned(t, "shop.example")
	w.set(map[string]any{"image_files": files, "tls": map[string]string{"certificate": certificate, "private_key": key}})
	w.runStep("all is made", func() {
		w.plan()
		w.apply()
	})
	for _, s := range steps {
		w.runStep(s.stepName, func() {
			w.set(s.vars)
			if todo := w.plan(); !maps.Equal(todo, s.want) {
				w.t.Fatalf("the plan is %v, want %v", todo, s.want)
			}
			w.apply()
		})
	}
	w.runStep("a server is imported", w.importServer)
	w.runStep("a member of a project has servers of its own", func() {
		clerk := newWorkspace(ctx, w.t, filepath.Join("testdata", "member"), cloudsOf(w.t, c.CloudsFile(), "clerk", "Shop-2026", "shop"))
		clerk.plan()
		clerk.apply()
		clerk.destroy()
	})
	w.runStep("all is destroyed", func() {
		w.destroy()
		nothingLeft(ctx, w.t, c, before)
	})
}

// runStep runs one step of the test. Each step builds on the previous one, so a failure ends the
// test.
func (w *workspace) runStep(stepName string, do func()) {
	w.t.Helper()
	whole := w.t
	defer func() { w.t = whole }()
	began := time.Now()
	if !whole.Run(stepName, func(t *testing.T) { w.t = t; do() }) {
		whole.FailNow()
	}
	whole.Logf("%s: %.0f s", stepName, time.Since(began).Seconds())
}

// importServer forgets a server and takes it over again by its ID. The provider then writes down what it has no other place for than its own
// state, but there is nothing to replace.
func (w *workspace) importServer() {
	id := strings.TrimSpace(w.tofu("output", "-raw", "batch"))
	w.tofu("state", "rm", batch)
	w.tofu("import", "-input=false", "-no-color", batch, id)
	for address, action := range w.plan() {
		if address != batch || action != "update" {
			w.t.Fatalf("after the import of %s, the plan is to %s %s", batch, action, address)
		}
	}
	w.apply()
	if now := strings.TrimSpace(w.tofu("output", "-raw", "batch")); now != id {
		w.t.Errorf("the server is %s now, and was %s", now, id)
	}
}
