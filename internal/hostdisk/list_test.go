package hostdisk

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
)

func installed(program string) (string, error) { return program, nil }

func TestList_TellsTheUseOfEachDisk(t *testing.T) {
	h := &Host{Managed: true, root: t.TempDir(), find: func(string) (string, error) { return "", exec.ErrNotFound }}
	h.run = func(context.Context, string, ...string) ([]byte, error) {
		return []byte(`{"blockdevices": [
			{"name": "/dev/sda", "type": "disk", "size": 1, "pttype": "gpt", "children": [{"children": [{"mountpoints": ["/"]}]}]},
			{"name": "/dev/sdb", "type": "disk", "size": 1, "fstype": "xfs", "mountpoints": ["/data"]},
			{"name": "/dev/sdc", "type": "disk", "size": 1, "fstype": "LVM2_member", "children": [{}]},
			{"name": "/dev/sdd", "type": "disk", "size": 1, "pttype": "dos"},
			{"name": "/dev/sde", "type": "disk", "size": 1, "fstype": "ceph_bluestore"},
			{"name": "/dev/sdf", "type": "disk", "size": 1, "fstype": null, "mountpoints": [null]},
			{"name": "/dev/rbd0", "type": "disk", "size": 1}, {"name": "/dev/sr0", "type": "rom", "size": 1}]}`), nil
	}
	if err := os.MkdirAll(h.root+"/sys/class/block/sdc/holders/dm-0", 0o755); err != nil {
		t.Fatal(err)
	}
	disks, err := h.List(t.Context(), map[string]string{"local": "/database", "fast": "/data/pool"})
	var got []string
	for _, d := range disks {
		if got = append(got, fmt.Sprint(d.Use, d.Pools, d.UseDetail)); d.Health != HealthUnknown {
			t.Errorf("without smartctl, the health of %s is %s", d.Device, d.Health)
		}
	}
	want := []string{"system[local]", "pool[fast]", "holder[]/dev/dm-0", "partitions[]dos", "signature[]ceph_bluestore", "empty[]"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

const passed, failed = `{"smart_status": {"passed": true}`, `{"smart_status": {"passed": false}`

var smartCases = [][2]string{
	{passed + `}`, "ok: "},
	{failed + `}`, "failing: its self-assessment has failed"},
	{passed + `, "ata_smart_attributes": {"table": [{"name": "Reallocated_Sector_Ct", "raw": {"value": 8}}]}}`, "warning: reallocated sectors: 8"},
	{passed + `, "ata_smart_attributes": {"table": [{"name": "Offline_Uncorrectable", "raw": {"value": 2}}]}}`, "failing: unreadable sectors: 2"},
	{failed + `, "ata_smart_attributes": {"table": [{"name": "Spin_Up_Time", "when_failed": "now"}]}}`, "failing: Spin_Up_Time has reached its threshold"},
	{failed + `, "nvme_smart_health_information_log": {"critical_warning": 4, "percentage_used": 101}}`, "failing: reliability is degraded, 101% worn"},
	{`{"smart_status": {"passed": false, "scsi": {"ie_string": "IMPENDING FAILURE"}}, "scsi_grown_defect_list": 9}`, "failing: IMPENDING FAILURE, grown defects: 9"},
	{`{"smartctl": {"exit_status": 3}}`, "unknown: asleep"},
	{`{"smartctl": {"exit_status": 1}}`, "unknown: no SMART"},
	{passed + `, "smart_support": {"available": false}}`, "unknown: no SMART"},
	{``, "unknown: the output of smartctl cannot be read"},
}

func TestParseSMART_ReadsATAAndSCSIAndNVMe(t *testing.T) {
	for _, c := range smartCases {
		if health, detail := parseSMART([]byte(c[0])); health+": "+detail != c[1] {
			t.Errorf("%s gives %s: %s, want %s", c[0], health, detail, c[1])
		}
	}
}

// smartctl lets every device pass here, as it does the volumes of some controllers.
func TestHealth_IsUnknownForARAIDVolume(t *testing.T) {
	h := &Host{Managed: true, root: t.TempDir(), find: installed}
	h.run = func(context.Context, string, ...string) ([]byte, error) { return []byte(passed + "}"), nil }
	for names, want := range map[[2]string]string{
		{"HPE     ", "LOGICAL VOLUME"}: HealthUnknown, {"DELL", "PERC H730P Mini"}: HealthUnknown, {"AVAGO", "MR9361-8i"}: HealthUnknown,
		{"Lenovo", "RAID 930-8i-2GB"}: HealthUnknown, {"ATA", "DELLBOSS VD"}: HealthUnknown, {"", "HPE NS204i-p Gen10+ Boot Controller"}: HealthUnknown,
		{"HPE", "EG001200JWJNQ"}: healthOK, {"ATA", "Samsung SSD 870"}: healthOK, {"SEAGATE", "ST4000NM0025"}: healthOK,
	} {
		if got, _ := h.health(t.Context(), block{Name: "/dev/sda", Vendor: names[0], Model: names[1]}); got != want {
			t.Errorf("%q is %s", names, got)
		}
	}
}

func FuzzParseSMART(f *testing.F) {
	for _, c := range smartCases {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(func(t *testing.T, out []byte) {
		if health, detail := parseSMART(out); (health == healthOK) != (detail == "") {
			t.Errorf("the health %s has the reason %q", health, detail)
		}
	})
}
