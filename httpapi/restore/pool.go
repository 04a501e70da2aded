package restore

import "github.com/kilonova/kilonova/cluster"

// typeInPool returns the type for a saved volume in a pool. Unless one is asked for, it keeps the
// volume's encryption and multiattach, and is the saved type if that fits.
func (p *Planner) typeInPool(name string, saved *cluster.SavedVolume, asked string) (*cluster.VolumeType, error) {
	pool, ok := p.View.Pool(name)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Pool %.64s could not be found.", name)
	}
	find := func(ref string) (*cluster.VolumeType, bool) {
		t, ok := p.View.VolumeType(ref)
		return t, ok && ref != "" && t.Backend() == pool && t.Trouble() == "" && p.mayUse(t, asked != "" || p.Pool != "")
	}
	if t, ok := find(asked); ok {
		return t, nil
	} else if asked != "" {
		return nil, bad("The pool %s has no volume type %.64s.", name, asked)
	}
	for _, ref := range []string{saved.Type.ID, saved.Type.Name} {
		if t, ok := find(ref); ok && (t.Encrypted() || !saved.Traits.Encrypted) {
			return t, nil
		}
	}
	refs := []string{p.View.DefaultVolumeTypeOf(p.Project), name}
	for _, t := range p.View.VolumeTypes() {
		refs = append(refs, t.ID)
	}
	for _, ref := range refs {
		if t, ok := find(ref); ok && t.Encrypted() == saved.Traits.Encrypted && t.Multiattach() == saved.Traits.Multiattach {
			return t, nil
		}
	}
	kind := "volume type"
	if saved.Traits.Encrypted {
		kind = "encrypted " + kind
	} else if saved.Traits.Multiattach {
		kind = "multiattach " + kind
	}
	return nil, bad("The pool %s has no %s that the project may use.", name, kind)
}

// placeRoot makes a server's own root disk a volume if it goes to another pool than the default one.
func (p *Planner) placeRoot(op *cluster.RestoreServerBackup, typeName string) error {
	if pool, _ := p.View.Pool(p.Pool); p.Pool == "" || pool.Default() || op.Spec.Boot.Volume {
		return nil
	}
	root, err := p.attachedVolume(&cluster.SavedVolume{}, typeName)
	op.Root = &root
	return err
}
