package volume

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// backend finds a node by the name of one of its volume services, as host@backend, and maybe #pool.
func (c *call) backend(name string) (n *cluster.Node, backend string, err error) {
	host, _, _ := strings.Cut(name, "#")
	for n := range c.View.Hypervisors() {
		for _, b := range c.backends(n) {
			if b == host {
				return n, strings.TrimPrefix(b, n.Name+"@"), nil
			}
		}
	}
	return nil, "", missing("Host", name)
}

// listHosts shows the volume services as Cinder's older API for hosts does.
func (c *call) listHosts() error {
	if err := c.admin("volume_extension:hosts"); err != nil {
		return err
	}
	all := []any{}
	for n := range c.View.Hypervisors() {
		if zone := c.R.URL.Query().Get("zone"); zone != "" && zone != c.View.ZoneOf(n) {
			continue
		}
		for _, host := range c.backends(n) {
			s := c.serviceOf(n, host)
			status := "available"
			if s["state"] != "up" {
				status = "unavailable"
			}
			all = append(all, map[string]any{"host_name": host, "service": s["binary"], "zone": s["zone"], "service-status": status,
				"service-state": s["status"], "last-update": s["updated_at"]})
		}
	}
	return c.reply(http.StatusOK, map[string]any{"hosts": all})
}

// load is what a project has on a host.
type load struct{ volumes, volumeGiB, snapshots, snapshotGiB int64 }

// showHost says how many volumes and snapshots a host has, and whose they are.
func (c *call) showHost() error {
	if err := c.admin("volume_extension:hosts"); err != nil {
		return err
	}
	name := c.Param("host")
	n, backend, err := c.backend(name)
	if err != nil {
		return err
	}
	total := load{}
	projects, order := map[cluster.ProjectID]load{}, []cluster.ProjectID{}
	add := func(p cluster.ProjectID, l load) {
		have, seen := projects[p]
		if !seen {
			order = append(order, p)
		}
		projects[p], total = have.plus(l), total.plus(l)
	}
	for v := range c.View.VolumesOn(n.ID) {
		if v.Backend().Name() == backend {
			add(v.Project, load{volumes: 1, volumeGiB: v.SizeGiB})
		}
	}
	for s := range c.View.SnapshotsOn(n.ID) {
		if s.Backend().Name() == backend {
			add(s.Project, load{snapshots: 1, snapshotGiB: s.SizeGiB})
		}
	}
	all := []any{total.line(name, "(total)")}
	for _, p := range order {
		all = append(all, projects[p].line(name, string(p)))
	}
	return c.reply(http.StatusOK, map[string]any{"host": all})
}

func (l load) plus(m load) load {
	return load{l.volumes + m.volumes, l.volumeGiB + m.volumeGiB, l.snapshots + m.snapshots, l.snapshotGiB + m.snapshotGiB}
}

// line is one line of a host, whose numbers are texts in Cinder.
func (l load) line(host, project string) map[string]any {
	text := func(n int64) string { return strconv.FormatInt(n, 10) }
	return map[string]any{"resource": map[string]string{"host": host, "project": project, "volume_count": text(l.volumes),
		"total_volume_gb": text(l.volumeGiB), "snapshot_count": text(l.snapshots), "total_snapshot_gb": text(l.snapshotGiB)}}
}

// showCapabilities says what a volume service can do, and which extra specs it looks at: none.
func (c *call) showCapabilities() error {
	if err := c.admin("volume_extension:capabilities"); err != nil {
		return err
	}
	name := c.Param("host")
	n, backend, err := c.backend(name)
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{
		"namespace": "OS::Storage::Capabilities::" + name, "vendor_name": vendor, "volume_backend_name": backend, "pool_name": backend,
		"driver_version": n.Version, "storage_protocol": c.protocolOf(backend), "display_name": nil, "description": nil, "visibility": nil,
		"replication_targets": []any{}, "properties": map[string]any{},
	})
}

var serviceSchema = schema.Record(map[string]*schema.Schema{
	"host": schema.Text(1, 255), "binary": schema.Text(1, 255), "service": schema.Text(1, 255), "disabled_reason": schema.Text(1, 255),
	"cluster": schema.Text(0, 255).OrNull(), "backend_id": schema.Text(0, 255).OrNull(),
}, "host")

// actOnService refuses to disable a volume service: the node is disabled as a whole, as a compute service.
func (c *call) actOnService() error {
	if err := c.admin("volume_extension:services:update"); err != nil {
		return err
	}
	if action := c.Param("action"); action == "get-log" || action == "set-log" {
		return unsupported("log levels of services. Use the node's --log-level setting")
	}
	body, err := osapi.Decode[struct {
		Host    string `json:"host"`
		Binary  string `json:"binary"`
		Service string `json:"service"`
		Reason  string `json:"disabled_reason"`
	}](c.R, serviceSchema)
	if err != nil {
		return err
	}
	_, _, err = c.backend(body.Host)
	switch action := c.Param("action"); action {
	case "freeze", "thaw", "failover", "failover_host":
		if err != nil {
			return bad("Host %s could not be found.", clip(body.Host))
		}
	case "disable-log-reason", "enable", "disable":
		if action == "disable-log-reason" && body.Reason == "" {
			return bad("Missing required element 'disabled_reason' in request body.")
		}
		if err != nil || body.Binary+body.Service != "cinder-volume" {
			return missing("Service", body.Binary+body.Service)
		}
	default:
		return missing("Action", action)
	}
	return unsupported("changing only the volume service of a node. Use 'openstack compute service set', which also applies to its volumes")
}
