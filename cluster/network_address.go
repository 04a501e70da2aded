package cluster

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"sort"
	"strings"
)

// subnetPools is a subnet's ranges, parsed, with a mark in each pool below which no address is free. The mark
// makes taking the lowest free address cheap however many are in use; without it the answer is the same.
type subnetPools struct {
	cidr     netip.Prefix
	reserved [3]netip.Addr // gateway, network and broadcast address, as far as there are such
	pools    []addressPool
}

type addressPool struct {
	start, end netip.Addr
	next       netip.Addr // no address of the pool below it is free
}

// poolsOf gives the pools of a subnet of the state.
func (s networkState) poolsOf(n *Subnet) *subnetPools {
	if p, ok := s.pools[n.ID]; ok {
		return p
	}
	p := parsePools(n)
	s.pools[n.ID] = p
	return p
}

// parsePools reads the ranges of a subnet that checkSubnet has looked at.
func parsePools(n *Subnet) *subnetPools {
	p := &subnetPools{cidr: netip.MustParsePrefix(n.CIDR)}
	if n.Gateway != "" {
		p.reserved[0] = netip.MustParseAddr(n.Gateway)
	}
	if p.cidr.Bits() <= p.cidr.Addr().BitLen()-2 { // a range of one or two addresses has neither (RFC 3021, RFC 6164)
		p.reserved[1] = p.cidr.Addr() // in IPv6, the subnet router's anycast address
		if p.cidr.Addr().Is4() {
			p.reserved[2] = lastOf(p.cidr)
		}
	}
	for _, r := range n.Pools {
		start := netip.MustParseAddr(r.Start)
		p.pools = append(p.pools, addressPool{start: start, end: netip.MustParseAddr(r.End), next: start})
	}
	return p
}

// lastOf gives the last address of a range.
func lastOf(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < len(b)*8; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}

func (p *subnetPools) isReserved(a netip.Addr) bool {
	return a.IsValid() && (a == p.reserved[0] || a == p.reserved[1] || a == p.reserved[2])
}

// freeAddress gives the lowest free address of the first pool that has one.
func (s networkState) freeAddress(n *Subnet) (netip.Addr, bool) {
	p, others := s.poolsOf(n), s.overlapping(n.Network)
	for i := range p.pools {
		pool := &p.pools[i]
		a := s.t.firstGap(n.ID, p, pool)
		if pool.next = pool.end; pool.has(a) { // The next search is then short.
			pool.next = a
		}
		for pool.has(a) && s.t.takenIn(others, a.String()) { // The mark stays, because only this subnet's ports lower it.
			a = s.t.firstGap(n.ID, p, &addressPool{end: pool.end, next: a.Next()})
		}
		if pool.has(a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}

func (p *addressPool) has(a netip.Addr) bool {
	return a.IsValid() && !a.Less(p.start) && !p.end.Less(a)
}

// overlapping returns the subnets that may share addresses with a network's own. They are those of its
// project's other flat networks on the same physical network; see sharesAddresses.
func (s networkState) overlapping(id NetworkID) (all []*Subnet) {
	home, ok := s.t.networks.Get(id)
	if !ok || home.Type != NetworkFlat || !s.t.allKnow(CommandSet20) {
		return nil
	}
	for n := range values(&s.t.networks) {
		if n.Type == NetworkFlat && n.Project == home.Project && n.Physical == home.Physical && n.ID != id {
			all = append(all, s.subnetsOf(n.ID)...)
		}
	}
	return all
}

func (t *tables) takenIn(subnets []*Subnet, address string) bool {
	return slices.ContainsFunc(subnets, func(n *Subnet) bool {
		_, taken := t.addresses.Get(addressKey(n.ID, address))
		return taken
	})
}

// SubnetsWithFreeAddress returns the subnets of a network that can give out an address: those of
// IPv4 first, and otherwise by ID.
func (v *View) SubnetsWithFreeAddress(id NetworkID) []*Subnet {
	var ipv4, ipv6 []*Subnet
	for n := range v.SubnetsOf(id) {
		p := parsePools(n)
		free := n.Autoconfigured() || slices.ContainsFunc(p.pools, func(pool addressPool) bool {
			return pool.has(tablesOf(v).firstGap(n.ID, p, &pool))
		})
		if free && p.cidr.Addr().Is4() {
			ipv4 = append(ipv4, n)
		} else if free {
			ipv6 = append(ipv6, n)
		}
	}
	return append(ipv4, ipv6...)
}

// firstGap walks the addresses in use from the pool's mark to the first that is not, which may lie behind the
// pool's end. It is not valid when the numbers end there.
func (t *tables) firstGap(id SubnetID, p *subnetPools, pool *addressPool) netip.Addr {
	prefix := string(id) + sep
	free := pool.next
	for p.isReserved(free) {
		free = free.Next()
	}
	if free.IsValid() {
		free = t.skipTaken(prefix, free)
	}
	t.addresses.Ascend(prefix+addressBytes(free), func(k string, _ PortID) bool {
		for p.isReserved(free) {
			free = free.Next()
		}
		if !strings.HasPrefix(k, prefix) || !free.IsValid() || pool.end.Less(free) {
			return false
		}
		taken := k[len(prefix):]
		if taken == addressBytes(free) {
			free = free.Next()
			return free.IsValid()
		}
		return taken < addressBytes(free) // a reserved address that somebody asked for by name
	})
	for p.isReserved(free) {
		free = free.Next()
	}
	return free
}

// skipTaken returns the last address of a long run of taken ones that begins at first,
// and otherwise first. It bisects, so a search without a mark does not walk a whole subnet.
func (t *tables) skipTaken(prefix string, first netip.Addr) netip.Addr {
	const longRun = 32
	plus := func(n int) netip.Addr {
		b := first.As16()
		binary.BigEndian.PutUint64(b[8:], binary.BigEndian.Uint64(b[8:])+uint64(n))
		if first.Is4() {
			return netip.AddrFrom16(b).Unmap()
		}
		return netip.AddrFrom16(b)
	}
	keyAt := func(i int) string { k, _, _ := t.addresses.GetAt(i); return k }
	if _, taken := t.addresses.Get(prefix + addressBytes(plus(longRun))); !taken {
		return first
	}
	at := sort.Search(t.addresses.Len(), func(i int) bool { return keyAt(i) >= prefix+addressBytes(first) })
	run := sort.Search(t.addresses.Len()-at, func(n int) bool { return keyAt(at+n) != prefix+addressBytes(plus(n)) })
	return plus(max(run-1, 0))
}

// addressBytes is the form in which addresses are keys: their order is that of the numbers.
func addressBytes(a netip.Addr) string {
	b := a.As16()
	return string(b[:])
}

// addressFreed lowers the mark of the pool that an address belongs to.
func (s networkState) addressFreed(ip FixedIP) {
	p, ok := s.pools[ip.Subnet]
	if !ok {
		return
	}
	a, err := netip.ParseAddr(ip.Address)
	if err != nil {
		return
	}
	for i := range p.pools {
		pool := &p.pools[i]
		if !a.Less(pool.start) && a.Less(pool.next) {
			pool.next = a
		}
	}
}

// claimAddresses works out the addresses of a port and takes them, so that the next choice sees them. On
// refusal nothing is taken. The port is stored by putPort afterwards. With fill, a port that asks for none gets one of
// each IP version, and every port gets its autoconfigured addresses. It keeps one that it had even if an
// overlapping subnet has that too, as releases before 0.8.0 allowed.
func (s networkState) claimAddresses(p *Port, fill bool, had []FixedIP) *Error {
	var claimed []FixedIP
	give := func(n *Subnet, a netip.Addr) {
		ip := FixedIP{Subnet: n.ID, Address: a.String()}
		s.t.addresses.Set(addressKey(ip.Subnet, ip.Address), p.ID)
		claimed = append(claimed, ip)
	}
	err := s.chooseAddresses(p, fill, give)
	if err == nil && fill {
		err = s.giveAllEUI64(p, give)
	}
	for _, ip := range claimed {
		if err == nil && !slices.Contains(had, ip) && s.t.takenIn(s.overlapping(p.Network), ip.Address) {
			err = addressInUse(p.Network, ip.Address)
		}
	}
	if err != nil {
		for _, ip := range claimed {
			s.t.addresses.Delete(addressKey(ip.Subnet, ip.Address))
			s.addressFreed(ip)
		}
		return err
	}
	p.FixedIPs = claimed
	return nil
}

// chooseAddresses gives each address that the port asks for by name, then each that it leaves open.
func (s networkState) chooseAddresses(p *Port, fill bool, give func(*Subnet, netip.Addr)) *Error {
	if len(p.FixedIPs) == 0 && fill {
		return s.chooseForEachVersion(p, give)
	}
	if len(p.FixedIPs) > maxFixedIPs && len(slices.DeleteFunc(slices.Clone(p.FixedIPs), s.isAutoconfigured)) > maxFixedIPs {
		return Errorf(Invalid, "Exceeded maximum amount of fixed ips per port.")
	}
	var open []*Subnet
	for _, ip := range p.FixedIPs {
		n, err := s.subnetFor(p.Network, ip)
		if err != nil {
			return err
		}
		if usesEUI64(p, n) {
			if err := s.giveEUI64(p, n, ip.Address, give); err != nil {
				return err
			}
			continue
		}
		if ip.Address == "" {
			open = append(open, n)
			continue
		}
		a, err := s.checkFixedIP(p.Network, n, ip.Address)
		if err != nil {
			return err
		}
		give(n, a)
	}
	for _, n := range open {
		a, ok := s.freeAddress(n)
		if !ok {
			return noAddress(n.Network)
		}
		give(n, a)
	}
	return nil
}

func noAddress(id NetworkID) *Error {
	return Errorf(NoRoom, "No more IP addresses available on network %s.", id).Plainly("The network %s has no free address.", id)
}

// chooseForEachVersion gives one address of each IP version that the network has a subnet for.
func (s networkState) chooseForEachVersion(p *Port, give func(*Subnet, netip.Addr)) *Error {
	var asked, given [2]bool
	for _, n := range s.subnetsOf(p.Network) {
		if n.Autoconfigured() {
			continue
		}
		version := 0
		if s.poolsOf(n).cidr.Addr().Is6() {
			version = 1
		}
		asked[version] = true
		if given[version] {
			continue
		}
		if a, ok := s.freeAddress(n); ok {
			give(n, a)
			given[version] = true
		}
	}
	if asked != given {
		return noAddress(p.Network)
	}
	return nil
}

// subnetFor finds the subnet of a fixed IP: the one that it names, or the one that its address lies in.
func (s networkState) subnetFor(network NetworkID, ip FixedIP) (*Subnet, *Error) {
	if ip.Subnet != "" {
		n, ok := s.t.subnets.Get(ip.Subnet)
		if !ok || n.Network != network {
			return nil, InvalidOperation("Failed to create port on network %s, because fixed_ips included invalid subnet %.64s.",
				network, ip.Subnet).WithReason("InvalidIpForSubnet")
		}
		return n, nil
	}
	a, err := netip.ParseAddr(ip.Address)
	if err == nil {
		for _, n := range s.subnetsOf(network) {
			if s.poolsOf(n).cidr.Contains(a) {
				return n, nil
			}
		}
	}
	return nil, InvalidOperation("IP address %.80s is not a valid IP for any of the subnets on the specified network.", ip.Address).
		WithReason("InvalidIpForSubnet")
}

// checkFixedIP judges an address that was asked for by name. It may lie outside the pools.
func (s networkState) checkFixedIP(network NetworkID, n *Subnet, address string) (netip.Addr, *Error) {
	if err := checkAddress("The fixed IP", address); err != nil {
		return netip.Addr{}, err
	}
	a := netip.MustParseAddr(address)
	p := s.poolsOf(n)
	if !p.cidr.Contains(a) || p.reserved[1].IsValid() && (a == p.reserved[1] || a == p.reserved[2]) {
		return netip.Addr{}, InvalidOperation("IP address %s is not a valid IP for the specified subnet.", address).
			WithReason("InvalidIpForSubnet")
	}
	if _, taken := s.t.addresses.Get(addressKey(n.ID, address)); taken {
		return netip.Addr{}, addressInUse(network, address)
	}
	return a, nil
}

func addressInUse(network NetworkID, address string) *Error {
	return Errorf(Conflict, "Unable to complete operation for network %s. The IP address %s is in use.", network, address).WithReason("IpAddressInUse")
}

// inSubnet tells whether an address lies in a subnet's range.
func inSubnet(n *Subnet, address string) bool {
	cidr, err := netip.ParsePrefix(n.CIDR)
	if err != nil {
		return false
	}
	a, err := netip.ParseAddr(address)
	return err == nil && cidr.Contains(a)
}

// addressKey finds an address in the table of those in use. An address that does not parse is used as it is.
func addressKey(s SubnetID, address string) string {
	if a, err := netip.ParseAddr(address); err == nil {
		b := a.As16()
		return key(string(s), string(b[:]))
	}
	return key(string(s), address)
}
