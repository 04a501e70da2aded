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
