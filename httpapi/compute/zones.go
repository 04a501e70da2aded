package compute

import (
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

func (c *call) listZones(detail bool) error {
	zones := map[string][]*cluster.Node{}
	for _, n := range c.nodes() {
		zone := c.View.ZoneOf(n)
		zones[zone] = append(zones[zone], n)
	}
	var j writer
	j.open('{').key("availabilityZoneInfo").open('[')
	for zone, nodes := range sorted(zones) {
		available := false
		for _, n := range nodes {
			available = available || !n.Service.Disabled && !n.Service.Draining
		}
		j.open('{').field("zoneName", zone).key("zoneState").open('{').fieldTruth("available", available).close('}').key("hosts")
		if detail {
			c.writeZoneHosts(&j, nodes)
		} else {
			j.null()
		}
		j.close('}')
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

func (c *call) writeZoneHosts(j *writer, nodes []*cluster.Node) {
	j.open('{')
	for _, n := range nodes {
		up, _ := c.up(n)
		j.key(n.Name).open('{').key(computeBinary).open('{').fieldTruth("available", up)
		j.fieldTruth("active", !n.Service.Disabled && !n.Service.Draining).key("updated_at").micros(c.lastSeen(n)).close('}').close('}')
	}
	j.close('}')
}

// listHosts is what came before listServices; 2.43 took it away.
func (c *call) listHosts() error {
	zone := c.R.URL.Query().Get("zone")
	var j writer
	j.open('{').key("hosts").open('[')
	for _, n := range c.nodes() {
		if of := c.View.ZoneOf(n); zone == "" || zone == of {
			j.open('{').field("host_name", n.Name).field("service", "compute").field("zone", of).close('}')
		}
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

var (
	schemaSwitch     = schema.OneOf("enable", "Enable", "ENABLE", "disable", "Disable", "DISABLE")
	updateHostSchema = schema.Record(map[string]*schema.Schema{"status": schemaSwitch, "maintenance_mode": schemaSwitch})
)

// host is the node that the path names.
func (c *call) host() (*cluster.Node, error) {
	n, ok := c.View.NodeNamed(c.Param("host"))
	if !ok {
		return nil, notFound("Compute host %s could not be found.", c.Param("host"))
	}
	return n, nil
}

// updateHost says whether a node takes servers, as old clients do it. What they call maintenance is 'kilonova node drain'.
func (c *call) updateHost() error {
	body, err := osapi.Decode[struct {
		Status      string `json:"status"`
		Maintenance string `json:"maintenance_mode"`
	}](c.R, updateHostSchema)
	if err != nil {
		return err
	}
	if body.Status == "" && body.Maintenance == "" {
		return bad("Invalid input received: status or maintenance_mode is required")
	}
	n, err := c.host()
	if err != nil {
		return err
	}
	if body.Maintenance != "" {
		return unsupported("host maintenance mode. Use 'kilonova node drain'")
	}
	disabled := strings.EqualFold(body.Status, "disable")
	if n, err = c.setService(n, func(s *cluster.ServiceState) { setStatus(s, disabled, "") }); err != nil {
		return err
	}
	_, status := c.states(n)
	var j writer
	j.open('{').field("host", n.Name).field("status", status).close('}')
	return c.send(http.StatusOK, &j)
}

// switchHost refuses to touch the power of a machine.
func (c *call) switchHost() error {
	if _, err := c.host(); err != nil {
		return err
	}
	return unsupported("host power actions")
}

// showHost says what a node has, what is used, and what of it each project uses.
func (c *call) showHost() error {
	n, err := c.host()
	if err != nil {
		return err
	}
	k := c.capacity(n)
	var sum cluster.Resources
	projects := map[cluster.ProjectID]cluster.Resources{}
	for in := range c.View.InstancesOn(n.ID) {
		sum = sum.Add(in.Spec.Size())
		projects[in.Project] = projects[in.Project].Add(in.Spec.Size())
	}
	var j writer
	j.open('{').key("host").open('[')
	line := func(project string, r cluster.Resources) {
		j.open('{').key("resource").open('{').field("host", n.Name).field("project", project).fieldNum("cpu", r.VCPUs)
		j.fieldNum("memory_mb", r.MemoryMiB).fieldNum("disk_gb", r.DiskGiB).close('}').close('}')
	}
	line("(total)", k.have)
	line("(used_now)", k.used)
	line("(used_max)", sum)
	for project, r := range sorted(projects) {
		line(string(project), r)
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}
