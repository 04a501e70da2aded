package vmimport

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

// A descriptor can refer to one text many times, so its own size does not limit what is made of it.
const (
	maxDescriptor = 4 << 20         // bytes of a descriptor or configuration file
	maxText       = xmltree.MaxText // bytes of a name or a path

	maxDevices      = 256       // disks or NICs of a machine, and machines of a descriptor
	maxTotalDevices = 2048      // disks and NICs of all machines
	maxTotalText    = 256 << 10 // bytes of the names, notes and refusals of all machines
)

// totals adds up the machines of one descriptor.
type totals struct{ devices, text int }

// add fails if a machine exceeds a limit, alone or together with those before it.
func (t *totals) add(m *Machine) error {
	names := []string{m.Name}
	for _, d := range m.Disks {
		names = append(names, d.Name)
	}
	for _, n := range m.NICs {
		names = append(names, n.MAC, n.Model, n.Network)
	}
	for _, name := range names {
		if len(name) > maxText {
			return fmt.Errorf("the name that begins with %.20q is longer than %d bytes", name, maxText)
		}
	}
	for _, texts := range [][]string{names, m.Warnings, m.Refusals, m.PassedOver} {
		for _, text := range texts {
			t.text += len(text)
		}
	}
	switch t.devices += len(m.Disks) + len(m.NICs); {
	case len(m.Disks) > maxDevices, len(m.NICs) > maxDevices:
		return fmt.Errorf("machine %.64q has more than %d disks or NICs", m.Name, maxDevices)
	case t.devices > maxTotalDevices:
		return fmt.Errorf("the machines have more than %d disks and NICs together", maxTotalDevices)
	case t.text > maxTotalText:
		return fmt.Errorf("the names and notes of the machines are longer than %d KiB together", maxTotalText>>10)
	}
	return nil
}

// number returns 0 for a text that is not a number from 0 up.
func number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// scaled returns n times unit, or 0 if that is more than any machine has.
func scaled(n, unit int64) int64 {
	if unit <= 0 || n > (1<<60)/unit {
		return 0
	}
	return n * unit
}
