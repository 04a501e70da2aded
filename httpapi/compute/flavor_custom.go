package compute

import "github.com/kilonova/kilonova/cluster"

// minCustomMemoryMiB catches memory that was given in GiB by mistake.
const minCustomMemoryMiB = 64

// findFlavor returns the stored flavor with this ID, or else the custom size that the ID spells out.
// A custom size that names no base flavor is applied to current, which may be nil.
func (c *call) findFlavor(id cluster.FlavorID, current *cluster.Flavor) (f, derivedFrom *cluster.Flavor) {
	if f, ok := c.View.Flavor(id); ok {
		if !c.seesFlavor(f) {
			return nil, nil
		}
		return f, nil
	}
	size, ok := cluster.ParseCustomSize(id)
	switch {
	case !ok:
		return nil, nil
	case size.Base != "":
		if current, ok = c.View.Flavor(size.Base); !ok || !c.seesFlavor(current) {
			return nil, nil
		}
	case current == nil:
		current = &cluster.Flavor{RxTxFactor: 1}
	default:
		if base, ok := c.View.Flavor(current.BaseID()); ok && (!c.seesFlavor(base) || base.Disabled) {
			return nil, nil
		}
	}
	return size.ApplyTo(current), current
}

// shownFlavor is flavor for requests that change nothing. It also finds the ID that a server with a
// custom size shows.
func (c *call) shownFlavor() (*cluster.Flavor, error) {
	id := cluster.FlavorID(c.Param("flavor"))
	f, _ := c.findFlavor(id, nil)
	if f == nil || f.VCPUs == 0 || f.MemoryMiB == 0 {
		return nil, noFlavor(string(id))
	}
	return f, nil
}

// resizeFlavor finds the flavor that the caller may resize a server to.
func (c *call) resizeFlavor(in *cluster.Instance, ref string) (*cluster.Flavor, error) {
	now := &in.Spec.Flavor
	f, from, err := c.deriveFlavor(ref, now)
	switch {
	case err != nil:
		return nil, err
	case from == nil || !c.first():
	case f.DiskGiB != from.DiskGiB && in.Spec.Boot.Volume && flavorRoot(c.View, in) == nil:
		return nil, bad("The server boots from a volume, so its size has no root disk. Extend the volume instead.")
	case from == now && f.Resources() == now.Resources():
		return nil, bad("The server has this size already.")
	}
	return c.keepFlavorKeys(in, f), nil
}

// deriveFlavor is findFlavor for a flavor that a server is to get.
func (c *call) deriveFlavor(ref string, current *cluster.Flavor) (f, derivedFrom *cluster.Flavor, err error) {
	id := lastPart(ref)
	f, from := c.findFlavor(cluster.FlavorID(id), current)
	if f == nil || f.Disabled {
		return nil, nil, bad("Flavor %s could not be found.", id)
	}
	if !c.first() {
		return f, from, nil
	}
	if _, err := cluster.ReadTuning(f.ExtraSpecs); err != nil {
		return nil, nil, bad("Flavor %s cannot be used: %v.", f.Name, err)
	}
	if from != nil {
		err = c.checkCustomSize(f, from)
	}
	return f, from, err
}

// checkCustomSize applies the operator's settings. They do not limit administrators, who could
// create any flavor.
func (c *call) checkCustomSize(f, from *cluster.Flavor) error {
	settings, member := c.View.Settings().CustomSizes, !c.Caller.Admin()
	switch {
	case member && !settings.Allowed:
		return cluster.Errorf(cluster.Forbidden, "Custom sizes are turned off. Use a flavor, or ask an administrator").
			WithHint(" to run `kilonova cluster settings --custom-sizes`.")
	case member && f.DiskGiB > max(from.DiskGiB, settings.DiskLimitGiB()):
		return cluster.Errorf(cluster.Forbidden, "A custom size may have a root disk of at most %d GiB, not %d GiB. "+
			"Use a volume for more.", max(from.DiskGiB, settings.DiskLimitGiB()), f.DiskGiB)
	case f.VCPUs == 0 || f.MemoryMiB == 0:
		return bad("A custom size needs both vCPUs and memory, as in custom-2c-4096m-40g.")
	case f.MemoryMiB != from.MemoryMiB && f.MemoryMiB < minCustomMemoryMiB:
		return bad("A custom size needs at least %d MiB of memory, not %d MiB.", minCustomMemoryMiB, f.MemoryMiB)
	}
	return nil
}
