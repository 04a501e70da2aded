package cli

import (
	"strings"
	"testing"
)

// Servers of one start order shut down together, and the orders one after another.
func TestCLI_ShutdownStatusAddsUpTheStartOrders(t *testing.T) {
	c := startNode(t)
	c.furnish()
	for name, settings := range map[string]string{"db": "--start-order 1 --shutdown-timeout 10m", "cache": "--start-order 1", "web": "--start-order 2"} {
		c.must("server create %s --image debian --flavor small --network none --wait", name)
		c.must("server set %s %s", name, settings)
	}
	if out := c.must("cluster shutdown status"); !strings.Contains(out, "up to 11m0s") {
		t.Errorf("the status is %q", out)
	}
}
