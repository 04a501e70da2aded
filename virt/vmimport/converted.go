package vmimport

import "slices"

// WithDevices returns a copy of the machine as a conversion leaves it: with drivers for one controller
// and one model of NIC.
func (m *Machine) WithDevices(controller Controller, model string) *Machine {
	c := *m
	c.Disks, c.NICs, c.converted = slices.Clone(m.Disks), slices.Clone(m.NICs), true
	c.Warnings, c.Refusals = slices.Clone(m.Warnings), slices.Clone(m.Refusals)
	for i := range c.Disks {
		c.Disks[i].Controller = controller
	}
	for i := range c.NICs {
		c.NICs[i].Model = model
	}
	return &c
}

// TranslateConverted is like Translate for a guest that will be converted to virtio.
func TranslateConverted(m *Machine) Hardware {
	c := m.WithDevices(VirtioBlock, "virtio")
	h := Translate(c)
	c.Disks, c.NICs = m.Disks, m.NICs
	if *m = *c; !m.Windows {
		h.Kept = append(h.Kept, "The conversion keeps the names of NICs and disks that the guest's settings use, and reports those that it cannot match.")
	}
	return h
}
