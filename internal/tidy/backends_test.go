package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// backendNames are the identifiers that tell one storage backend or kind of pool from another.
var backendNames = []string{"BackendLocal", "BackendShared", "PoolDir", "PoolSharedDir", "PoolCeph", "rbdBackend"}

// backendFiles begin the paths of the files that declare, register or implement a backend.
var backendFiles = []string{
	"cluster/volume_backend", "cluster/volume_pool", "cluster/volume_ceph", "cluster/volume_shared_dir", "cluster/deprecated",
	"httpapi/clusterapi/storage_pool", "node/internal/shareddir/",
	"node/internal/volumes/directory", "node/internal/volumes/rbd",
}

// A new backend must not need a branch in the code that uses disks.
func TestBackends_AreNamedOnlyInTheirOwnFiles(t *testing.T) {
	var problems []string
	for _, s := range sources(t) {
		own := slices.ContainsFunc(backendFiles, func(start string) bool { return strings.HasPrefix(s.path, start) })
		if s.test || own || below(s.folder, "e2e") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if what := backendNamedBy(n, s.folder); what != "" {
				problems = append(problems, s.at(n.Pos())+": "+what)
			}
			return true
		})
	}
	reportAll(t, problems, "Ask cluster.VolumeBackend for a capability, or use the interface volumes.Backend.")
}

func backendNamedBy(n ast.Node, folder string) string {
	switch n := n.(type) {
	case *ast.Ident:
		if slices.Contains(backendNames, n.Name) {
			return n.Name
		}
	case *ast.StarExpr:
		if name, ok := n.X.(*ast.Ident); ok && name.Name == "directory" && folder == "node/internal/volumes" {
			return "*directory"
		}
	case *ast.CallExpr: // In node/pki, Pool returns certificates.
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Pool" && len(n.Args) == 0 && folder != "node/pki" {
			return "Pool(), which is set only for Ceph"
		}
	}
	return ""
}
