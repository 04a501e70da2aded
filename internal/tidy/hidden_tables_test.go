package tidy

import (
	"go/types"
	"testing"
)

// The compiler instantiates every generic table again in each package that can reach the tables
// through a type's fields or methods, even unexported ones. That takes it 20 seconds for each.
func TestCluster_NoExportedNameLeadsToTheTables(t *testing.T) {
	scope := loadCluster(t).pkg.Scope()
	tables := scope.Lookup("tables").Type()
	seen := map[types.Type]bool{}
	var visit func(typ types.Type, path string)
	visit = func(typ types.Type, path string) {
		if typ == tables {
			t.Errorf("%s exposes the tables to other packages: use a *View there", path)
			return
		}
		if seen[typ] {
			return
		}
		seen[typ] = true
		for _, part := range partsOf(typ) {
			visit(part.Type(), path+"."+part.Name())
		}
		if container, ok := typ.(interface{ Elem() types.Type }); ok {
			visit(container.Elem(), path)
		}
		visit(typ.Underlying(), path)
	}
	for _, name := range scope.Names() {
		if object := scope.Lookup(name); object.Exported() {
			visit(object.Type(), name)
		}
	}
}

// partsOf returns a type's methods, fields, or parameters and results.
func partsOf(typ types.Type) (parts []types.Object) {
	switch typ := typ.(type) {
	case *types.Named:
		for m := range typ.Methods() {
			parts = append(parts, m)
		}
	case *types.Interface:
		for m := range typ.Methods() {
			parts = append(parts, m)
		}
	case *types.Struct:
		for f := range typ.Fields() {
			parts = append(parts, f)
		}
	case *types.Signature:
		for _, list := range []*types.Tuple{typ.Params(), typ.Results()} {
			for v := range list.Variables() {
				parts = append(parts, v)
			}
		}
	}
	return parts
}
