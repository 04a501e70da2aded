package cli

import "testing"

// A server is created and resized without a flavor. Incomplete sizes are refused.
func TestCLI_CustomSizes(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	const create = "server create web --image debian --network none "
	c.fails("a size is required", create)
	c.fails("both --vcpus and --ram", create+"--ram 256 --disk 2")
	c.fails("--disk or --boot-from-volume", create+"--vcpus 1 --ram 256")
	c.fails("--ram is 0", create+"--flavor small --ram 0")
	c.fails("the volume is the root disk", create+"--vcpus 1 --ram 256 --disk 2 --boot-from-volume 2")
	c.must(create + "--vcpus 1 --ram 256 --disk 2 --wait")
	c.must("server resize web --live --disk 3 --wait")
	c.fails("kilonova:hot_add=true", "server resize web --live --ram 512")
	c.must("server resize web --ram 512 --wait")
	if s := c.one("server show web"); s["flavor"] != "custom-1c-512m-3g" {
		t.Errorf("the flavor is %v", s["flavor"])
	}
	if f := c.one("flavor show custom-1c-512m-3g"); f["ram_mib"] != 512.0 {
		t.Errorf("flavor show printed %v", f)
	}
}
