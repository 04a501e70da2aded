package audit

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Port is a port as the API shows it.
type Port struct {
	ID      string
	Network string `json:"network_id"`
	Device  string `json:"device_id"`
}

// probeNamespace belongs to no port: a host keeps it while the cluster has a private network.
const probeNamespace = "kn-check"

// NetworkObjects lists the tap devices and the network namespaces that a host has for ports.
func NetworkObjects(h Host) ([]string, error) {
	var names []string
	for _, pattern := range []string{"/sys/class/net/kn[tr]*", netns.DefaultDir + "/kn-*"} {
		path, err := h.Path(pattern)
		if err != nil {
			return nil, err
		}
		found, err := filepath.Glob(path)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if name := filepath.Base(f); name != probeNamespace {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// networkViolations lists the tap devices that no server of their host has, and the namespaces of
// resources that have no port anywhere.
func (a *Account) networkViolations(servers map[string]*Server) []string {
	var all []string
	for _, host := range slices.Sorted(maps.Keys(a.Networking)) {
		for _, name := range a.Networking[host] {
			if strings.HasPrefix(name, "knr") {
				continue // A released tap stays for up to 30 s after its guest has closed it.
			}
			if !slices.ContainsFunc(a.Ports, func(p Port) bool { return p.needs(name, host, servers[p.Device]) }) {
				all = append(all, fmt.Sprintf("%s has %s left, which no port needs", host, name))
			}
		}
	}
	return all
}

// needs reports whether a port explains a tap device or a namespace on a host.
func (p Port) needs(name, host string, server *Server) bool {
	if balancer, ok := strings.CutPrefix(name, spec.BalancerPrefix); ok {
		return strings.HasSuffix(p.Device, balancer)
	}
	return name == spec.NetworkPrefix+p.Network || name == spec.RouterPrefix+p.Device ||
		name == spec.TapName(p.ID) && server != nil && server.Host == host
}
