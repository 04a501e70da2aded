package cli

import "testing"

// A time that cannot be judged is refused, and is not called healthy.
func TestServerWhy_JudgesOnlyWhatWasMeasured(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.contains(c.must("server why web --at 3h"), "The speed of server web is unknown", "no samples")
	c.fails("needs a time of day", "server why web --at 2027-01-01")
	c.fails("is not a time", "server why web --at soon")
	c.fails("within the last 30 days", "server why web --at 40d")
	if why := c.one("server why web"); why["slowness"] == nil || why["chosen"] == nil {
		t.Errorf("the JSON lacks the causes or the placement: %v", why)
	}
}
