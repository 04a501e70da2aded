package node

import (
	"context"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/restores"
)

func (n *node) openRestores(h *host) *restores.Loop {
	return restores.New(restores.Config{
		Node: n.id.Node, Cluster: n.state, Driver: h.driver, Volumes: h.volumes, RootBase: h.images.RootBase,
		CacheDir: n.cfg.DataDir, StandbyDir: filepath.Join(n.cfg.DataDir, "standbys"), Log: n.cfg.Log,
	})
}

// manifestReader implements volume.ManifestReader.
type manifestReader struct{ view func() *cluster.View }

func (m manifestReader) Describe(ctx context.Context, target *cluster.BackupTarget, manifest string) (*cluster.Backup, error) {
	return restores.Describe(ctx, m.view(), target, manifest)
}
