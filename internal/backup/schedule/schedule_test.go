package schedule

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func at(t *testing.T, text string) time.Time {
	t.Helper()
	when, err := time.Parse(time.RFC3339, text+":00Z")
	if err != nil {
		t.Fatal(err)
	}
	return when
}

// Each row lists a start and the times that follow it, in UTC. Berlin's clocks go forward on
// 2026-03-29 at 01:00 UTC and back on 2026-10-25 at 01:00 UTC.
func TestCalendar_GivesTheNextTimes(t *testing.T) {
	for _, c := range []struct{ expression, zone, times string }{
		{"hourly", "", "2026-01-01T10:00 2026-01-01T11:00 2026-01-01T12:00"},
		{" Daily\n", "Asia/Kolkata", "2026-01-01T10:00 2026-01-01T18:30 2026-01-02T18:30"},
		{"@weekly", "UTC", "2026-01-01T10:00 2026-01-04T00:00 2026-01-11T00:00"},
		{"monthly", "", "2026-01-31T10:00 2026-02-01T00:00 2026-03-01T00:00"},
		{"0 3 * * 7", "", "2026-01-01T10:00 2026-01-04T03:00"},
		{"0 0 13 * fri", "", "2026-01-08T10:00 2026-01-09T00:00 2026-01-13T00:00"},
		{"0 3 8-14 * */7", "", "2026-12-27T10:00 2027-01-10T03:00 2027-02-14T03:00"}, // a star has both days apply
		{"0 0 */2 * mon", "", "2026-01-01T10:00 2026-01-05T00:00 2026-01-19T00:00"},
		{"0\t1\t*  *\tSunday", "utc", "2026-01-01T10:00 2026-01-04T01:00"},
		{"0 */24 * * *", "", "2026-01-01T10:00 2026-01-02T00:00 2026-01-03T00:00"},
		{"@midnight", "europe/berlin ", "2026-01-01T10:00 2026-01-01T23:00"},
		{"@yearly", "", "2026-01-01T10:00 2027-01-01T00:00"},
		{"02:30", "", "2026-01-01T10:00 2026-01-02T02:30 2026-01-03T02:30"},
		{"Mon-Fri 2:30", "", "2026-01-01T10:00 2026-01-02T02:30 2026-01-05T02:30"},
		{"50/5 23-1 ? * sat-sun", "", "2026-01-03T23:50 2026-01-03T23:55 2026-01-04T00:50"}, // as 0.2.0 took them
		{"0 0 29 2 *", "", "2026-01-01T10:00 2028-02-29T00:00"},
		{"30 2 * * *", "Europe/Berlin", "2026-03-28T01:30 2026-03-29T01:30 2026-03-30T00:30"},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24T00:30 2026-10-25T01:30 2026-10-26T01:30"},
		{"30 1 * * *", "America/New_York", "2026-10-31T05:30 2026-11-01T05:30 2026-11-02T06:30"},
		{"hourly", "Europe/Berlin", "2026-10-24T23:00 2026-10-25T00:00 2026-10-25T01:00 2026-10-25T02:00"},
		{"*/5 * * * *", "America/New_York", "2026-11-01T05:50 2026-11-01T05:55 2026-11-01T06:00 2026-11-01T06:05"},
		{"*/20 * * * *", "Australia/Lord_Howe", "2026-04-04T14:40 2026-04-04T15:10 2026-04-04T15:30"}, // back by half an hour
		{Canonical(" Mon..Wed, fri  22:00"), "", "2026-01-01T10:00 2026-01-02T22:00 2026-01-05T22:00"},
		{"daily", "America/Santiago", "2026-09-05T04:00 2026-09-06T04:00 2026-09-07T03:00"}, // midnight is skipped
	} {
		calendar, err := Parse(c.expression, c.zone)
		if err != nil {
			t.Errorf("%q: %v", c.expression, err)
			continue
		}
		times := strings.Fields(c.times)
		for i := 1; i < len(times); i++ {
			if got := calendar.Next(at(t, times[i-1])); !got.Equal(at(t, times[i])) {
				t.Errorf("%q in %q after %s: %s, want %s", c.expression, c.zone, times[i-1], got.UTC(), times[i])
			}
		}
	}
}

func TestParse_RefusesBadInput(t *testing.T) {
	for _, c := range [][3]string{
		{"", "", "five cron fields"}, {"nightly", "", "five cron fields"}, {"* * * * * *", "", "five cron fields"},
		{"@every 1s", "", "five cron fields"}, {"TZ=UTC * * * *", "", "five cron fields"}, {"61 * * * *", "", "not valid"},
		{"0 0 30 2 *", "", "does not exist"}, {"daily", "Mars/Olympus", "time zone"}, {"daily", "Local", "time zone"},
		{"0 0 L * *", "", "day of the month must be a number from 1 to 31"}, {"0 1 * * sundae", "", "a name such as mon"},
		{"24:00", "", "hour must be"}, {"*/0 * * * *", "", "step"}, {"@reboot", "", "five cron fields"}, {", * * * *", "", "does not exist"},
		{"daily", "../passwd", "time zone"}, {strings.Repeat("1,", 200), "", "at most"},
	} {
		if _, err := Parse(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q in %q: %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("*/5 1-3 * jan mon", "Europe/Berlin")
	f.Add("daily", "")
	f.Fuzz(func(t *testing.T, expression, zone string) {
		now := time.Date(2026, 10, 25, 0, 30, 0, 0, time.UTC)
		if c, err := Parse(expression, zone); err == nil {
			if next := c.Next(now); !next.IsZero() && !next.After(now) {
				t.Errorf("%s is not after %s", next, now)
			}
		}
	})
}

func TestRetention_KeepsWhatAnyRuleKeeps(t *testing.T) {
	var created []time.Time
	for text := range strings.FieldsSeq(`2026-01-05T20:00 2026-01-05T08:00 2026-01-04T23:30 2026-01-01T08:00
		2025-12-29T08:00 2025-12-28T08:00 2025-10-01T08:00`) {
		created = append(created, at(t, text))
	}
	east := time.FixedZone("", 3600)
	for _, c := range []struct {
		keep    Retention
		zone    *time.Location
		expired []int
	}{
		{Retention{}, time.UTC, nil},
		{Retention{Last: 2}, time.UTC, []int{2, 3, 4, 5, 6}},
		{Retention{Daily: 3}, time.UTC, []int{1, 4, 5, 6}}, // days without a backup do not count
		{Retention{Daily: 3}, east, []int{1, 2, 5, 6}},
		{Retention{Weekly: 3}, time.UTC, []int{1, 3, 4, 6}}, // 29 December is in week 1
		{Retention{Monthly: 12}, time.UTC, []int{1, 2, 3, 5}},
		{Retention{Last: 2, Daily: 2, Monthly: 2}, time.UTC, []int{3, 5, 6}},
	} {
		if got := c.keep.Expired(created, c.zone); !slices.Equal(got, c.expired) {
			t.Errorf("%+v: %v expired, want %v", c.keep, got, c.expired)
		}
	}
}

// Backups are pruned after each of 800 daily runs. The same ones must be left as when they are
// pruned once at the end, or a rule would lose the backup that it needs later.
func TestRetention_PruningAfterEachRunLosesNothing(t *testing.T) {
	keep := Retention{Last: 2, Daily: 7, Weekly: 4, Monthly: 12}
	prune := func(created []time.Time) []time.Time {
		for _, i := range slices.Backward(keep.Expired(created, time.UTC)) {
			created = slices.Delete(created, i, i+1)
		}
		return created
	}
	var all, left []time.Time
	for day := range 800 {
		now := at(t, "2026-01-01T02:00").AddDate(0, 0, day)
		all, left = slices.Insert(all, 0, now), prune(slices.Insert(left, 0, now))
	}
	if want := prune(all); !slices.Equal(left, want) || len(left) < 12 {
		t.Errorf("left %v, want %v", left, want)
	}
}

// The night on which daylight saving time ends has the hour from 02:00 twice.
func TestRetention_KeepsHoursAndYears(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	var created []time.Time
	for _, text := range []string{"2026-10-25 01:40", "2026-10-25 01:10", "2026-10-25 00:40", "2026-10-24 23:40", "2025-12-31 23:30", "2025-12-31 22:30", "2025-01-05 12:00"} {
		at, _ := time.Parse("2006-01-02 15:04", text)
		created = append(created, at)
	}
	if got := fmt.Sprint(Retention{Hourly: 2, Yearly: 2}.Expired(created, berlin)); got != "[1 3 4 6]" {
		t.Errorf("the expired backups are %s", got)
	}
}

// The last backup is from Friday, 30 October 2026. Three days later, a new week and a new month have begun.
func TestRetention_AfterCountsThePeriodsThatHavePassed(t *testing.T) {
	last := time.Date(2026, 10, 30, 23, 0, 0, 0, time.UTC)
	keep := Retention{Last: 5, Hourly: 60, Daily: 7, Weekly: 4, Monthly: 6, Yearly: 2}
	for hours, want := range map[time.Duration]Retention{
		-48:   {Last: 3, Hourly: 60, Daily: 7, Weekly: 4, Monthly: 6, Yearly: 2},
		48:    {Last: 3, Hourly: 12, Daily: 5, Weekly: 4, Monthly: 5, Yearly: 2},
		49:    {Last: 3, Hourly: 11, Daily: 4, Weekly: 3, Monthly: 5, Yearly: 2},
		20000: {Last: 3},
	} {
		if got := keep.After(last, last.Add(hours*time.Hour), 2, time.UTC); got != want {
			t.Errorf("after %d hours: got %+v, want %+v", hours, got, want)
		}
	}
	if got := (Retention{}).After(last, last.AddDate(1, 0, 0), 2, time.UTC); got != (Retention{}) {
		t.Errorf("a retention that keeps all becomes %+v", got)
	}
}
