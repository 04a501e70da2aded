package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// ifGiven returns the value of a flag for a request, or nil if the flag was not given.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

var amountWithUnit = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?) *([A-Za-z/]+)$`)

// readAmount reads a number with a unit, or a word for none. unit returns 0 for one that it does not know.
func readAmount(text string, unit func(string) float64) (int64, bool) {
	switch text = strings.TrimSpace(text); strings.ToLower(text) {
	case "0", "off", "none", "never":
		return 0, true
	}
	parts := amountWithUnit.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	n, _ := strconv.ParseFloat(parts[1], 64)
	factor := unit(parts[2])
	return int64(math.Ceil(n * factor)), factor != 0 && n*factor < 1<<53
}

// period is the value of a flag for a long time, in seconds. 0 is off.
type period int64

const secondsPerDay = 24 * 60 * 60

// periodUnits has no "m", which could mean minutes or months.
var periodUnits = map[string]float64{
	"s": 1, "second": 1, "min": 60, "minute": 60, "h": 3600, "hour": 3600, "d": secondsPerDay, "day": secondsPerDay,
	"w": 7 * secondsPerDay, "week": 7 * secondsPerDay, "month": 31 * secondsPerDay, "y": 366 * secondsPerDay, "year": 366 * secondsPerDay,
}

func (p *period) Type() string { return "period" }

func (p *period) Set(text string) error {
	seconds, ok := readAmount(text, func(unit string) float64 {
		unit = strings.ToLower(unit)
		return cmp.Or(periodUnits[unit], periodUnits[strings.TrimSuffix(unit, "s")])
	})
	if !ok {
		return errors.New("give a time such as 90min, 12h, 30d, 8w, 6months or 1y, or off")
	}
	*p = period(seconds)
	return nil
}

func (p *period) String() string {
	for _, unit := range []string{"d", "h", "min", "s"} {
		if size := period(periodUnits[unit]); *p != 0 && *p%size == 0 {
			return fmt.Sprint(int64(*p/size), unit)
		}
	}
	return ""
}

func periodOf(seconds *int64) string { return (*period)(cmp.Or(seconds, new(int64))).String() }

// bandwidth is the value of a flag for a rate, in bytes per second. 0 is no limit.
type bandwidth int64

var bandwidthUnits = map[string]float64{
	"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "kb": 1e3, "mb": 1e6, "gb": 1e9,
	"kbit": 1e3 / 8, "mbit": 1e6 / 8, "gbit": 1e9 / 8, "kbps": 1e3 / 8, "mbps": 1e6 / 8, "gbps": 1e9 / 8,
}

func (b *bandwidth) Type() string { return "rate" }

func (b *bandwidth) Set(text string) error {
	rate, ok := readAmount(text, func(unit string) float64 {
		switch unit = strings.TrimSuffix(unit, "/s"); unit { // Only the case tells these from bytes and bits.
		case "Kb", "Mb", "Gb":
			unit += "it"
		case "KBps", "kBps", "MBps", "GBps":
			unit = unit[:2]
		}
		return bandwidthUnits[strings.ToLower(unit)]
	})
	if !ok {
		return errors.New("give a rate such as 50MiB/s or 200Mbit/s, or off")
	}
	*b = bandwidth(rate)
	return nil
}

func (b *bandwidth) String() string {
	if *b == 0 {
		return ""
	}
	return bytesSize(*b).String() + "/s"
}
