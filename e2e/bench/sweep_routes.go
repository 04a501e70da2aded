package main

import (
	"context"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi/guards"
)

// apiVersions follow the services' names in a path.
var apiVersions = map[string]string{
	"cluster": "v1", "compute": "v2.1", "identity": "v3", "image": "v2", "key-manager": "v1", "load-balancer": "v2", "network": "v2.0", "volume": "v3",
}

// subjectOf names the script's variable for a parameter of a route, by the parameter or the segment before it.
// Any other parameter is the first record of the list that it follows.
var subjectOf = map[string]string{
	"{project}": "project", "{user}": "user", "{server}": "server", "{instance}": "server", "{node}": "node", "{host}": "node",
	"servers": "server", "volumes": "volume", "os-volumes": "volume", "ports": "port", "images": "image", "routers": "router",
	"{class}": "default", "{tag}": "tag",
}

// containers are the collections whose members hold other records, so that work on one counts as work on all.
var containers = []string{"nodes", "os-hosts", "os-hypervisors", "resource_providers", "agents", "backup-targets", "backup-schedules",
	"storage-pools", "network-ip-availabilities", "os-simple-tenant-usage", "os-instance_usage_audit_log", "domains"}

// unread are the GET routes that change something, or send the same bytes at every size.
var unread = []string{"/cluster/program", "/compute/os-hosts/{host}/reboot", "/compute/os-hosts/{host}/shutdown", "/compute/os-hosts/{host}/startup",
	"/network/auto-allocated-topology/{project}", "/volume/qos-specs/{id}/disassociate_all", "/cluster/support-bundle"}

// readRoutes returns the pattern of each GET route in the API's registry.
func readRoutes() (patterns []string) {
	for _, route := range guards.Declared() {
		if pattern, ok := strings.CutPrefix(route, "GET "); ok && !slices.Contains(unread, pattern) {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// routeScope says whether a route works on one object or on all.
func routeScope(pattern string) string {
	collection, _, named := strings.Cut(pattern, "/{")
	if named && !strings.HasSuffix(pattern, "/purge") && !slices.Contains(containers, collection[strings.LastIndex(collection, "/")+1:]) {
		return "one"
	}
	return "all"
}

// pathOf fills a route's parameters with records of the cloud.
func (c *sweepCloud) pathOf(ctx context.Context, pattern string) (string, error) {
	segments := strings.Split(pattern[1:], "/")
	path := strings.TrimSuffix("/"+segments[0]+"/"+apiVersions[segments[0]], "/")
	for i, segment := range segments[1:] {
		if parameter, suffix, ok := strings.Cut(segment, "}"); ok {
			id := c.vars[subjectOf[parameter+"}"]]
			if id == "" {
				id = c.vars[subjectOf[segments[i]]]
			}
			if id == "" {
				var list []byte
				err := c.user.get(ctx, path, &list)
				if err == nil {
					id, err = firstID(list)
				}
				if err != nil {
					return "", err
				}
			}
			segment = id + suffix
		}
		path += "/" + segment
	}
	return path, nil
}
