package cluster

// ExposesVolumeKeys reports whether encrypted volumes in a backend lie beside their keys, and no
// administrator has accepted that. Every node stores all keys, so one that is not encrypted reveals them.
func (v *View) ExposesVolumeKeys(b VolumeBackend) bool {
	if b.ClusterWide() || v.Settings().PlainVolumeKeys {
		return false
	}
	for n := range v.Nodes() {
		if !n.Host.Encrypted {
			return true
		}
	}
	return false
}

// CheckVolumeKeys refuses a type whose encryption would not protect a new volume. Restores do not call
// it, so that they work on any hosts.
func (v *View) CheckVolumeKeys(typeName string) error {
	if t, ok := v.VolumeType(typeName); ok && t.Encrypted() && v.ExposesVolumeKeys(t.Backend()) {
		return Errorf(Conflict, "Volumes of type %s would lie beside their keys, because not all hosts are encrypted. Use an encrypted type "+
			"on shared storage, or have an administrator encrypt the hosts or run \"kilonova cluster settings --plain-volume-keys allow\".", t.Name).
			Plainly("Volumes of type %s would lie beside their keys, because not all hosts are encrypted. Use an encrypted type on shared "+
				"storage, or have an administrator encrypt the hosts or allow keys in plain text in the settings.", t.Name)
	}
	return nil
}
