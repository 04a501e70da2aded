package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// This file reads the five fields of crontab(5) as Debian's cron does. It also takes what Kilonova 0.2.0
// took beyond that: "?" for "*", "5/10" for "5-59/10", and ranges that wrap around, such as "fri-mon".

// cronField describes one field. The first of its names has the value low.
type cronField struct {
	name      string
	low, high int
	names     []string
}

var cronFields = [...]cronField{
	{"minute", 0, 59, nil},
	{"hour", 0, 23, nil},
	{"day of the month", 1, 31, nil},
	{"month", 1, 12, strings.Fields("january february march april may june july august september october november december")},
	{"day of the week", 0, 7, strings.Fields("sunday monday tuesday wednesday thursday friday saturday")}, // 7 is Sunday too
}

// shorthands may be written with cron's "@" or without it.
var shorthands = map[string]string{
	"hourly": "0 * * * *", "daily": "0 0 * * *", "weekly": "0 0 * * 0", "monthly": "0 0 1 * *",
	"midnight": "0 0 * * *", "yearly": "0 0 1 1 *", "annually": "0 0 1 1 *",
}

// timeOfDay matches "02:30", after "daily" or days of the week or alone.
var timeOfDay = lazyregexp.New(`^(?:@?daily |([a-z,-]+) )?(\d\d?):(\d\d)(?::00)?$`)

// cronTimes is a set of clock times. Each set has a bit for each value of its field.
type cronTimes struct {
	minutes, hours, days, months, weekdays uint64

	eitherDay bool // a day matches if it is in days or in weekdays, rather than in both
}

// cronTimesOf reads an expression. Its errors are clauses about the expression.
func cronTimesOf(expression string) (c cronTimes, err error) {
	text := strings.ToLower(strings.Join(strings.Fields(expression), " "))
	word := strings.TrimPrefix(text, "@")
	if m := timeOfDay.FindStringSubmatch(text); m != nil {
		if m[1] == "" {
			m[1] = "*"
		}
		text = m[3] + " " + m[2] + " * * " + m[1]
	} else if shorthands[word] != "" {
		text = shorthands[word]
	}
	fields := strings.Fields(text)
	if len(fields) != len(cronFields) || strings.Contains(text, "=") {
		return c, errors.New(`use a time such as 02:30 or "mon-fri 02:30", hourly, daily, weekly, monthly, or five cron fields such as "30 2 * * *"`)
	}
	for i, set := range []*uint64{&c.minutes, &c.hours, &c.days, &c.months, &c.weekdays} {
		for item := range strings.FieldsFuncSeq(fields[i], func(r rune) bool { return r == ',' }) {
			values, err := cronFields[i].values(item)
			if err != nil {
				return c, err
			}
			*set |= values
		}
	}
	c.weekdays |= c.weekdays >> 7
	// Only the first character counts, so "*/2" restricts a field and still has both fields apply.
	star := func(field string) bool { return field[0] == '*' || field[0] == '?' }
	c.eitherDay = !star(fields[2]) && !star(fields[4])
	return c, nil
}

// values reads one item of a list: a value, a range or a star, with an optional step.
func (f cronField) values(item string) (set uint64, err error) {
	span, stepText, stepped := strings.Cut(item, "/")
	from, to, ranged := strings.Cut(span, "-")
	first, last, step := f.low, f.high, 1
	if from != "*" && from != "?" {
		if first, err = f.value(from); err == nil && ranged {
			last, err = f.value(to)
		} else if !stepped {
			last = first
		}
		if err != nil {
			return 0, err
		}
	}
	if stepped {
		if step, err = strconv.Atoi(stepText); err != nil || step < 1 {
			return 0, fmt.Errorf("the step %q of the %s is not a number above 0", stepText, f.name)
		}
	}
	size := f.high - f.low + 1
	length := (last-first+size)%size + 1
	for i := 0; i < length; i += min(step, size) {
		set |= 1 << (f.low + (first-f.low+i)%size)
	}
	return set, nil
}

// value reads a number, or a name of three or more letters.
func (f cronField) value(text string) (int, error) {
	if i := slices.IndexFunc(f.names, func(name string) bool { return len(text) >= 3 && strings.HasPrefix(name, text) }); i >= 0 {
		return f.low + i, nil
	}
	if n, err := strconv.Atoi(text); err == nil && n >= f.low && n <= f.high {
		return n, nil
	}
	want := fmt.Sprintf("a number from %d to %d", f.low, f.high)
	if f.names != nil {
		want += " or a name such as " + f.names[1][:3]
	}
	return 0, fmt.Errorf("the %s must be %s, not %q", f.name, want, text)
}

// searchYears is enough to find 29 February on any day of the week.
const searchYears = 40

// next returns the first time after t, which is in UTC, or the zero time if there is none.
func (c *cronTimes) next(t time.Time) time.Time {
	has := func(set uint64, value int) bool { return set&(1<<value) != 0 }
	for t, end := t.Truncate(time.Minute).Add(time.Minute), t.AddDate(searchYears, 0, 0); t.Before(end) && c.minutes != 0 && c.hours != 0; {
		day, weekday := has(c.days, t.Day()), has(c.weekdays, int(t.Weekday()))
		dayMatches := day && weekday || c.eitherDay && (day || weekday)
		switch {
		case !dayMatches || !has(c.months, int(t.Month())):
			t = time.Date(t.Year(), t.Month(), t.Day()+1, 0, 0, 0, 0, time.UTC)
		case !has(c.hours, t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !has(c.minutes, t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
	return time.Time{}
}
