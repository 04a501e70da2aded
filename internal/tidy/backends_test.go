package tidy

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// backendFiles begin the paths of the files that declare, register or implement a backend.
var backendFiles = []string{
	"cluster/volume_backend", "cluster/volume_pool", "cluster/volume_ceph", "cluster/volume_shared_dir", "cluster/volume_san",
	"httpapi/clusterapi/storage_pool", "httpapi/clusterapi/san", "node/shareddir/",
	"node/sanpools/", "node/volumes/directory", "node/volumes/rbd", "node/volumes/san",
}

const backendsFolder = "node/volumes"

// backendNames returns the identifiers that tell one backend from another: the constants of cluster
// that are a PoolKind or a built-in backend's name, and the types that implement volumes.Backend.
func backendNames(all []*source) (constants, implementations []string) {
	for _, s := range all {
		if s.test || s.folder != "cluster" && s.folder != backendsFolder {
			continue
		}
		for n := range ast.Preorder(s.file) {
			switch n := n.(type) {
			case *ast.ValueSpec:
				name := n.Names[0].Name
				builtIn := s.path == "cluster/volume_backend.go" && strings.HasPrefix(name, "Backend")
				if builtIn || len(n.Values) > 0 && types.ExprString(n.Type) == "PoolKind" {
					constants = append(constants, name)
				}
			case *ast.FuncDecl:
				if n.Recv != nil && n.Name.Name == "KeepSnapshot" && s.folder == backendsFolder {
					implementations = append(implementations, strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*"))
				}
			}
		}
	}
	return constants, implementations
}

// A new backend must not need a branch in the code that uses disks.
func TestBackends_AreNamedOnlyInTheirOwnFiles(t *testing.T) {
	var problems []string
	constants, implementations := backendNames(sources(t))
	if len(constants) == 0 || len(implementations) == 0 {
		t.Fatalf("found the constants %q and the implementations %q: correct backendNames", constants, implementations)
	}
	for _, s := range sources(t) {
		own := slices.ContainsFunc(backendFiles, func(start string) bool { return strings.HasPrefix(s.path, start) })
		if s.test || own || below(s.folder, "e2e") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if what := backendNamedBy(n, s.folder, constants, implementations); what != "" {
				problems = append(problems, s.at(n.Pos())+": "+what)
			}
			return true
		})
	}
	reportAll(t, problems, "Ask cluster.VolumeBackend for a capability, or use the interface volumes.Backend.")
}

func backendNamedBy(n ast.Node, folder string, constants, implementations []string) string {
	switch n := n.(type) {
	case *ast.Ident:
		if slices.Contains(constants, n.Name) {
			return n.Name
		}
	case *ast.StarExpr:
		if folder == backendsFolder && slices.Contains(implementations, types.ExprString(n.X)) {
			return types.ExprString(n)
		}
	case *ast.CallExpr: // In node/pki, Pool returns certificates.
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Pool" && len(n.Args) == 0 && folder != "node/pki" {
			return "Pool(), which is set only for Ceph"
		}
	}
	return ""
}
