package importer

import (
	"cmp"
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

func (p *importPlan) imported() string {
	return "It was already imported as server " + p.server.Name + "."
}

// Summary describes the import of one machine. Its JSON is the command line's output.
type Summary struct {
	Machine  string `json:"-"` // its name at the source
	Imported string `json:"-"` // says so if an earlier run has created its server, and there is no plan

	Decisions []string         `json:"decisions,omitzero"`
	LastPass  []map[string]any `json:"last_pass,omitzero"` // of a warm import, for each disk
	Name      string           `json:"name"`
	Refusals  []string         `json:"refusals,omitzero"`
	ServerID  string           `json:"server_id,omitempty"`
	Warnings  []string         `json:"warnings,omitzero"`
}

// Summaries describes the plans.
func (b *Batch) Summaries() (all []Summary) {
	for _, p := range b.plans {
		s := Summary{Machine: p.Machine.Name, Name: p.name}
		if p.server != nil {
			s.Imported, s.ServerID = p.imported(), p.server.ID
		} else {
			s.Decisions, s.Warnings, s.Refusals = p.decisions(), append([]string{}, p.Warnings...), append([]string{}, p.Refusals...)
		}
		all = append(all, s)
	}
	return all
}

// accepted returns the plans that have a server already, or no refusal.
func (b *Batch) accepted() []*importPlan {
	return slices.DeleteFunc(slices.Clone(b.plans), func(p *importPlan) bool { return p.server == nil && len(p.Refusals) > 0 })
}

// Refused returns an error if a machine cannot be imported.
func (b *Batch) Refused() error {
	if refused := len(b.plans) - len(b.accepted()); refused > 0 {
		return fmt.Errorf("%d of %d machines cannot be imported", refused, len(b.plans))
	}
	return nil
}
