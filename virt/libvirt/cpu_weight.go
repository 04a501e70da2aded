package libvirt

import (
	"context"
	"encoding/xml"
	"errors"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// A guest's default CPU weight is set while it runs, and is not part of its definition. libvirt refuses
// to start or receive a domain that has a weight on a host where it cannot use the CPU controller, and
// the two versions of cgroups have different scales.

// cpuWeight returns the weight of a guest: the kernel's default for each vCPU, up to the kernel's limit.
func cpuWeight(vcpus int, cgroupV1 bool) uint64 {
	if cgroupV1 {
		return uint64(min(1024*vcpus, 262144))
	}
	return uint64(min(100*vcpus, 10000))
}

// applyCPUWeight gives a running guest its weight, if it is to have one and the host supports that. It
// also moves the guest off CPUs that were dedicated after its domain was defined.
func (d *Driver) applyCPUWeight(ctx context.Context, dom rpc.Domain) {
	live, err := d.readDomain(ctx, dom, 0)
	if err == nil {
		d.confineStarted(ctx, dom, live)
		err = d.setCPUWeight(ctx, dom, live)
	}
	switch {
	case err == nil, ctx.Err() != nil, errors.Is(err, virt.ErrNotFound), errors.Is(err, virt.ErrNotRunning):
	case hasCode(err, rpc.ErrOperationInvalid): // The guest has stopped, or there is no CPU controller.
		d.log.Debug("the guest keeps the default CPU weight", "domain", dom.Name, "err", err)
	default:
		d.log.Warn("failed to set CPU weight, the guest keeps the weight of one vCPU", "domain", dom.Name, "err", err)
	}
}

func (d *Driver) setCPUWeight(ctx context.Context, dom rpc.Domain, live *libvirtxml.Domain) error {
	if !hasDefaultWeight(live) || live.VCPU == nil {
		return nil
	}
	vcpus := int(live.VCPU.Value)
	if live.VCPU.Current > 0 {
		vcpus = int(live.VCPU.Current)
	}
	v1, _ := exists(cgroupV1Shares)
	want, have := cpuWeight(vcpus, v1), cpuWeight(1, v1)
	if live.CPUTune != nil && live.CPUTune.Shares != nil {
		have = uint64(live.CPUTune.Shares.Value)
	}
	if want == have {
		return nil
	}
	shares := []rpc.TypedParam{{Field: rpc.DomainSchedulerCPUShares, Value: *rpc.NewTypedParamValueUllong(want)}}
	return tell(ctx, d.rpc, "set CPU weight", func(l *rpc.Libvirt) error {
		return l.DomainSetSchedulerParametersFlags(dom, shares, uint32(rpc.DomainAffectLive))
	})
}

// hasDefaultWeight reports whether the domain's CPU weight follows its number of vCPUs.
func hasDefaultWeight(dom *libvirtxml.Domain) bool {
	if dom.Metadata == nil {
		return false
	}
	var all struct {
		Weighted bool `xml:"instance>weighted"`
	}
	return xml.Unmarshal([]byte("<metadata>"+dom.Metadata.XML+"</metadata>"), &all) == nil && all.Weighted
}

// dropDefaultWeight removes this host's weight from the definition of a guest that migrates. The
// destination sets its own.
func dropDefaultWeight(dom *libvirtxml.Domain) {
	if dom.CPUTune != nil && hasDefaultWeight(dom) {
		dom.CPUTune.Shares = nil
	}
}
