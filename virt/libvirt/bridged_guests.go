package libvirt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// isBridged reports whether libvirt has put a NIC directly into a provider bridge, as releases before
// 0.7.0 did for some ports. Nothing would keep the rules of such a NIC up to date.
func (n nicView) isBridged() bool {
	return n.Type == "bridge" && strings.HasPrefix(n.Alias.Name, nicPrefix)
}

func (v domainView) hasBridgedNIC() bool { return slices.ContainsFunc(v.NICs, nicView.isBridged) }

// BridgedPorts returns the ports that the cluster's running or suspended guests have directly in a
// provider bridge, each with its instance. A domain that is off gets new NICs before its next start.
func BridgedPorts(ctx context.Context, cfg Config) (ports []string, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	d := &Driver{cfg: cfg, log: cfg.Log, rpc: newLink(cfg.Socket, cfg.URI, cfg.CallTimeout, cfg.Log)}
	defer d.rpc.close()
	for _, which := range []rpc.ConnectListAllDomainsFlags{rpc.ConnectListDomainsActive, rpc.ConnectListDomainsManagedsave} {
		domains, err := ask(ctx, d.rpc, "list domains", func(l *rpc.Libvirt) ([]rpc.Domain, error) {
			domains, _, err := l.ConnectListAllDomains(1, which)
			return domains, err
		})
		if err != nil {
			return nil, err
		}
		for _, dom := range domains {
			v, err := d.look(ctx, dom, 0)
			if err != nil && !errors.Is(err, virt.ErrNotFound) {
				return nil, err
			}
			id := instanceID(dom.UUID)
			for _, n := range v.NICs {
				if n.isBridged() && v.stamp(id).Cluster == cfg.ClusterID {
					ports = append(ports, fmt.Sprintf("port %s of server %s", strings.TrimPrefix(n.Alias.Name, nicPrefix), id))
				}
			}
		}
	}
	return ports, nil
}
