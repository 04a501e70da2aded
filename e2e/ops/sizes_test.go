package ops

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A server is created with a size that no flavor has. OpenStack's client shows that size as a flavor.
func TestOperations_CustomSize(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1})
	s.CreateGuestResources(small)
	const size = "custom-2c-192m-3g"
	request := s.PlainServer("custom")
	request["flavorRef"] = size
	via := s.Nodes[0]
	l := s.AwaitGuest(via, s.WaitStatus(via, s.CreateServer(via, request), "ACTIVE", harness.BootLimit))
	if got := sizeInGuest(l); got.vcpus != 2 || got.memoryMiB < 140 || got.memoryMiB > 192 || got.diskGiB != 3 {
		t.Errorf("the guest has %+v", got)
	}
	if shown := s.StockClient(via, "server", "show", "-f", "value", "-c", "flavor", l.ID); !strings.Contains(shown, size) {
		t.Errorf("server show prints the flavor %q", shown)
	}
	if ram := s.StockClient(via, "flavor", "show", "-f", "value", "-c", "ram", size); strings.TrimSpace(ram) != "192" {
		t.Errorf("flavor show prints the memory %q", ram)
	}
}

type guestSize struct{ vcpus, memoryMiB, diskGiB int }

// sizeInGuest returns what the guest's kernel has online.
func sizeInGuest(l *harness.Guest) guestSize {
	l.T.Helper()
	said := l.Command("echo $(nproc) $(grep MemTotal /proc/meminfo | tr -dc 0-9) $(cat /sys/block/vda/size)")
	var n []int
	for _, field := range strings.Fields(said) {
		if x, err := strconv.Atoi(field); err == nil {
			n = append(n, x)
		}
	}
	if len(n) != 3 {
		l.T.Fatalf("the guest says that its size is %q", said)
	}
	return guestSize{vcpus: n[0], memoryMiB: n[1] >> 10, diskGiB: n[2] >> 21}
}
