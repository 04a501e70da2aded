package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A gap is not zero: it stays out of the average, and an old value is not shown as the latest.
func TestUsageTable_KeepsGapsApartFromZeros(t *testing.T) {
	var out strings.Builder
	err := usageTable(&out, clusterapi.Usage{Series: map[string][]*float64{
		"cpu": {new(0.0), nil, new(0.5), nil}, "memory": {new(2048.0), nil, nil, nil}, "disk_read": {nil, nil, nil, nil},
		"disk_write": {nil, nil, nil, new(0.0)},
	}})
	want := "RESOURCE LATEST AVERAGE PEAK HISTORY CPU 50.0 % 25.0 % 50.0 % ▁ █ Memory - 2.0 KiB 2.0 KiB █ " +
		"Disk read - - - no samples Disk write 0 B/s 0 B/s 0 B/s ▁"
	if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != want {
		t.Errorf("got %v and\n%s", err, &out)
	}
}

// A node samples a new server and its own host, and both commands show that.
func TestUsage_ShowsAServerAndItsHost(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	sampled := regexp.MustCompile(`(?s)CPU +\d.*Network out +[1-9]`)
	for _, command := range []string{"server usage web", "node usage n1", "node usage n1 --range week"} {
		for start := time.Now(); !sampled.MatchString(c.must("%s", command)); time.Sleep(time.Second) {
			if time.Since(start) > 2*time.Minute {
				t.Fatalf("%s prints:\n%s", command, c.must("%s", command))
			}
		}
		t.Logf("%s:\n%s", command, c.must("%s", command))
	}
	if day := c.one("server usage web --range day"); day["step"] != 900.0 {
		t.Errorf("the day is %v", day)
	}
	c.fails("hour, day, week", "server usage web --range decade")
	c.fails("could not be found", "node usage n9")
}
