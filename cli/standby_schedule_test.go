package cli

import (
	"testing"
	"time"
)

func TestSwitch_ReusesOnlyAScheduleThatKeepsTheStandbyFresh(t *testing.T) {
	for schedule, want := range map[string]bool{
		"*/5 * * * *": true, "*/10 * * * *": false, "02:00": false, "*/5 8-18 * * *": false, "*/5 * * * 1-5": false, "no schedule": false,
	} {
		if got := runsEvery(backupSchedule{Schedule: schedule, TimeZone: "UTC"}, 450*time.Second); got != want {
			t.Errorf("%q: got %t, want %t", schedule, got, want)
		}
	}
}

// A schedule that is made for a maximum age is taken for one that meets it, so a repetition changes nothing.
func TestStandbySchedule_MeetsItsMaximumAge(t *testing.T) {
	for maxAge, want := range map[time.Duration]string{
		2 * time.Minute: "*/1 * * * *", 15 * time.Minute: "*/5 * * * *", 25 * time.Minute: "*/5 * * * *", time.Hour: "*/20 * * * *",
		24 * time.Hour: "0 */8 * * *", 30 * 24 * time.Hour: "0 0 * * *",
	} {
		if got := calendarEvery(backupIntervalFor(maxAge)); got != want || !runsEvery(backupSchedule{Schedule: got, TimeZone: "UTC"}, maxAge/2) {
			t.Errorf("%s: got %q, want %q", maxAge, got, want)
		}
	}
}
