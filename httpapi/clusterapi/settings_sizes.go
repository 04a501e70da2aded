package clusterapi

import (
	"math"

	"github.com/kilonova/kilonova/cluster"
)

// changeCustomSizes returns the cluster's settings for custom sizes with the requested changes.
func (s *Settings) changeCustomSizes(v *cluster.View) (cluster.CustomSizeSettings, error) {
	next := v.Settings().CustomSizes
	if s.CustomSizes != nil {
		next.Allowed = *s.CustomSizes
	}
	if n := s.CustomDiskGiB; n != nil && *n != next.DiskLimitGiB() {
		if *n < 1 || *n > math.MaxInt32 {
			return next, badSetting("custom_max_disk_gib", "%d", "a number from 1 through %d", *n, math.MaxInt32)
		}
		next.MaxDiskGiB = *n
	}
	return next, nil
}
