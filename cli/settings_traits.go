package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// customTraits are what operators may call traits of their own, as in OpenStack's placement. Ours begin with ownTraits.
var customTraits = lazyregexp.New(`^CUSTOM_[A-Z0-9_]{1,248}$`)

const (
	ownTraits = "CUSTOM_KILONOVA_"
	maxTraits = 100
)

// parseTraits reads the traits of a host. Several may stand in one text, as in the environment.
func parseTraits(texts []string) ([]string, error) {
	var all []string
	for _, text := range texts {
		for _, trait := range strings.Split(text, ",") {
			if !customTraits.MatchString(trait) || strings.HasPrefix(trait, ownTraits) {
				return nil, fmt.Errorf("--trait %q is not CUSTOM_ followed by capital letters, digits and underscores, e.g. CUSTOM_SSD (the prefix %s is reserved)", trait, ownTraits)
			}
			all = append(all, trait)
		}
	}
	if len(all) > maxTraits {
		return nil, fmt.Errorf("--trait was given %d times: the limit is %d", len(all), maxTraits)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
