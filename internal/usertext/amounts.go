package usertext

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var amountWithUnit = lazyregexp.New(`^([0-9]+(?:\.[0-9]+)?) *([A-Za-z/]+)$`)

// maxAmount is the number above which a float64 does not hold every whole number.
const maxAmount = 1 << 53

// MeansOff reports whether a text is 0, off, none or never. It also takes false, which YAML tools make of off.
func MeansOff(text string) bool {
	return slices.Contains([]string{"0", "off", "none", "never", "false"}, strings.ToLower(strings.TrimSpace(text)))
}

// Size reads a whole number of a unit, which is MiB, GiB or MiB/s. A bare number is in that unit
// already. As in QEMU, G, GB and GiB are all binary. A rate is read as Bandwidth reads it, and is rounded up.
func Size(text, unit string) (int64, error) {
	if err := checkUnambiguous(text); err != nil {
		return 0, err
	}
	if n, err := Int(text); err == nil {
		return n, nil
	}
	if unit == "MiB/s" {
		rate, err := Bandwidth(text)
		return int64(math.Ceil(float64(rate) / (1 << 20))), err
	}
	parts := amountWithUnit.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil || bytesPer(parts[2]) == 0 {
		return 0, fmt.Errorf("%q is not a size: give a whole number of %s, or a unit as in 512M, 8G or 2T", text, unit)
	}
	n, _ := strconv.ParseFloat(parts[1], 64) // The pattern admits only numbers.
	switch n *= bytesPer(parts[2]) / bytesPer(unit); {
	case n != math.Trunc(n):
		return 0, fmt.Errorf("%q is not a whole number of %s", text, unit)
	case n > maxAmount:
		return 0, fmt.Errorf("%q is too large", text)
	}
	return int64(n), nil
}

// Bytes reads a size that has a unit, as Size does. The result may have a fraction.
func Bytes(text string) (float64, error) {
	parts := amountWithUnit.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil || bytesPer(parts[2]) == 0 {
		return 0, fmt.Errorf("%q is not a size with a unit, such as 512M or 8G", text)
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	return n * bytesPer(parts[2]), err
}

// bytesPer returns 0 for a unit that it does not know.
func bytesPer(unit string) float64 {
	prefix := strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(unit), "b"), "i")
	return map[string]float64{"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50}[prefix]
}

// Bandwidth reads a rate with a unit as bytes per second, and a word for off as 0.
func Bandwidth(text string) (int64, error) {
	if MeansOff(text) {
		return 0, nil
	}
	if parts := amountWithUnit.FindStringSubmatch(strings.TrimSpace(text)); parts != nil {
		n, _ := strconv.ParseFloat(parts[1], 64)
		if factor := bytesPerSecond(parts[2]); factor != 0 && n*factor < maxAmount {
			return int64(math.Ceil(n * factor)), nil
		}
	}
	return 0, errors.New("give a rate such as 50MiB/s or 200Mbit/s, or off")
}

// bytesPerSecond returns 0 for a unit that it does not know.
func bytesPerSecond(unit string) float64 {
	switch unit = strings.TrimSuffix(unit, "/s"); unit { // Only the case tells these from bytes and bits.
	case "Kb", "Mb", "Gb":
		unit += "it"
	case "KBps", "kBps", "MBps", "GBps":
		unit = unit[:2]
	}
	return map[string]float64{
		"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "kb": 1e3, "mb": 1e6, "gb": 1e9,
		"kbit": 1e3 / 8, "mbit": 1e6 / 8, "gbit": 1e9 / 8, "kbps": 1e3 / 8, "mbps": 1e6 / 8, "gbps": 1e9 / 8,
	}[strings.ToLower(unit)]
}

// A term in "m" is clearly in minutes only beside hours or seconds.
var (
	termInM        = lazyregexp.New(`(?i)([0-9.]+) *m(?:[^a-z]|$)`)
	hoursOrSeconds = lazyregexp.New(`(?i)[0-9] *[hs]`)
)

// Period reads a long time, rounded up to whole seconds, and a word for off as 0.
func Period(text string) (time.Duration, error) {
	d, err := Duration(text)
	switch amount := termInM.FindStringSubmatch(text); {
	case MeansOff(text):
		return 0, nil
	case amount != nil && !hoursOrSeconds.MatchString(text): // A protection for minutes, where months were meant, would go unnoticed.
		return 0, fmt.Errorf("write %[1]smin or %[1]smonths", amount[1])
	case err != nil || d < 0 || d > math.MaxInt64-time.Second:
		return 0, errors.New("give a time such as 90min, 12h, 30d, 8w, 6months or 1y, or off")
	}
	return (d + time.Second - 1).Truncate(time.Second), nil
}

// Days reads a number of days, or a length of time that has whole days.
func Days(text string) (int64, error) {
	if days, err := Int(text); err == nil {
		return days, nil
	}
	d, err := Duration(text)
	if err != nil || d%Day != 0 {
		return 0, fmt.Errorf("%q is not a whole number of days, such as 30, 30d or 4w", text)
	}
	return int64(d / Day), nil
}
