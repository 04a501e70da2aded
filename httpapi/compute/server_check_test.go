package compute_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Each request of a dry run meets the checks of a real one, after those before it. Nothing is logged.
func TestServerChecks_RefuseWhatCreateWould(t *testing.T) {
	l := newLab(t)
	foreign, _ := l.addNetwork("foreign", "other", "10.80.0.0/24")
	l.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: l.Projs["demo"], Limits: map[cluster.QuotaName]int64{cluster.QuotaInstances: 1}}})
	fromVolume := l.request("a", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "boot_index": 0},
	}})
	l.do("demo", "2.79", "POST", "/server-checks", object{"server_checks": []object{}}).want(400)
	before := l.Local().Index()
	got := l.do("demo", "2.79", "POST", "/server-checks", object{"server_checks": []object{
		{"request": l.request("a", object{"networks": []object{{"uuid": foreign}}})},
		{"request": fromVolume, "volume_image_metadata": object{"os_secure_boot": "required"}},
		{"request": fromVolume},
		{"request": fromVolume},
		{"request": object{}},
	}}).want(200)
	for i, want := range []string{"could not be found", "needs the image property", "", "Quota exceeded", "required property"} {
		if refusal := got.text("server_checks", i, "refusal"); !strings.Contains(refusal, want) || want == "" && refusal != "" {
			t.Errorf("request %d gets %q, want %q", i, refusal, want)
		}
	}
	if l.Local().Index() != before {
		t.Error("the dry run has changed the state")
	}
}
