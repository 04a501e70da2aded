package placement

// PreferringOutside returns a request that tries each of its choices outside a zone first. So a node there wins over an
// equally suitable one, but not over one that suits better, or that the request names. The zone "" changes nothing.
func (r Request) PreferringOutside(zone string) Request {
	if zone == "" || r.needs.zone != "" {
		return r
	}
	if r.Otherwise != nil {
		r.Otherwise = new(r.Otherwise.PreferringOutside(zone))
	}
	if r.Host != "" {
		return r
	}
	first := r.OnlyOutside(zone)
	first.Otherwise = &r
	return first
}

// OnlyOutside returns the request's first choice that names no node, for the nodes outside a zone and with no
// other choice.
func (r Request) OnlyOutside(zone string) Request {
	for r.Host != "" && r.Otherwise != nil {
		r = *r.Otherwise
	}
	r.Otherwise = nil
	return r.demanding(nil, func(n *needs) { n.notZone = zone })
}
