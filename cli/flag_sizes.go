package cli

import (
	"fmt"
	"math"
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

// readSize returns a text as a whole number of a unit. A bare number is in that unit already. As in
// QEMU, G, GB and GiB are all binary. A rate is read as --bandwidth reads it, and is rounded up.
func readSize(text, unit string) (string, error) {
	if n, err := usertext.Int(text); err == nil {
		return strconv.FormatInt(n, 10), nil
	}
	if unit == "MiB/s" {
		var rate bandwidth
		err := rate.Set(text)
		return fmt.Sprint(int64(math.Ceil(float64(rate) / (1 << 20)))), err
	}
	parts := amountWithUnit.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil || bytesPer(parts[2]) == 0 {
		return "", fmt.Errorf("%q is not a size: give a whole number of %s, or a unit as in 512M, 8G or 2T", text, unit)
	}
	n, _ := strconv.ParseFloat(parts[1], 64) // The pattern admits only numbers.
	if n *= bytesPer(parts[2]) / bytesPer(unit); n != math.Trunc(n) {
		return "", fmt.Errorf("%q is not a whole number of %s", text, unit)
	}
	return strconv.FormatFloat(n, 'f', 0, 64), nil
}

// bytesPer returns 0 for a unit that it does not know.
func bytesPer(unit string) float64 {
	prefix := strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(unit), "b"), "i")
	return map[string]float64{"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50}[prefix]
}
