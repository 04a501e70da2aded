package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// unitInUsage finds the unit of a bare number in the help of a flag.
var unitInUsage = lazyregexp.New(`\b(?:in|many|on) (MiB/s|MiB|GiB)\b`)

// sizeUnit returns MiB, GiB or MiB/s for a whole number that its help says is in that unit, or else "".
func sizeUnit(f *pflag.Flag) string {
	if kind := f.Value.Type(); !strings.HasPrefix(strings.TrimPrefix(kind, "u"), "int") || !strings.Contains(f.Usage, "iB") {
		return ""
	}
	if m := unitInUsage.FindStringSubmatch(f.Usage); m != nil {
		return m[1]
	}
	return ""
}

var sizeExamples = map[string]string{"MiB": "8G", "GiB": "2T", "MiB/s": "1Gbit/s"}

// explainSizeUnits says in the help of each size that it takes a unit.
func explainSizeUnits(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if unit := sizeUnit(f); unit != "" {
			text, _, _ := strings.Cut(f.Usage, " (default")
			f.Usage = text + "; takes a unit, as in " + sizeExamples[unit] + f.Usage[len(text):]
		}
	})
}

// readSize returns a size as a whole number of a unit.
func readSize(text, unit string) (string, error) {
	n, err := usertext.Size(text, unit)
	return strconv.FormatInt(n, 10), err
}
