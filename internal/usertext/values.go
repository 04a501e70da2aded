package usertext

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Bool reads a truth value in any case: true, yes, on or 1, and their opposites.
func Bool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is not true or false", text)
}

// largestExactFloat is the number up to which a float64 holds every whole number.
const largestExactFloat = 1 << 53

// thousands matches the start of a number whose point may separate thousands, as it does in German.
var thousands = lazyregexp.New(`^([1-9][0-9]{0,2})\.([0-9]{2}0)(?:[^0-9]|$)`)

// checkUnambiguous refuses a number such as 10.000 or 1.500G. A fraction would not end in that zero.
func checkUnambiguous(text string) error {
	parts := thousands.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return nil
	}
	fraction := strings.TrimSuffix(parts[1]+"."+strings.TrimRight(parts[2], "0"), ".")
	return fmt.Errorf("%q is ambiguous: write %s or %s", text, parts[1]+parts[2], fraction)
}

// Int reads a whole number. Leading zeros do not make it octal. Forms that programs write, such as
// 0x200, 1_024 and 512.0, are accepted.
func Int(text string) (int64, error) {
	if err := checkUnambiguous(text); err != nil {
		return 0, err
	}
	trimmed := strings.TrimSpace(text)
	if n, err := strconv.ParseInt(strings.ReplaceAll(trimmed, "_", ""), 10, 64); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseInt(trimmed, 0, 64); err == nil {
		return n, nil
	}
	if f, err := strconv.ParseFloat(trimmed, 64); err == nil && f == math.Trunc(f) && math.Abs(f) < largestExactFloat {
		return int64(f), nil
	}
	return 0, fmt.Errorf("%q is not a whole number", text)
}

// Float reads a finite number with a decimal point.
func Float(text string) (float64, error) {
	if n, err := Int(text); err == nil {
		return float64(n), nil
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, fmt.Errorf("%q is not a number such as 1.5", text)
	}
	return f, nil
}

// Canonical returns a function that rewrites a text as the value that read makes of it is printed.
// That function returns a text that read refuses unchanged.
func Canonical[T any](read func(string) (T, error)) func(string) string {
	return func(text string) string {
		value, err := read(text)
		if err != nil {
			return text
		}
		return fmt.Sprint(value)
	}
}
