package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

// maxText is the length in bytes of the longest expression or time zone name.
const maxText = 255

// Calendar is a set of times that repeat.
type Calendar struct {
	times cronTimes
	zone  *time.Location
}

// Parse reads five cron fields, a word such as "daily", or a time such as "02:30" or "mon-fri 02:30".
// zone is a name of the IANA time zone database, or empty for UTC.
func Parse(expression, zone string) (*Calendar, error) {
	if len(expression) > maxText || len(zone) > maxText {
		return nil, fmt.Errorf("a schedule and a time zone may have at most %d characters", maxText)
	}
	location, err := usertext.TimeZone(zone)
	if err != nil {
		return nil, err
	}
	times, err := cronTimesOf(usertext.Trim(expression))
	if err != nil {
		return nil, fmt.Errorf("the schedule %q is not valid: %w", expression, err)
	}
	c := &Calendar{times: times, zone: location}
	if c.Next(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return nil, errors.New("the schedule names a date that does not exist")
	}
	return c, nil
}

// Canonical returns an expression in the form to store. It also rewrites the days of systemd and Proxmox, as in
// "mon..fri 22:00" and "sat, sun 22:00", so that every release can read them.
func Canonical(expression string) string {
	text := strings.Join(strings.Fields(usertext.Trim(expression)), " ")
	if days := strings.NewReplacer("..", "-", ", ", ",").Replace(text); timeOfDay.MatchString(strings.ToLower(days)) {
		return days
	}
	return text
}

// Zone returns the calendar's time zone.
func (c *Calendar) Zone() *time.Location { return c.zone }

// Next returns the first time after t, or the zero time if there is none.
//
// Each time of the zone's clocks is due once: a time that they repeat is not due again, and a time
// that they skip is due as much later as they jump. A calendar for every hour is due in both of the
// repeated hours, as in Debian's cron, so that its runs keep their distance.
func (c *Calendar) Next(t time.Time) time.Time {
	const everyHour, reach = 1<<24 - 1, 3 * time.Hour
	_, before := t.Add(-reach).In(c.zone).Zone()
	if _, after := t.Add(reach).In(c.zone).Zone(); c.times.hours == everyHour && after < before {
		for next := t.Truncate(time.Minute).Add(time.Minute).In(c.zone); next.Sub(t) < reach; next = next.Add(time.Minute) {
			if clock := clockTime(next); c.times.next(clock.Add(-time.Minute)).Equal(clock) {
				return next
			}
		}
	}
	for clock := c.times.next(clockTime(t.In(c.zone))); !clock.IsZero(); clock = c.times.next(clock) {
		next := time.Date(clock.Year(), clock.Month(), clock.Day(), clock.Hour(), clock.Minute(), 0, 0, c.zone)
		next = next.Add(max(0, clock.Sub(clockTime(next)))) // Date may resolve a skipped time to an earlier one
		if next.After(t) {
			return next
		}
	}
	return time.Time{}
}

// clockTime returns the time in UTC that reads the same as t does in its zone.
func clockTime(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}
