package cluster

import "testing"

func (w *testCluster) someProtection() *ProtectCluster {
	state := someBackupSchedule(ScheduledSources{Cluster: true})
	state.Schedule.Project = ""
	settings := w.s.View().Settings()
	settings.ReserveNodes = 1
	return &ProtectCluster{
		Target: someBackupTarget("t"), Schedules: []PutBackupSchedule{*state}, Settings: &PutSettings{Settings: settings},
		Mail: &CreateWebhook{Webhook: Webhook{ID: "hook", Name: "chat", URL: "https://example.org/"}},
	}
}

// The last step of the command is refused, and then the one that guards the cluster's keys. Neither
// leaves anything of the steps before it.
func TestProtectCluster_DoesAllOrNothing(t *testing.T) {
	w := newTestCluster(t)
	outdated, readable := w.someProtection(), w.someProtection()
	outdated.Settings.Settings.Revision++
	w.refuse(outdated, Stale, "changed")
	readable.Target.Target.AddedThroughAPI = true
	w.refuse(readable, Forbidden, "keys of all hosts")
	v := w.s.View()
	if n := len(collect(v.BackupTargets())) + len(collect(v.BackupSchedules())) + len(collect(v.Webhooks())); n > 0 {
		t.Fatalf("the refused commands left %d records", n)
	}

	w.do(w.someProtection())
	v = w.s.View()
	if !w.backupSchedule().Run.Open || v.Settings().ReserveNodes != 1 {
		t.Errorf("the schedule is %+v, and the settings are %+v", w.backupSchedule(), v.Settings())
	}
	hook, _ := v.Webhook("hook")
	if events := collect(v.Events("", hook.Cursor)); len(events) == 0 || events[0].Action != "webhook.create" {
		t.Errorf("the destination's first events are %+v", events)
	}
}
