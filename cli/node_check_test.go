package cli

import (
	"path/filepath"
	"testing"
)

// A host reaches a running node, but cannot use that node's address, and lacks a bridge and libvirt.
func TestCLI_NodeCheckNamesWhatIsMissing(t *testing.T) {
	c := startNode(t)
	address := c.one("node show n1")["address"].(string)
	dir := t.TempDir()
	out, _, err := c.run("node", "check", address, "--bind", address, "--bridge", "lan=kn-absent", "--data-dir", dir,
		"--libvirt-socket", filepath.Join(dir, "none"), "-o", "csv")
	if err == nil {
		t.Error("the check has passed")
	}
	c.contains(out, "connection to the cluster,ok", "address and ports,failed", "no bridge named kn-absent", "libvirt,failed")
}
