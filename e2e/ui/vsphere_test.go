package ui

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vmware/govmomi"
	"github.com/vmware/govmomi/find"
	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/vmimport/v2v/v2vtest"
)

// An administrator imports batches from a simulated vCenter, while tabs close, tokens expire and the
// node is killed.
func TestVSphereImport(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	ctx, model := t.Context(), simulator.VPX()
	must(model.Create())
	defer model.Remove()
	const password = " pass,word-of=vSphere"
	model.Service.TLS, model.Service.Listen = new(tls.Config), &url.URL{User: url.UserPassword("admin@vsphere.local", password)}
	server := model.Service.NewServer()
	defer server.Close()
	client, err := govmomi.NewClient(ctx, server.URL, true)
	must(err)
	finder := find.NewFinder(client.Client)
	store, err := finder.Datastore(ctx, "LocalDS_0")
	must(err)
	vms, err := finder.VirtualMachineList(ctx, "*")
	must(err)
	done := func(task *object.Task, err error) { must(err); must(task.Wait(ctx)) }
	for i, name := range []string{"live", "web", "db [*]", "mail"} {
		devices, err := vms[i].Device(ctx)
		must(err)
		must(vms[i].RemoveDevice(ctx, false, devices.SelectByType((*types.VirtualDisk)(nil))...))
		file := vms[i].Name() + "/small"
		disk := devices.CreateDisk(devices.PickController((*types.VirtualSCSIController)(nil)), store.Reference(), store.Path(file+".vmdk"))
		disk.CapacityInKB, disk.CapacityInBytes = 32<<10, 32<<20
		must(vms[i].AddDevice(ctx, disk))
		must(store.Upload(ctx, strings.NewReader(strings.Repeat(name[:1], 32<<20)), file+"-flat.vmdk", &soap.DefaultUpload))
		if done(vms[i].Rename(ctx, name)); i > 0 {
			done(vms[i].PowerOff(ctx))
		}
	}

	var held atomic.Bool // The datastore does not serve the last part of a disk.
	next := server.Config.Handler
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for held.Load() && strings.HasSuffix(r.Header.Get("Range"), "-33554431") && r.Context().Err() == nil {
			time.Sleep(50 * time.Millisecond)
		}
		next.ServeHTTP(w, r)
	})
	control := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if held.Store(r.URL.Path == "/hold"); r.URL.Path == "/shutdown" {
			if _, err := vms[0].PowerOff(ctx); err != nil {
				t.Error(err)
			}
		}
	}))
	defer control.Close()
	// The conversion writes "C" at the start of the disk of "live", and fails for other machines.
	v2vtest.Install(t, "qemu-io -c 'read -P 108 0 1' -c 'write -P 67 0 1' disk0.qcow2 || {"+v2vtest.Fails+"; }"+v2vtest.Enables("virtio-blk", "virtio-net"))
	runScript(t, nil, "guest/vsphere.js", "KILONOVA_LOOPBACK="+testenv.Loopback(t).Prefix(), "VSPHERE_HOST="+server.URL.Host, "VSPHERE_PASSWORD="+password,
		"VSPHERE_THUMBPRINT="+soap.ThumbprintSHA256(server.Certificate()), "VSPHERE_CONTROL="+control.URL)
}
