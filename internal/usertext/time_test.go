package usertext

import (
	"testing"
	"time"
)

func TestDuration_ReadsWhatPeopleTypeAndTheProductPrints(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "168h0m0s": 7 * Day, "7d": 7 * Day, "1d12h": 36 * time.Hour, "3 d 4 h": 76 * time.Hour, "15min": 15 * time.Minute,
		" 2 Weeks ": 14 * Day, "5 hours": 5 * time.Hour, "1.5H": 90 * time.Minute, "6months": 186 * Day, "1d500ms": Day + 500*time.Millisecond,
		"0": 0, "-1s": -time.Second,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%q is %v, want %v: %v", text, got, want, err)
		}
	}
	for _, text := range []string{"", "30", "d", "1d12", "-1d", "+1h", "never", "6M", "1,5h", "5 parsecs", "300y", "200y200y"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func TestMoment_IsLocalUnlessItNamesAZone(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.FixedZone("EST", -5*3600))
	for text, want := range map[string]string{
		"2027-01-04 10:30:32": "15:30:32", "2027-01-04T10:30": "15:30:00", "2027-01-04 9:05": "14:05:00", "2027-01-04": "05:00:00",
		"2027-01-04T15:30:32Z": "15:30:32", "2027-01-04 15:30:32 UTC": "15:30:32", "2027-01-04t15:30z": "15:30:00", "2027-01-04T15:30:32.25Z": "15:30:32.25",
		"2027-01-04T15:30:32+01:00": "14:30:32", "2027-01-04 15:30 +0530": "10:00:00", "2027-01-04 10:00-05": "15:00:00",
		"90m": "15:30:00", "2 h ago": "15:00:00",
		"": "", "never": "", "-1h": "", "2027-02-30": "", "2027-01-04 25:00": "", "2027-01-04 10:00 CET": "", "04.01.2027": "",
	} {
		got, wholeDay, err := Moment(text, now)
		if (err != nil) != (want == "") || err == nil && got.UTC().Format("2006-01-02 15:04:05.99") != "2027-01-04 "+want || wholeDay != (text == "2027-01-04") {
			t.Errorf("%q is %v, want %s in UTC: %v", text, got.UTC(), want, err)
		}
	}
}
