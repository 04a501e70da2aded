package libvirt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

func answering(answer string) agentCaller {
	return func(context.Context, string) (string, error) { return answer, nil }
}

// An agent lists thousands of mounts, among them a CD, bind mounts and nonsense.
func TestFileSystems_KeepsTheFullestOfThousands(t *testing.T) {
	mounts := `{"name":"sr0","mountpoint":"D:\\","type":"CDFS","used-bytes":9,"total-bytes":9},
		{"name":"a","mountpoint":"/a\u001b\n","type":"ext4","used-bytes":90,"total-bytes":9},
		{"name":"a","mountpoint":"/bound","type":"ext4","used-bytes":9,"total-bytes":9},
		{"name":"b","mountpoint":"/a\t\t","type":"ext4","used-bytes":9,"total-bytes":9},
		{"name":"c","mountpoint":"/unknown","type":"ext4"}`
	for i := range 5000 {
		mounts += fmt.Sprintf(`,{"name":"%d","mountpoint":"/%[1]d","type":"xfs","used-bytes":%[1]d,"total-bytes":10000}`, i)
	}
	all, err := answering(`{"return":[` + mounts + `]}`).fileSystems(t.Context())
	if err != nil || len(all) != virt.MaxFileSystems || fmt.Sprint(all[:2]) != "[{/a?? 9 9} {/4999 4999 10000}]" {
		t.Errorf("got %v, %v", all, err)
	}
}

func FuzzFileSystems(f *testing.F) {
	f.Add(`{"return":[{"name":"a","mountpoint":"/","used-bytes":3,"total-bytes":2}]}`)
	f.Fuzz(func(t *testing.T, answer string) {
		all, _ := answering(answer).fileSystems(t.Context())
		for _, fs := range all {
			if !(fs.Fullness() <= 1) || strings.ContainsFunc(fs.MountPoint, unicode.IsControl) {
				t.Errorf("got %+v", fs)
			}
		}
	})
}

// Only what the agent shows as online counts, whatever it answers to the request.
func TestBringOnline_SaysWhatItDidNotSee(t *testing.T) {
	for guest, want := range map[string]string{
		"obeys":   "",
		"ignores": "The guest has not brought its new vCPUs and memory online. Reboot it.",
		"absent":  "No guest agent confirmed that the guest uses its new vCPUs and memory. Check that in the guest, or reboot it.",
	} {
		synctest.Test(t, func(t *testing.T) {
			cpu, memory := false, false
			agent := agentCaller(func(_ context.Context, command string) (string, error) {
				switch has := func(text string) bool { return strings.Contains(command, text) }; {
				case guest == "absent":
					return "", errors.New("QEMU guest agent is not connected")
				case has("get-vcpus"): // The guest has turned its second vCPU off itself.
					return fmt.Sprintf(`{"return":[{"logical-id":0,"online":true},{"logical-id":1},{"logical-id":2,"online":%t}]}`, cpu), nil
				case has("get-memory-blocks"):
					return fmt.Sprintf(`{"return":[{"phys-index":0,"online":true},{"phys-index":32,"online":%t}]}`, memory), nil
				case has("block-info"):
					return `{"return":{"size":134217728}}`, nil
				case guest == "obeys":
					cpu, memory = cpu || has(`[{"logical-id":2,"online":true}]`), memory || has(`[{"phys-index":32,"online":true}]`)
				}
				return `{"return":1}`, nil
			})
			if got := agent.bringOnline(t.Context(), cluster.GuestSize{VCPUs: 2, MemoryMiB: 128}, cluster.GuestSize{VCPUs: 3, MemoryMiB: 256}); got != want {
				t.Errorf("a guest that %s: got %q, want %q", guest, got, want)
			}
		})
	}
}
