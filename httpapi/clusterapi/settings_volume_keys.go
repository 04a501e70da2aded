package clusterapi

import "github.com/kilonova/kilonova/cluster"

// The values of Settings.PlainVolumeKeys.
const refusePlainKeys, allowPlainKeys = "refuse", "allow"

func (s *Settings) renderVolumeKeys(present cluster.Settings) {
	if s.PlainVolumeKeys = refusePlainKeys; present.PlainVolumeKeys {
		s.PlainVolumeKeys = allowPlainKeys
	}
}

func (s *Settings) changeVolumeKeys(next *cluster.Settings) error {
	switch s.PlainVolumeKeys {
	case "":
	case refusePlainKeys, allowPlainKeys:
		next.PlainVolumeKeys = s.PlainVolumeKeys == allowPlainKeys
	default:
		return badSetting("plain_volume_keys", "%.40q", "%s or %s", s.PlainVolumeKeys, refusePlainKeys, allowPlainKeys)
	}
	return nil
}

// checkVolumeKeys reports the encrypted volumes that lie beside their keys.
func (r *statusReport) checkVolumeKeys() {
	var exposed []Ref
	for v := range r.view.Volumes() {
		if v.Traits.Encrypted && r.view.ExposesVolumeKeys(v.Backend()) {
			exposed = append(exposed, Ref{ID: string(v.ID), Name: v.Name})
		}
	}
	if len(exposed) > 0 {
		r.add("encryption", levelProblem, "kilonova cluster settings --plain-volume-keys allow", "").naming("volume_keys_exposed", "volume",
			"Not all hosts are encrypted, so a discarded disk can reveal the data and the key of ", ". Encrypt the hosts, or accept that.", exposed)
	}
}
