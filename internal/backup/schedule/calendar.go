package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for hosts without /usr/share/zoneinfo

	cron "github.com/netresearch/go-cron"
)

// maxText is the length in bytes of the longest expression or time zone name.
const maxText = 255

// cronFields is the number of fields of an expression: minute, hour, day, month and day of the week.
const cronFields = 5

// shorthands have the meaning of cron's @hourly, @daily, @weekly and @monthly.
var shorthands = map[string]string{
	"hourly": "0 * * * *", "daily": "0 0 * * *", "weekly": "0 0 * * 0", "monthly": "0 0 1 * *",
}

// As in crontab(5), a day matches if either the day of the month or the day of the week does.
var parser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.DowOrDom)

// Calendar is a set of times that repeat.
type Calendar struct {
	times cron.Schedule
	zone  *time.Location
}

// Parse reads "hourly", "daily", "weekly", "monthly" or five cron fields. zone is a name of the IANA
// time zone database, or empty for UTC.
func Parse(expression, zone string) (*Calendar, error) {
	if len(expression) > maxText || len(zone) > maxText {
		return nil, fmt.Errorf("a schedule and a time zone may have at most %d characters", maxText)
	}
	location, err := time.LoadLocation(zone)
	if err != nil || zone == "Local" || zone == "localtime" { // those differ between hosts
		return nil, fmt.Errorf("the time zone %q is not known: use a name such as UTC or Europe/Berlin", zone)
	}
	word := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(expression)), "@")
	fields := strings.Fields(cmp.Or(shorthands[word], expression))
	if len(fields) != cronFields || strings.Contains(expression, "=") { // the library reads TZ=
		return nil, fmt.Errorf(`the schedule %q is not hourly, daily, weekly, monthly or five cron fields such as "30 2 * * *"`, expression)
	}
	times, err := parser.Parse(strings.Join(fields, " "))
	if err != nil {
		return nil, fmt.Errorf("the schedule %q is not valid: %w", expression, err)
	}
	c := &Calendar{times: times, zone: location}
	if c.Next(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() { // a leap year
		return nil, errors.New("the schedule names a date that does not exist")
	}
	return c, nil
}

// Zone returns the calendar's time zone.
func (c *Calendar) Zone() *time.Location { return c.zone }

// Next returns the first time after t, or the zero time if there is none in the next five years.
//
// Each time of the zone's clocks is due once: a time that they repeat is not due again, and a time
// that they skip is due as much later as they jump. The library is given clock times without a zone,
// because it omits the day in zones whose clocks skip midnight.
func (c *Calendar) Next(t time.Time) time.Time {
	for clock := c.times.Next(clockTime(t.In(c.zone))); !clock.IsZero(); clock = c.times.Next(clock) {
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
