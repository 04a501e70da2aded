package schedule

import "time"

// Retention says which backups of one source are kept. The rules are those of restic's --keep-*
// options: each looks at all backups, and a backup is kept if any rule keeps it. The zero value
// keeps every backup.
type Retention struct {
	Last int // the newest backups

	// For each of the last so many days, ISO weeks and months that have a backup, its newest one.
	Daily, Weekly, Monthly int

	Hourly, Yearly int // the same for hours and years
}

// Expired returns the indexes of the backups that no rule keeps. created must be sorted with the
// newest first, and days begin at midnight in zone. The newest backup is always kept.
func (r Retention) Expired(created []time.Time, zone *time.Location) []int {
	if max(r.Last, r.Daily, r.Weekly, r.Monthly, r.Hourly, r.Yearly) <= 0 {
		return nil
	}
	left := [...]int{r.Last, r.Daily, r.Weekly, r.Monthly, r.Hourly, r.Yearly}
	previous := [len(left)][2]int{} // the period in which each rule last kept a backup
	var expired []int
	for i, t := range created {
		t = t.In(zone)
		weekYear, week := t.ISOWeek()
		_, offset := t.Zone() // It tells apart the two hours that the end of daylight saving time gives one name.
		periods := [len(left)][2]int{
			{i, 1}, {t.Year(), t.YearDay()}, {weekYear, week}, {t.Year(), int(t.Month())},
			{int(t.Unix()+int64(offset)) / 3600, offset}, {t.Year(), 1},
		}
		kept := false
		for rule, period := range periods {
			if left[rule] > 0 && period != previous[rule] {
				left[rule]--
				previous[rule], kept = period, true
			}
		}
		if !kept {
			expired = append(expired, i)
		}
	}
	return expired
}

// After returns what is left of a retention for a source that gets no more backups. Each period that
// has begun between its last backup and now, and each of the runs since, counts as if it had one.
func (r Retention) After(last, now time.Time, runs int, zone *time.Location) Retention {
	if r == (Retention{}) {
		return r
	}
	last, now = last.In(zone), now.In(zone)
	date := func(t time.Time) time.Time { return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC) }
	days, years := int(date(now).Sub(date(last)).Hours())/24, now.Year()-last.Year()
	sinceMonday := (int(last.Weekday()) + 6) % 7
	left := func(kept, passed int) int { return max(0, kept-max(0, passed)) }
	return Retention{
		Last:    max(1, left(r.Last, runs)),
		Hourly:  left(r.Hourly, int(now.Sub(last).Hours())),
		Daily:   left(r.Daily, days),
		Weekly:  left(r.Weekly, (sinceMonday+days)/7),
		Monthly: left(r.Monthly, 12*years+int(now.Month()-last.Month())),
		Yearly:  left(r.Yearly, years),
	}
}
