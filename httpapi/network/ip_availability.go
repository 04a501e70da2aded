package network

import (
	"math/big"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

type availabilityBody struct {
	Network   cluster.NetworkID        `json:"network_id"`
	Name      string                   `json:"network_name"`
	TenantID  cluster.ProjectID        `json:"tenant_id"`
	ProjectID cluster.ProjectID        `json:"project_id"`
	Total     *big.Int                 `json:"total_ips"`
	Used      int                      `json:"used_ips"`
	Subnets   []subnetAvailabilityBody `json:"subnet_ip_availability"`
}

type subnetAvailabilityBody struct {
	Subnet    cluster.SubnetID `json:"subnet_id"`
	Name      string           `json:"subnet_name"`
	CIDR      string           `json:"cidr"`
	IPVersion int              `json:"ip_version"`
	Total     *big.Int         `json:"total_ips"`
	Used      int              `json:"used_ips"`
}

func (s *server) availabilityRoutes(r chi.Router) {
	r.Get("/network-ip-availabilities", handle(http.StatusOK, s.listAvailabilities))
	r.Get("/network-ip-availabilities/{id}", handle(http.StatusOK, s.showAvailability))
}

// adminView returns the view for a request that only administrators may make.
func (s *server) adminView(r *http.Request, rule string) (*cluster.View, error) {
	v, c, err := s.reader(r)
	if err == nil && !c.Admin() {
		err = denied(rule)
	}
	return v, err
}

func (s *server) listAvailabilities(r *http.Request) (any, error) {
	v, err := s.adminView(r, "get_network_ip_availability")
	if err != nil {
		return nil, err
	}
	versions := listQuery(r)["ip_version"]
	return listRecords(r, "network_ip_availabilities", records[*cluster.Network]{
		all:  v.Networks(),
		id:   func(x *cluster.Network) string { return string(x.ID) },
		sees: func(x *cluster.Network) bool { return len(versions) == 0 || hasIPVersion(v, x, versions) },
		item: func(x *cluster.Network) item { return plainItem(x.ID, availabilityOf(v, x, versions), nil) },
		quick: map[string]func(*cluster.Network) string{
			"network_name": func(x *cluster.Network) string { return x.Name },
			"project_id":   func(x *cluster.Network) string { return string(x.Project) },
			"tenant_id":    func(x *cluster.Network) string { return string(x.Project) },
		},
		idFilter: "network_id",
	})
}

// hasIPVersion reports whether a network has a subnet of one of the IP versions.
func hasIPVersion(v *cluster.View, n *cluster.Network, versions []string) bool {
	for sub := range v.SubnetsOf(n.ID) {
		if slices.Contains(versions, strconv.Itoa(ipVersion(sub.CIDR))) {
			return true
		}
	}
	return false
}

func (s *server) showAvailability(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	n, err := findNetwork(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	if !c.Admin() {
		return nil, denied("get_network_ip_availability")
	}
	return show(r, "network_ip_availability", plainItem(n.ID, availabilityOf(v, n, nil), nil))
}

// availabilityOf counts the addresses of a network's subnets of the given IP versions, or of all.
func availabilityOf(v *cluster.View, n *cluster.Network, versions []string) availabilityBody {
	used := map[cluster.SubnetID]int{}
	for p := range v.PortsOf(n.ID) {
		for _, ip := range p.FixedIPs {
			used[ip.Subnet]++
		}
	}
	b := availabilityBody{Network: n.ID, Name: n.Name, TenantID: n.Project, ProjectID: n.Project, Total: new(big.Int),
		Subnets: []subnetAvailabilityBody{}}
	for sub := range v.SubnetsOf(n.ID) {
		x := subnetAvailabilityBody{sub.ID, sub.Name, sub.CIDR, ipVersion(sub.CIDR), poolSize(sub.Pools), used[sub.ID]}
		if len(versions) == 0 || slices.Contains(versions, strconv.Itoa(x.IPVersion)) {
			b.Subnets, b.Used = append(b.Subnets, x), b.Used+x.Used
			b.Total.Add(b.Total, x.Total)
		}
	}
	return b
}

// poolSize returns the number of addresses in allocation pools.
func poolSize(pools []cluster.AddressPool) *big.Int {
	number := func(address string) *big.Int { return new(big.Int).SetBytes(netip.MustParseAddr(address).AsSlice()) }
	size := big.NewInt(int64(len(pools))) // each includes both of its ends
	for _, p := range pools {
		size.Add(size, number(p.End)).Sub(size, number(p.Start))
	}
	return size
}
