package cluster

import "testing"

func TestCountBackupDay_KeepsTheLastDays(t *testing.T) {
	w := newTestCluster(t)
	state := *tablesOf(w.s.View())
	var h BackupTargetHealth
	for day := range 40 {
		state.meta.Time = Time(1).Add(Day) * Time(day)
		for range 2 {
			before := h
			h.StoredBytes += 10
			if state.countBackupDay(&h, 10); day > 0 && before.RecentDays()[len(before.RecentDays())-1].KeptBytes != before.StoredBytes {
				t.Fatal("the figures of an earlier view have changed")
			}
		}
	}
	days := h.RecentDays()
	if want := (BackupDay{Time(39 * Day), 20, 800}); len(days) != maxBackupDays || days[len(days)-1] != want {
		t.Errorf("there are %d days up to %+v, want %d up to %+v", len(days), days[len(days)-1], maxBackupDays, want)
	}
}
