package cli

import "testing"

func TestCLI_ListsAcceptAll(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	for _, kind := range []string{"network", "router", "image", "port", "backup", "backup schedule", "snapshot", "server"} {
		if plain, all := c.names(kind+" list"), c.names(kind+" list --all"); plain != all {
			t.Errorf("%s list has %q, and with --all %q", kind, plain, all)
		}
	}
}
