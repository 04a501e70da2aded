package cloud

import (
	"context"
	"fmt"
	"path/filepath"
)

// OnXFS returns an Options.Prepare that puts each node's data directory on a new XFS file system,
// which has reflinks. Their sparse image files are in dir.
func OnXFS(dir string) func(context.Context, *Cloud) error {
	const script = `truncate -s 16G "$1"; mkfs.xfs -q "$1"; mkdir -p "$2"; mount -o loop "$1" "$2"`
	return func(ctx context.Context, c *Cloud) error {
		for _, n := range c.Nodes {
			if out, err := n.Host.Run(ctx, "sh", "-ec", script, "sh", filepath.Join(dir, n.Name()+".xfs"), n.Host.DataDir()); err != nil {
				return fmt.Errorf("mount XFS on %s: %w: %s", n.Name(), err, out)
			}
		}
		return nil
	}
}
