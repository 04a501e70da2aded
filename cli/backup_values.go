package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// ifGiven returns the value of a flag for a request, or nil if the flag was not given.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

var amountWithUnit = lazyregexp.New(`^([0-9]+(?:\.[0-9]+)?) *([A-Za-z/]+)$`)

func meansOff(text string) bool {
	return slices.Contains([]string{"0", "off", "none", "never"}, strings.ToLower(strings.TrimSpace(text)))
}

// readAmount reads a number with a unit, or a word for none. unit returns 0 for one that it does not know.
func readAmount(text string, unit func(string) float64) (int64, bool) {
	if text = strings.TrimSpace(text); meansOff(text) {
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

// A term in "m" is clearly in minutes only beside hours or seconds.
var (
	termInM        = lazyregexp.New(`(?i)([0-9.]+) *m(?:[^a-z]|$)`)
	hoursOrSeconds = lazyregexp.New(`(?i)[0-9] *[hs]`)
)

// period is the value of a flag for a long time, in seconds. 0 is off.
type period int64

func (p *period) Type() string { return "period" }

func (p *period) Set(text string) error {
	d, err := usertext.Duration(text)
	switch amount := termInM.FindStringSubmatch(text); {
	case meansOff(text):
		d = 0
	case amount != nil && !hoursOrSeconds.MatchString(text): // A protection for minutes, where months were meant, would go unnoticed.
		return fmt.Errorf("write %[1]smin or %[1]smonths", amount[1])
	case err != nil || d < 0:
		return errors.New("give a time such as 90min, 12h, 30d, 8w, 6months or 1y, or off")
	}
	*p = period(math.Ceil(d.Seconds()))
	return nil
}

func (p *period) String() string {
	for i, seconds := range []period{24 * 60 * 60, 60 * 60, 60, 1} {
		if *p != 0 && *p%seconds == 0 {
			return fmt.Sprint(int64(*p/seconds), []string{"d", "h", "min", "s"}[i])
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
