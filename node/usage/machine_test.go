package usage

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// Bytes that pass a partition, a RAID device or a bridge count once, on the hardware below.
func TestMachine_CountsOnlyHardware(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"proc/stat":      "cpu  100 100 100 9000 500 100 100 700 50 0\ncpu0 0 0 0 0 0 0 0 0 0 0\ncpu1 0 0 0 0 0 0 0 0 0 0\n",
		"proc/meminfo":   "MemTotal: 1000 kB\nMemFree: 100 kB\nMemAvailable: 600 kB\n",
		"proc/diskstats": "8 0 sda 1 0 2 5 3 0 4 7 0 0 0\n8 1 sda1 1 0 2 0 1 0 4 0 0 0 0\n9 0 md0 1 0 2 0 1 0 4 0 0 0 0\n",
		"proc/thread-self/net/dev": "heading\nheading\neth0: 10 0 0 0 0 0 0 0 20 0 0 0 0 0 0 0\n" +
			"br0: 10 0 0 0 0 0 0 0 20 0 0 0 0 0 0 0\n",
		"sys/block/sda/device": "", "sys/block/md0/size": "", "sys/class/net/eth0/device": "", "sys/class/net/br0/mtu": "",
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Machine{Proc: root + "/proc", Sys: root + "/sys", DataDir: root}.HostUsage(t.Context())
	want := virt.Usage{
		CPUs: 2, CPUTime: 5 * time.Second, MemoryBytes: 400 << 10,
		Disks: []virt.DeviceUsage{{
			Name: "sda", In: 1024, Out: 2048,
			Reads: virt.Requests{Count: 1, Time: 5 * time.Millisecond}, Writes: virt.Requests{Count: 3, Time: 7 * time.Millisecond},
		}},
		NICs: []virt.DeviceUsage{{Name: "eth0", In: 10, Out: 20}},
	}
	if err != nil || !reflect.DeepEqual(got.Usage, want) || got.MemoryTotalBytes != 1000<<10 || got.DiskTotalBytes < max(1, got.DiskUsedBytes) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
