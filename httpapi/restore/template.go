package restore

import "github.com/kilonova/kilonova/cluster"

// TemplatePorts returns new ports like those of a template, as a clone would get them. It needs no
// Backup. groups replaces the saved security groups unless it is nil.
func (p Planner) TemplatePorts(template *cluster.Image, groups []string) ([]cluster.NewPort, error) {
	p.Backup, p.Clone = &cluster.Backup{Project: template.Owner}, true
	return p.ports(template.Template.Ports, &ServerChanges{SecurityGroups: groups})
}
