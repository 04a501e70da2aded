package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/v2v"
)

// importConversion is the state of a machine's conversion. It is zero without --convert.
type importConversion struct {
	wanted    bool
	addresses []v2v.StaticAddress
	notes     []string

	// mark ends the version of the complete volumes. It tells converted ones from plain copies, and
	// names the devices for a later run.
	mark string
}

// unconverted is the mark before a conversion. No volume has it, so complete ones are replaced.
const unconverted = "/unconverted"

func (b *Batch) translate(m *vmimport.Machine, controller vmimport.Controller) vmimport.Hardware {
	if b.options.Convert {
		return vmimport.TranslateConverted(m)
	}
	return vmimport.TranslateOnto(m, controller)
}

func (b *Batch) planConversions(context.Context) error {
	q := b.options
	for _, text := range q.WindowsAddresses {
		a, err := v2v.ParseStaticAddress(text)
		if err != nil {
			return wrongOption("--windows-ip %q: %v", text, err)
		}
		i := slices.IndexFunc(b.plans, func(p *importPlan) bool { return p.Windows && slices.Contains(p.MACs, a.MAC) })
		if i < 0 || !q.Convert || b.options.NewMACs {
			return wrongOption("--windows-ip needs --convert, and a MAC address that a selected Windows machine keeps")
		}
		b.plans[i].conversion.addresses = append(b.plans[i].conversion.addresses, a)
	}
	for _, p := range b.plans {
		if !q.Convert || p.server != nil {
			continue
		}
		p.conversion.wanted, p.conversion.mark = true, unconverted
		v2v.Check(p.Machine, b.source.TempDir)
		p.Kept = append(p.Kept, "After the copy, virt-v2v converts the guest. If it finds no virtio drivers, the server gets emulated devices.")
		p.Warn("The conversion removes the former hypervisor's guest tools. It fails on an encrypted system disk, and with several systems.")
		if p.Windows {
			p.Warn("Turn off Fast Startup and hibernation before the shutdown. Give --windows-ip for each static address.")
		}
	}
	return nil
}

// conversionPrefix begins the mark. It covers what a conversion writes into the guest.
func (p *importPlan) conversionPrefix() string {
	return "/" + shortHash(fmt.Sprint(p.portMACs(), p.NICs, p.conversion.addresses)) + " "
}

func (p *importPlan) portMACs() (macs []string) {
	for _, port := range p.ports {
		macs = append(macs, port.MAC)
	}
	return macs
}

// findConversion adopts the conversion of an earlier run, if that has completed all volumes.
func (p *importPlan) findConversion() {
	if !p.conversion.wanted {
		return
	}
	prefix, found := p.conversionPrefix(), ""
	for i, disk := range p.Disks {
		if !slices.ContainsFunc(p.volumes, func(v volumes.Volume) bool {
			devices, ok := strings.CutPrefix(v.Metadata[importVersionKey], copiedVersion(disk)+prefix)
			found = devices
			return ok && v.Metadata[importKey] == p.tag(i) && v.Status != "downloading" && v.Status != "error"
		}) {
			return
		}
	}
	var d v2v.Devices
	if _, err := fmt.Sscan(found, &d.Disk, &d.NIC, &d.I440FX); err == nil {
		p.useDevices(d)
	}
}

// convert changes the volumes, which equal the source and are not complete yet. If virt-v2v fails,
// they are completed as plain copies. If sending its changes fails, the next run compares them again.
func (b *Batch) convert(ctx context.Context, p *importPlan) error {
	if p.conversion.mark != unconverted {
		return nil
	}
	o := v2v.Options{Machine: p.Machine, MACs: p.portMACs(), Addresses: p.conversion.addresses, TempDir: b.source.TempDir,
		Step: func(text string) { b.Note("Conversion of %s: %s.", p.name, text) }}
	for i, v := range p.volumes {
		o.Serials = append(o.Serials, cmp.Or(p.DiskProperties[i][guestid.DiskSerial], v.ID))
	}
	result, err := v2v.Convert(ctx, o)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		p.conversion.mark = ""
		return errors.Join(fmt.Errorf("convert the guest: %w (its volumes are unchanged, and a run without --convert uses them)", err),
			b.completeVolumes(ctx, p))
	}
	defer result.Close()
	for i, changes := range result.Changes {
		d := &p.warm.disks[i]
		if len(changes.Data) == 0 {
			continue
		}
		if err = b.beginPass(ctx, d); err == nil {
			pass := *d // The result keeps the figures of the pass before.
			pass.changes = changes.Data
			err = b.sendPass(ctx, &pass, p.Disks[i].Bytes, changes)
		}
		if err != nil {
			return fmt.Errorf("write the conversion into volume %s: %w", terminal.OneLine(d.volume.Name), err)
		}
	}
	p.useDevices(result.Devices)
	p.conversion.notes = append([]string{fmt.Sprintf("The converted guest gets %s disks and %s NICs.", p.Buses[0], result.NIC)}, result.Notes...)
	for _, text := range p.conversion.notes {
		b.Note("%s", text)
	}
	return nil
}

// useDevices replaces the planned virtio devices with those that the conversion has enabled.
func (p *importPlan) useDevices(d v2v.Devices) {
	p.conversion.mark = fmt.Sprintf("%s%s %s %t", p.conversionPrefix(), d.Disk, d.NIC, d.I440FX)
	m := p.WithDevices(d.Disk, d.NIC)
	if d.I440FX {
		m.Chipset = vmimport.I440FX
	}
	h := vmimport.Translate(m)
	for _, key := range []string{"hw_disk_bus", "hw_scsi_model", "hw_vif_model", "hw_machine_type", guestid.NICNames} {
		p.Properties[key] = h.Properties[key]
	}
	maps.DeleteFunc(p.Properties, func(_, value string) bool { return value == "" })
	p.Buses, p.NICModels = h.Buses, h.NICModels
}
