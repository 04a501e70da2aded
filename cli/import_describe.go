package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// decisions describes the plan in sentences.
func (p *importPlan) decisions() (lines []string) {
	firmware := map[bool]string{false: "BIOS", true: "UEFI"}[p.UEFI]
	if p.UEFI && p.SecureBoot {
		firmware += " with Secure Boot"
	}
	lines = append(lines, fmt.Sprintf("Server %s gets %d vCPUs, %d MiB of memory and %s.", p.name, p.VCPUs, p.MemoryMiB, firmware))
	for i, d := range p.Disks {
		bus := p.Buses[i]
		if bus == cluster.BusSCSI {
			bus = p.Properties["hw_scsi_model"]
		}
		lines = append(lines, fmt.Sprintf("Disk %s becomes volume %s, of %d GiB, on %s.", d.Name, p.volumeName(i), diskGiB(d), bus))
		if d.Origin != "" {
			lines[len(lines)-1] += " It is read from " + d.Origin + "."
		}
	}
	for i, n := range p.nics {
		if len(p.nics) == len(p.NICs) {
			lines = append(lines, fmt.Sprintf("NIC %d (%s) moves from %q to the network %s, as %s.",
				i+1, strings.TrimSpace(cmp.Or(p.MACs[i], "new MAC")+" "+strings.Join(n.addresses, " ")), p.NICs[i].Network, n.networkName, p.NICModels[i]))
		}
	}
	lines = slices.Concat(lines, p.keptFacts(), p.Kept)
	if p.warm != nil {
		lines = append(lines, p.warm.decisions...)
	}
	if len(p.volumes) > 0 {
		lines = append(lines, fmt.Sprintf("An earlier run has left %d volumes. Those whose source has not changed are continued.", len(p.volumes)))
	}
	return lines
}

func (p *importPlan) volumeName(i int) string { return fmt.Sprintf("%.240s-disk%d", p.name, i+1) }

// describe prints the plans for people, and returns them for a script.
func (b *importBatch) describe() (result []attributes, refused int) {
	to := b.out.to
	if b.out.json {
		to = b.notes
	}
	for _, p := range b.plans {
		printLine(to, "%s:", p.Machine.Name)
		if p.server != nil {
			printLine(to, "  It was already imported as server %s.", p.server.Name)
			result = append(result, attributes{"name": p.name, "server_id": p.server.ID})
			continue
		}
		for _, kind := range []struct {
			prefix string
			lines  []string
		}{{"", p.decisions()}, {"Note: ", p.Warnings}, {"Refused: ", p.Refusals}} {
			for _, line := range kind.lines {
				printLine(to, "  %s%s", kind.prefix, line)
			}
		}
		refused += min(1, len(p.Refusals))
		result = append(result, attributes{
			"name": p.name, "decisions": p.decisions(), "warnings": append([]string{}, p.Warnings...), "refusals": append([]string{}, p.Refusals...),
		})
	}
	return result, refused
}

func (b *importBatch) printPlan(context.Context) error {
	result, refused := b.describe()
	if err := b.out.result(result); err != nil || refused == 0 {
		return err
	}
	return fmt.Errorf("%d of %d machines cannot be imported", refused, len(b.plans))
}
