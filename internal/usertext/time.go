package usertext

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// timeUnits has a month and a year at their longest, so that a protection or a retention never ends early.
var timeUnits = map[string]time.Duration{
	"ns": 1, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour, "d": Day, "day": Day, "w": 7 * Day, "week": 7 * Day,
	"month": 31 * Day, "y": 366 * Day, "year": 366 * Day,
}

var timeTerm = lazyregexp.New(`^([0-9]+\.?[0-9]*|\.[0-9]+)(\pL+)`)

// Duration reads a length of time, such as 90s, 1h30m, 7d or "2 weeks". "m" is a minute. It takes all that
// time.ParseDuration takes, except a plus sign, which may mean that much more.
func Duration(text string) (time.Duration, error) {
	rest := strings.Join(strings.Fields(Trim(text)), "")
	if d, err := time.ParseDuration(rest); err == nil && rest[0] != '+' {
		return d, nil
	}
	var sum time.Duration
	for {
		term := timeTerm.FindStringSubmatch(rest)
		if term == nil || term[2] == "M" { // That is a month in systemd, and would be a minute here.
			break
		}
		n, _ := strconv.ParseFloat(term[1], 64) // The pattern admits only numbers.
		unit, known := timeUnits[strings.ToLower(term[2])]
		if !known && len(term[2]) > 2 {
			unit, known = timeUnits[strings.TrimSuffix(strings.ToLower(term[2]), "s")]
		}
		if !known || n*float64(unit)+float64(sum) >= math.MaxInt64 {
			break
		}
		if sum, rest = sum+time.Duration(math.Round(n*float64(unit))), rest[len(term[0]):]; rest == "" {
			return sum, nil
		}
	}
	return 0, fmt.Errorf("%.80q is not a duration with a unit, such as 90s, 15m, 12h, 7d or 6months", text)
}

// moment matches a date, with an optional time of day and an optional zone.
var moment = lazyregexp.New(`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d)(:\d\d(?:\.\d+)?)?)? ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$`)

// Moment reads a date, a date with a time of day, or a Duration before now, which "ago" may follow. Without "Z", "UTC"
// or an offset, a time is in the zone of now. wholeDay means that the text has only a date.
func Moment(text string, now time.Time) (t time.Time, wholeDay bool, err error) {
	typed := strings.Join(strings.Fields(Trim(text)), " ")
	if m := moment.FindStringSubmatch(strings.ToUpper(typed)); m != nil {
		clock, layout, zone := m[2]+m[3], time.DateTime, now.Location()
		if m[2] == "" {
			clock = "00:00:00"
		} else if m[3] == "" {
			clock += ":00"
		}
		if strings.ContainsAny(m[4], "+-") {
			clock, layout = clock+(strings.ReplaceAll(m[4], ":", "") + "00")[:5], layout+"-0700"
		} else if m[4] != "" {
			zone = time.UTC
		}
		if t, err = time.ParseInLocation(layout, m[1]+" "+clock, zone); err == nil {
			return t, m[2] == "", nil
		}
	} else if d, err := Duration(strings.TrimSuffix(typed, " ago")); err == nil && d >= 0 {
		return now.Add(-d), false, nil
	}
	return t, false, fmt.Errorf("%.80q is not a time such as 2026-12-24, '2026-12-24 18:00' or 2026-12-24T17:00:00Z, or a duration ago such as 90m or 7d", text)
}
