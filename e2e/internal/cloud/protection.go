package cloud

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// ProtectByHand gives a server of a project with HA a start order, and a schedule by way of a tag. The
// function that it returns fails if one of those, the HA or the replica has changed since.
func (c *Cloud) ProtectByHand(ctx context.Context, server, backupDir string) (check func() error, err error) {
	for _, line := range []string{"backup target add disk --dir " + backupDir, "backup schedule create night --project admin --tag nightly --keep-last 2",
		"server set " + server + " --start-order 2 --tag nightly"} {
		if _, err := c.Nodes[0].Kilonova(ctx, strings.Fields(line)...); err != nil {
			return nil, err
		}
	}
	return func() error {
		out, err := c.Nodes[0].Kilonova(ctx, "server", "show", server, "-o", "json")
		if err != nil {
			return err
		}
		var s struct {
			Properties map[string]string
			Tags       []string
		}
		if err := json.Unmarshal([]byte(out), &s); err != nil {
			return err
		}
		if p := s.Properties; p["kilonova:ha"] != "true" || p["kilonova:replicas"] != "2" || p["kilonova:start_order"] != "2" ||
			!slices.Contains(s.Tags, "nightly") {
			return fmt.Errorf("server %s has the properties %v and the tags %v", server, p, s.Tags)
		}
		return nil
	}, nil
}
