package cluster

import (
	"cmp"
	"math/big"
	"net/netip"
	"slices"
)

const (
	maxPoolPrefixes  = 256 // of one subnet pool
	maxAddressScopes = 100 // of one project
)

func (s networkState) saveSubnetPool(o *PutSubnetPool) ([]string, *Error) {
	p := o.Pool
	old, exists := lookup(&s.t.subnetPools, p.ID)
	if err := firstOf(
		checkSubnetPool(&p), revised("Subnet pool", string(p.ID), p.Revision, old.Revision, exists), s.identity().checkProjectIs(p.Project),
	); err != nil {
		return nil, err
	}
	prefixes := merged(mustParsePrefixes(p.Prefixes))
	p.Prefixes = prefixTexts(prefixes)
	switch {
	case !exists:
		if err := s.quota().checkNetworkQuota(p.Project, QuotaSubnetPools, s.t.subnetPoolCount(p.Project)); err != nil {
			return nil, err
		}
	case p.Project != old.Project || p.IPVersion() != old.IPVersion():
		return nil, Errorf(Invalid, "The project and IP version of a subnet pool cannot be changed.")
	case len(SubtractPrefixes(s.t.rangesFrom(p.ID, ""), prefixes)) > 0:
		return nil, Errorf(Conflict, "Illegal update to prefixes: a subnet of pool %s is in a prefix that would be removed.", p.ID).
			WithReason("IllegalSubnetPoolPrefixUpdate")
	}
	for other := range values(&s.t.subnetPools) {
		if p.Default && other.Default && other.ID != p.ID && other.IPVersion() == p.IPVersion() {
			return nil, InvalidOperation("A default subnetpool for this IP family has already been set.").
				WithReason("InvalidInput")
		}
	}
	if err := s.t.checkPoolScope(&p); err != nil {
		return nil, err
	}
	p.Revision, p.Created, p.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putSubnetPool(&p)
	return []string{string(p.ID)}, nil
}

func checkSubnetPool(p *SubnetPool) *Error {
	if err := firstOf(
		checkID("Subnet pool", p.ID),
		checkName("The subnet pool's name", p.Name),
		checkLines("The subnet pool's description", p.Description, maxText),
		checkNetworkTags("The subnet pool's tags", p.Tags, true),
		checkAmount("The number of prefixes", int64(len(p.Prefixes)), 0, maxPoolPrefixes),
		checkPrefixes(p.Prefixes),
	); err != nil {
		return err
	}
	prefixes := mustParsePrefixes(p.Prefixes)
	if len(prefixes) == 0 {
		return Errorf(Invalid, "Empty subnet pool prefix list.").WithReason("EmptySubnetPoolPrefixList")
	}
	bits := prefixes[0].Addr().BitLen()
	switch {
	case slices.ContainsFunc(prefixes, func(x netip.Prefix) bool { return x.Addr().BitLen() != bits }):
		return Errorf(Invalid, "Cannot mix IPv4 and IPv6 prefixes in a subnet pool.").WithReason("PrefixVersionMismatch")
	case p.MinBits < 1 || p.MinBits > p.DefaultBits || p.DefaultBits > p.MaxBits || p.MaxBits > bits:
		return Errorf(Invalid, "Illegal prefix lengths: min_prefixlen=%d, default_prefixlen=%d and max_prefixlen=%d "+
			"must be in this order, from 1 to %d.", p.MinBits, p.DefaultBits, p.MaxBits, bits).WithReason("IllegalSubnetPoolPrefixBounds")
	case p.Quota != nil && *p.Quota < 0:
		return InvalidInput("default_quota", "'%d' should be non-negative.", *p.Quota)
	}
	return nil
}

// checkPoolScope checks that a pool fits into its address scope, and that the networks of its
// subnets stay in one scope.
func (t *tables) checkPoolScope(p *SubnetPool) *Error {
	for n := range resolved(&t.subnetsFrom, &t.subnets, string(p.ID)+sep) {
		if err := t.checkPoolAffinity(n, p); err != nil {
			return err
		}
	}
	if p.Scope == "" {
		return nil
	}
	scope, ok := t.addressScopes.Get(p.Scope)
	if !ok {
		return missing("Address scope", clip(string(p.Scope), maxID))
	}
	if scope.IPVersion != p.IPVersion() {
		return Errorf(Invalid, "Illegal subnetpool association: subnetpool %s cannot associate with address scope %s "+
			"because subnetpool ip_version is not %d.", p.ID, scope.ID, scope.IPVersion).
			WithReason("IllegalSubnetPoolIpVersionAssociationToAddressScope")
	}
	own := mustParsePrefixes(p.Prefixes)
	for other := range values(&t.subnetPools) {
		if other.Scope == p.Scope && other.ID != p.ID && !slices.Equal(SubtractPrefixes(own, mustParsePrefixes(other.Prefixes)), own) {
			return Errorf(Conflict, "Failed to associate address scope: subnetpools within an address scope must have unique prefixes.").
				WithReason("AddressScopePrefixConflict")
		}
	}
	return nil
}

// checkPoolAffinity checks that a network's subnets of one IP version come from one pool, from
// pools of one address scope, or from no pool. pool is that of n, and empty if n has none.
func (t *tables) checkPoolAffinity(n *Subnet, pool *SubnetPool) *Error {
	ipv4 := netip.MustParsePrefix(n.CIDR).Addr().Is4()
	for other := range resolved(&t.subnetOf, &t.subnets, string(n.Network)+sep) {
		if other.Pool == pool.ID || netip.MustParsePrefix(other.CIDR).Addr().Is4() != ipv4 {
			continue
		}
		if theirs, _ := lookup(&t.subnetPools, other.Pool); pool.Scope == "" || theirs.Scope != pool.Scope {
			return Errorf(Invalid, "Subnets hosted on the same network must be allocated from the same subnet pool, "+
				"or from pools in the same address scope.").WithReason("NetworkSubnetPoolAffinityError")
		}
	}
	return nil
}

// rangesFrom returns the ranges of a pool's subnets: those of a project, or all if that is empty.
func (t *tables) rangesFrom(pool SubnetPoolID, project ProjectID) []netip.Prefix {
	var ranges []netip.Prefix
	for n := range resolved(&t.subnetsFrom, &t.subnets, string(pool)+sep) {
		if project == "" || n.Project == project {
			ranges = append(ranges, netip.MustParsePrefix(n.CIDR))
		}
	}
	return ranges
}

func (t *tables) freeRanges(p *SubnetPool) []netip.Prefix {
	return SubtractPrefixes(mustParsePrefixes(p.Prefixes), t.rangesFrom(p.ID, ""))
}

// allocateSubnet gives a new subnet a range from its pool, and the default gateway and allocation
// pools. It splits the smallest free block that is large enough, which keeps large blocks whole.
func (t *tables) allocateSubnet(n *Subnet, want SubnetRequest) *Error {
	pool, ok := t.subnetPools.Get(n.Pool)
	if !ok {
		return missing("Subnet pool", clip(string(n.Pool), maxID))
	}
	bits := cmp.Or(want.Bits, pool.DefaultBits)
	if err := pool.checkLength(bits); err != nil {
		return err
	}
	var best netip.Prefix
	for _, free := range t.freeRanges(pool) {
		if free.Bits() <= bits && free.Bits() > best.Bits() {
			best = free
		}
	}
	if !best.IsValid() {
		return Errorf(NoRoom, "Failed to allocate subnet: Insufficient prefix space to allocate subnet size /%d.", bits).
			WithReason("SubnetAllocationError")
	}
	cidr := netip.PrefixFrom(best.Addr(), bits)
	n.CIDR, n.Gateway = cidr.String(), ""
	if !want.NoGateway {
		n.Gateway = DefaultGateway(cidr)
	}
	n.Pools = DefaultPools(cidr, n.Gateway)
	return nil
}

func (p *SubnetPool) checkLength(bits int) *Error {
	const refusal = "Unable to allocate subnet with prefix length %d, %s allowed prefix is %d."
	switch {
	case bits < p.MinBits:
		return Errorf(Invalid, refusal, bits, "minimum", p.MinBits).WithReason("MinPrefixSubnetAllocationError")
	case bits > p.MaxBits:
		return Errorf(Invalid, refusal, bits, "maximum", p.MaxBits).WithReason("MaxPrefixSubnetAllocationError")
	}
	return nil
}

// checkFromPool checks that the range of a new subnet is free in its pool, and within the quota.
func (t *tables) checkFromPool(n *Subnet) *Error {
	pool, ok := lookup(&t.subnetPools, n.Pool)
	if n.Pool == "" {
		return t.checkPoolAffinity(n, pool)
	}
	if !ok {
		return missing("Subnet pool", clip(string(n.Pool), maxID))
	}
	cidr := netip.MustParsePrefix(n.CIDR)
	if err := firstOf(pool.checkLength(cidr.Bits()), t.checkPoolAffinity(n, pool)); err != nil {
		return err
	}
	if len(SubtractPrefixes([]netip.Prefix{cidr}, t.freeRanges(pool))) > 0 {
		return Errorf(NoRoom, "Failed to allocate subnet: %s is not a free range of subnet pool %s.", cidr, pool.ID).
			WithReason("SubnetAllocationError")
	}
	if pool.Quota == nil || *pool.Quota == 0 {
		return nil
	}
	limit := big.NewInt(*pool.Quota)
	if cidr.Addr().Is6() {
		limit.Lsh(limit, 64)
	}
	if addressCount(append(t.rangesFrom(pool.ID, n.Project), cidr)...).Cmp(limit) > 0 {
		return Errorf(OverQuota, "Per-project subnet pool prefix quota exceeded.")
	}
	return nil
}

func (s networkState) deleteSubnetPool(o *DeleteSubnetPool) ([]string, *Error) {
	p, ok := lookup(&s.t.subnetPools, o.ID)
	if err := checkDeletable("Subnet pool", string(o.ID), o.Revision, p.Revision, ok); err != nil {
		return nil, err
	}
	for range prefixed(&s.t.subnetsFrom, string(o.ID)+sep) {
		return nil, Errorf(Invalid, "Unable to delete subnet pool: Subnet pool has existing allocations.").WithReason("SubnetPoolDeleteError")
	}
	s.t.subnetPools.Delete(o.ID)
	return []string{string(o.ID)}, nil
}

func (s networkState) saveAddressScope(o *PutAddressScope) ([]string, *Error) {
	a := o.Scope
	old, exists := lookup(&s.t.addressScopes, a.ID)
	if err := firstOf(
		checkID("Address scope", a.ID),
		checkText("The address scope's name", a.Name),
		revised("Address scope", string(a.ID), a.Revision, old.Revision, exists),
		s.identity().checkProjectIs(a.Project),
	); err != nil {
		return nil, err
	}
	switch {
	case a.IPVersion != 4 && a.IPVersion != 6:
		return nil, InvalidInput("ip_version", "'%d' is not 4 or 6.", a.IPVersion)
	case exists && (a.Project != old.Project || a.IPVersion != old.IPVersion):
		return nil, Errorf(Invalid, "The project and IP version of an address scope cannot be changed.")
	case old.Shared && !a.Shared:
		return nil, Errorf(Invalid, "Unable to update address scope %s : a shared address scope cannot be unshared.", a.ID).
			WithReason("AddressScopeUpdateError")
	case !exists && s.t.addressScopeCount(a.Project) >= maxAddressScopes:
		return nil, Errorf(OverQuota, "Quota exceeded for resources: ['address_scope'].").usedUp("address scopes")
	}
	a.Revision = s.t.meta.Index
	s.putAddressScope(&a)
	return []string{string(a.ID)}, nil
}

func (s networkState) deleteAddressScope(o *DeleteAddressScope) ([]string, *Error) {
	if _, ok := s.t.addressScopes.Get(o.ID); !ok {
		return nil, missing("Address scope", string(o.ID))
	}
	if len(chosen(&s.t.subnetPools, func(p *SubnetPool) bool { return p.Scope == o.ID })) > 0 {
		return nil, Errorf(Conflict, "Unable to complete operation on address scope %s. "+
			"There are one or more subnet pools in use on the address scope.", o.ID).WithReason("AddressScopeInUse")
	}
	s.t.addressScopes.Delete(o.ID)
	return []string{string(o.ID)}, nil
}
