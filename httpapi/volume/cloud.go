package volume

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

func (c *call) listZones() error {
	open := map[string]bool{defaultZone: false}
	for n := range c.View.Hypervisors() {
		zone := c.View.ZoneOf(n)
		open[zone] = open[zone] || !n.Service.Disabled
	}
	if len(open) > 1 && !open[defaultZone] {
		delete(open, defaultZone)
	}
	all := []any{}
	for _, name := range slices.Sorted(maps.Keys(open)) {
		all = append(all, map[string]any{"zoneName": name, "zoneState": map[string]bool{"available": open[name]}})
	}
	return c.reply(http.StatusOK, map[string]any{"availabilityZoneInfo": all})
}

// listServices shows each node as the volume service that it is.
func (c *call) listServices() error {
	if err := c.admin("volume_extension:services:index"); err != nil {
		return err
	}
	q := c.R.URL.Query()
	all := []any{}
	for n := range c.View.Hypervisors() {
		for _, host := range c.backends(n) {
			if want := q.Get("host"); want != "" && want != host && want != n.Name {
				continue
			}
			if want := q.Get("binary"); want != "" && want != "cinder-volume" {
				continue
			}
			all = append(all, c.serviceOf(n, host))
		}
	}
	if want := q.Get("binary"); want == "" || want == backupBinary {
		all = append(all, c.backupServices(q.Get("host"))...)
	}
	return c.reply(http.StatusOK, map[string]any{"services": all})
}

// backendsOf returns the names of the pools that a node has.
func (c *call) backendsOf(n *cluster.Node) (all []string) {
	for _, b := range c.View.Pools() {
		if c.View.HasPool(n, b) {
			all = append(all, b.Name())
		}
	}
	return all
}

// reaches reports whether a node can use one of its backends at the moment.
func (c *call) reaches(n *cluster.Node, backend string) bool {
	b, isPool := c.View.Pool(backend)
	return !isPool || n.ReachesBackend(b)
}

// protocolOf returns the storage protocol of a backend.
func (c *call) protocolOf(backend string) string {
	b, _ := c.View.Pool(backend)
	return b.Protocol()
}

// backends returns the names of a node's volume services.
func (c *call) backends(n *cluster.Node) []string {
	var all []string
	for _, backend := range c.backendsOf(n) {
		all = append(all, n.Name+"@"+backend)
	}
	return all
}

func (c *call) serviceOf(n *cluster.Node, host string) map[string]any {
	state, status := "up", "enabled"
	if !c.isUp(n) || !c.reaches(n, strings.TrimPrefix(host, n.Name+"@")) {
		state = "down"
	}
	if n.Service.Disabled {
		status = "disabled"
	}
	return map[string]any{
		"binary": "cinder-volume", "host": host, "zone": c.View.ZoneOf(n), "status": status, "state": state, "updated_at": stamp(n.Updated),
		"disabled_reason": orNull(n.Service.Reason), "replication_status": "disabled", "active_backend_id": nil, "frozen": false,
	}
}

// vendor is what the volume service calls itself.
const vendor = "Kilonova"

// nothing replies with an empty list of what there is none of.
func nothing(name string) func(*call) error {
	return func(c *call) error { return c.reply(http.StatusOK, map[string]any{name: []any{}}) }
}

func never(what string) func(*call) error {
	return func(*call) error { return unsupported(what) }
}

// noneOf is 404 for a thing of which there are none.
func noneOf(what string) func(*call) error {
	return func(c *call) error { return missing(what, c.Param("id")) }
}
