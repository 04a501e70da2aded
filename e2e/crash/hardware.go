package crash

import (
	"context"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// Each host has the hardware for all servers of a wave in either of its two cells.
const (
	hostGPUs      = 2 * waveSize
	cellHugeMiB   = 2048
	dedicatedCPUs = "468-531"
)

// hardwareFlavors have dedicated CPUs and huge pages. The keys are their IDs.
var hardwareFlavors = map[string]struct {
	vcpus int
	gpu   bool
}{"pinned": {1, false}, "gpu": {1, true}, "gpu-large": {2, true}}

// offerHardware creates hardwareFlavors, and offers the GPUs of all hosts.
func offerHardware(ctx context.Context, c *apiClient) error {
	for id, f := range hardwareFlavors {
		flavor := map[string]any{"id": id, "name": id, "ram": 64 * f.vcpus, "vcpus": f.vcpus, "disk": 1}
		if err := c.post(ctx, "/compute/v2.1/flavors", map[string]any{"flavor": flavor}, nil); err != nil {
			return err
		}
		specs := map[string]string{"hw:cpu_policy": "dedicated", "hw:mem_page_size": "2MB"}
		if f.gpu {
			specs["pci_passthrough:alias"] = "gpu:1"
		}
		if err := c.post(ctx, "/compute/v2.1/flavors/"+id+"/os-extra_specs", map[string]any{"extra_specs": specs}, nil); err != nil {
			return err
		}
	}
	return c.cluster.poll(ctx, func() error { // A node may not have reported its devices yet.
		var got struct{ Devices []clusterapi.HostDevice }
		err := c.post(ctx, "/cluster/v1/devices/offer", map[string]any{"devices": clusterapi.DeviceSelection{ID: sim.GPUID, Alias: "gpu"}}, &got)
		if want := hostGPUs * len(c.cluster.peers); err == nil && len(got.Devices) != want {
			err = fmt.Errorf("%d of %d GPUs are offered", len(got.Devices), want)
		}
		return err
	})
}

// checkOverlap checks a host's guests after one entry of its records, so it finds even a brief overlap.
func (t *testCluster) checkOverlap(host string, e audit.Entry) {
	if e.Record == nil || len(e.Record.Machine.Dedicated) == 0 {
		return
	}
	guests := map[cluster.InstanceID][]string{}
	for id, h := range t.runHistory.Hosts()[host] {
		if h.Power == virt.PowerRunning || h.Power == virt.PowerPaused {
			guests[cluster.InstanceID(id)] = h.Machine.Dedicated
		}
	}
	if err := sim.CheckDedicated(guests, cellHugeMiB); err != nil {
		t.violation("on %s, %v", host, err)
	}
}

// countOnlyShared sets the size of servers with dedicated CPUs and huge pages to zero, because a node's
// usage counts only what its servers share.
func (w *wave) countOnlyShared(a *audit.Account) {
	for i := range a.Servers {
		s := &a.Servers[i]
		if slices.ContainsFunc(w.trials, func(p *trial) bool { return p.id == s.ID && p.operation.flavor != "" }) {
			s.Flavor.VCPUs, s.Flavor.RAM = 0, 0
		}
	}
}

// wrongClaims names what is wrong with the hardware claims of a cluster at rest.
func (t *testCluster) wrongClaims(ctx context.Context, a *audit.Account) (wrong []string) {
	var verified struct{ State clusterapi.State }
	if err := t.api.get(ctx, "/cluster/v1/state", &verified); err != nil {
		return []string{err.Error()}
	}
	wrong = verified.State.Violations // These include leaked and double claims.
	for _, p := range t.peers {
		var got struct{ Hardware clusterapi.HostHardware }
		if err := t.api.get(ctx, "/cluster/v1/nodes/"+p.Name+"/hardware", &got); err != nil {
			return []string{err.Error()}
		}
		empty := !slices.ContainsFunc(a.Servers, func(s audit.Server) bool { return s.Host == p.Name })
		for _, c := range got.Hardware.Cells {
			if empty && (c.FreeCPUs != c.DedicatedCPUs || c.HugePages[0].Free != c.HugePages[0].Total) {
				wrong = append(wrong, fmt.Sprintf("%s has no servers, but a claim on the cell %+v", p.Name, c))
			}
		}
		for _, d := range got.Hardware.Devices {
			for _, id := range d.Servers {
				here := slices.ContainsFunc(a.Servers, func(s audit.Server) bool { return s.ID == string(id) && s.Host == p.Name })
				if h := a.Hosts[p.Name][string(id)]; !here || h.Runs() && !slices.Contains(h.Machine.Dedicated, d.Address) {
					wrong = append(wrong, fmt.Sprintf("the device %s of %s is claimed for %s, which does not have it", d.Address, p.Name, id))
				}
			}
		}
	}
	return wrong
}
