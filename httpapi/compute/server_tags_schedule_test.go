package compute_test

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func TestTags_ThatOfAScheduleStaysUnlessTheRequestIsExplicit(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "db", object{"tags": []string{"nightly", "old"}})
	l.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{ID: "s", Name: "s", Project: l.instance(id).Project,
		Snapshots: true, Of: cluster.ScheduledSources{Tag: "nightly"}, Calendar: "daily", Keep: cluster.BackupRetention{Last: 2}}})
	path := "/servers/" + string(id) + "/tags"
	has := func(want ...string) {
		t.Helper()
		if got := l.instance(id).Spec.Tags; !slices.Equal(got, want) {
			t.Fatalf("the tags are %v, want %v", got, want)
		}
	}
	l.do("demo", "2.26", "PUT", path, object{"tags": []string{"web"}}).want(200)
	has("nightly", "web")
	l.do("demo", "2.26", "DELETE", path, nil).want(204)
	l.do("demo", "2.26", "DELETE", path+"/nightly", nil).fails(409, "--remove-tag")
	has("nightly")
	l.do("demo", "2.26", "PUT", path+"?kilonova:explicit=true", object{"tags": []string{}}).want(200)
	has()
}
