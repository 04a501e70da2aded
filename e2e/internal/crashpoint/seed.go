package crashpoint

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
)

// DefaultSeed returns the number in KILONOVA_SEED, or 1. It panics at any other text, so that a typo
// cannot replay the wrong cases.
func DefaultSeed() uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("KILONOVA_SEED"), "1"), 10, 64)
	if err != nil {
		panic(fmt.Errorf("read KILONOVA_SEED: %w", err))
	}
	return seed
}
