package cluster

import (
	"strings"
	"testing"
)

// An operator bounds a flavor with Nova's keys. Each arrives where it belongs.
func TestReadTuning_TakesEveryKeyThatItNames(t *testing.T) {
	var names Tuning
	specs := map[string]string{"hw:watchdog_action": "reset", "hw_rng:allowed": "false", "hw:cpu_policy": "shared", "trait:X": "required", "plain": "x"}
	for key := range names.numbers() {
		specs[key] = "1500"
	}
	for _, side := range []string{"read", "write"} {
		delete(specs, "quota:disk_"+side+"_bytes_sec")
		delete(specs, "quota:disk_"+side+"_iops_sec")
	}
	got, err := ReadTuning(specs)
	if err != nil {
		t.Fatal(err)
	}
	rate := Rate{1500, 1500, 1500}
	want := Tuning{Sockets: 1500, Cores: 1500, Threads: 1500, CPU: CPUTuning{1500, 1500, 1500}, Disk: DiskTuning{TotalBytes: 1500, TotalOps: 1500},
		In: rate, Out: rate, Watchdog: "reset", Random: RandomTuning{true, 1500, 1500}}
	if got != want {
		t.Errorf("got %+v", got)
	}
}

// What has no effect here is refused by its name, and the rest is read all the same.
func TestReadTuning_RefusesWhatHasNoEffect(t *testing.T) {
	for specs, words := range map[string]string{
		"hw:sound_model=ich9": "hw:sound_model=ich9 is not supported", "hw:mem_page_size=3MB": "2MB or 1GB", "hw:cpu_policy=mixed": "hw:cpu_policy",
		"pci_passthrough:alias=gpu": "ALIAS:COUNT", "pci_passthrough:alias=gpu:99999999999": "at most 32 devices", "quota:cpu_shares=many": "quota:cpu_shares", "quota:cpu_period=1": "from 1000 to 1000000",
		"hw:watchdog_action=explode": "want one of", "quota:disk_total_bytes_sec=1 quota:disk_read_bytes_sec=1": "cannot be combined",
		"quota:disk_total_iops_sec=1 quota:disk_write_iops_sec=1": "cannot be combined", "quota:vif_inbound_peak=5": "quota:vif_inbound_average",
		"quota:vif_outbound_burst=5": "quota:vif_outbound_average", "quota:memory_limit=5": "quota:memory_limit",
	} {
		all := map[string]string{"hw:cpu_cores": "2"}
		for _, one := range strings.Fields(specs) {
			key, value, _ := strings.Cut(one, "=")
			all[key] = value
		}
		got, err := ReadTuning(all)
		if CodeOf(err) != Invalid || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v, want %q", specs, err, words)
		}
		if got.Cores != 2 {
			t.Errorf("%s: what is right beside it is lost: %+v", specs, got)
		}
	}
}
