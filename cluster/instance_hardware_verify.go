package cluster

// hardwareClaims checks that no CPU or device is dedicated to two instances, and that every claim is
// needed and every needed claim exists.
func (c *verifier) hardwareClaims() {
	t := tablesOf(c.v)
	for claim := range values(&t.hardwareClaims) {
		if _, ok := t.nodes.Get(claim.Node); !ok || !t.needsClaim(claim) {
			c.fail("instance %s has a leaked hardware claim of epoch %d on node %s", claim.Instance, claim.Epoch, claim.Node)
		}
		cpus := claim.CPUs()
		for other := range prefixed(&t.hardwareClaims, string(claim.Node)+sep) {
			if other.Instance >= claim.Instance {
				break
			}
			twice := len(cpus.Without(other.CPUs())) < len(cpus)
			for i := range claim.Devices {
				twice = twice || other.slotsOf(&claim.Devices[i]) == maxAmount
			}
			if twice {
				c.fail("instances %s and %s have claimed the same CPU or device of node %s", other.Instance, claim.Instance, claim.Node)
			}
		}
	}
	for in := range c.v.Instances() {
		if in.Held.Epoch != 0 && in.Node != "" && t.hardwareClaim(in, in.Node) == nil {
			c.fail("instance %s has lost its hardware claim on node %s", in.ID, in.Node)
		}
	}
}
