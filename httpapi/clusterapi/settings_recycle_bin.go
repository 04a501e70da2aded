package clusterapi

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// maxRecycleBin is the longest time for which deleted servers can be kept.
const maxRecycleBin = 365 * 24 * time.Hour

// changeRecycleBin returns the cluster's setting for the recycle bin with the requested change.
func (s *Settings) changeRecycleBin(v *cluster.View) (time.Duration, error) {
	switch s.RecycleBin {
	case "":
		return v.Settings().RecycleBin, nil
	case "off":
		return 0, nil
	}
	d, err := usertext.Duration(s.RecycleBin)
	if err != nil || d < 0 || d > maxRecycleBin {
		return 0, badSetting("recycle_bin", "%.64q", "a duration such as 24h, of at most %.0fh, or off",
			s.RecycleBin, maxRecycleBin.Hours())
	}
	return d, nil
}
