package tidy

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// bordersFile lists the calls that may cross the domains of package cluster.
const bordersFile = "internal/tidy/testdata/borders.txt"

// coreDomain stands for the files that belong to no domain. Every domain may call what they declare.
const coreDomain = "state"

var (
	// coreFiles are the prefixes of the files of coreDomain.
	coreFiles = []string{coreDomain, "doc", "errors", "legacy", "versions"}

	// tableReaders are the methods of tables, and the functions that take one, which only read it.
	tableReaders = []string{
		"Get", "Len", "Scan", "Ascend", "Descend", "Min", "Max", "all", "from", "most",
		"values", "chosen", "prefixed", "resolved", "named", "lookup",
	}
)

// clusterPackage is package cluster with its own names resolved. Its imports are not loaded, which
// keeps the tests quick.
type clusterPackage struct {
	set   *token.FileSet
	files []*ast.File
	info  types.Info
	pkg   *types.Package
}

func loadCluster(t *testing.T) *clusterPackage {
	t.Helper()
	p := &clusterPackage{set: token.NewFileSet(), info: types.Info{Uses: map[*ast.Ident]types.Object{}}}
	names, _ := filepath.Glob("cluster/*.go")
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(p.set, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, file)
	}
	config := types.Config{Error: func(error) {}} // every use of an import is an error
	p.pkg, _ = config.Check("cluster", p.set, p.files, &p.info)
	return p
}

// domainAt returns the domain of the file that holds pos.
func (p *clusterPackage) domainAt(pos token.Pos) string {
	prefix, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(p.set.File(pos).Name()), ".go"), "_")
	if slices.Contains(coreFiles, prefix) {
		return coreDomain
	}
	return prefix
}

// eachForeignUse visits each field and method of a domain that another domain's file selects. parents
// ends with the node that holds the selector.
func (p *clusterPackage) eachForeignUse(visit func(use *ast.SelectorExpr, used types.Object, parents []ast.Node)) {
	for _, file := range p.files {
		ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
			if use, ok := n.(*ast.SelectorExpr); ok {
				if used := p.info.Uses[use.Sel]; used != nil && used.Pkg() == p.pkg {
					if owner := p.domainAt(used.Pos()); owner != coreDomain && owner != p.domainAt(use.Pos()) {
						visit(use, used, parents)
					}
				}
			}
			return true
		})
	}
}

func TestBorders_OfTheDomainsOfCluster(t *testing.T) {
	p := loadCluster(t)
	t.Run("files and receivers", p.checkReceivers)
	t.Run("calls", p.checkCalls)
	t.Run("writes", p.checkWrites)
}

func (p *clusterPackage) checkReceivers(t *testing.T) {
	registered := map[string]bool{coreDomain: true}
	var methods []*ast.FuncDecl
	for _, file := range p.files {
		for _, d := range file.Decls {
			switch f, ok := d.(*ast.FuncDecl); {
			case ok && f.Recv != nil:
				methods = append(methods, f)
			case ok && f.Name.Name == "domainsOf":
				for n := range ast.Preorder(f.Body) {
					if accessor, ok := n.(*ast.SelectorExpr); ok {
						registered[accessor.Sel.Name] = true
					}
				}
			}
		}
	}
	for _, file := range p.files {
		if d := p.domainAt(file.Pos()); !registered[d] {
			t.Errorf("%s: there is no domain %q: begin the file's name with one of %v, or add the domain to domainsOf",
				p.set.Position(file.Pos()), d, slices.Sorted(maps.Keys(registered)))
		}
	}
	for _, f := range methods {
		receiver := types.ExprString(f.Recv.List[0].Type)
		owner, ok := strings.CutSuffix(receiver, "State")
		if receiver == "*state" {
			owner, ok = coreDomain, true
		}
		if d := p.domainAt(f.Pos()); ok && registered[owner] && owner != d {
			t.Errorf("%s: %s has the receiver %s in a file of the domain %s: use that domain's receiver, or move it to a %s_*.go file",
				p.set.Position(f.Pos()), f.Name.Name, receiver, d, owner)
		}
	}
}

// reachesTables reports whether a method's receiver holds the tables. Methods of View are left out,
// because every package may call them.
func reachesTables(f *types.Func) bool {
	if f.Signature().Recv() == nil {
		return false
	}
	receiver := f.Signature().Recv().Type()
	if s, ok := receiver.Underlying().(*types.Struct); ok && s.NumFields() == 1 && s.Field(0).Name() == "state" {
		return true
	}
	return receiver.String() == "*cluster.tables" || receiver.String() == "*cluster.verifier"
}

func (p *clusterPackage) checkCalls(t *testing.T) {
	text, err := os.ReadFile(bordersFile)
	if err != nil {
		t.Fatal(err)
	}
	called := map[[2]string]bool{} // by the two domains and the method
	for line := range strings.Lines(string(text)) {
		if pair, names, ok := strings.Cut(line, ":"); ok && !strings.HasPrefix(line, "#") {
			for _, name := range strings.Fields(names) {
				called[[2]string{pair, name}] = false
			}
		}
	}
	p.eachForeignUse(func(use *ast.SelectorExpr, used types.Object, _ []ast.Node) {
		if f, ok := used.(*types.Func); !ok || !reachesTables(f) {
			return
		}
		call := [2]string{fmt.Sprintf("%s -> %s", p.domainAt(use.Pos()), p.domainAt(used.Pos())), used.Name()}
		if _, listed := called[call]; !listed {
			t.Errorf("%s: this call crosses domains: to react to a change in another domain, use a hook "+
				"(cluster/state_domain.go); otherwise add \"%s: %s\" to %s", p.set.Position(use.Pos()), call[0], call[1], bordersFile)
		}
		called[call] = true
	})
	for call, used := range called {
		if !used {
			t.Errorf("%s: nothing makes the call \"%s: %s\" any more: remove it", bordersFile, call[0], call[1])
		}
	}
}

func (p *clusterPackage) checkWrites(t *testing.T) {
	tables := map[types.Object]bool{}
	for group := range p.pkg.Scope().Lookup("tables").Type().Underlying().(*types.Struct).Fields() {
		if group.Embedded() {
			for table := range group.Type().Underlying().(*types.Struct).Fields() {
				tables[table] = true
			}
		}
	}
	reads := 0
	p.eachForeignUse(func(use *ast.SelectorExpr, used types.Object, parents []ast.Node) {
		_, single := used.Type().(*types.Pointer)
		switch owner := p.domainAt(used.Pos()); {
		case !tables[used]:
		case single && !assigned(use, parents), !single && slices.Contains(tableReaders, consumer(parents)):
			reads++
		default:
			t.Errorf("%s: only %s_*.go files may change the table %s: call a method of %sState, or do it in a hook of that domain "+
				"(if this code only reads, add its function to tableReaders)", p.set.Position(use.Pos()), owner, used.Name(), owner)
		}
	})
	if reads == 0 {
		t.Error("found no use of another domain's table: has the tables struct changed its shape?")
	}
}

// consumer returns the name of the method that is selected from a table, or of the function that is
// passed its address.
func consumer(parents []ast.Node) string {
	switch parent := parents[len(parents)-1].(type) {
	case *ast.SelectorExpr:
		return parent.Sel.Name
	case *ast.UnaryExpr:
		if call, ok := parents[len(parents)-2].(*ast.CallExpr); ok {
			return types.ExprString(call.Fun)
		}
	}
	return ""
}

// assigned reports whether a statement assigns to e or to a part of it.
func assigned(e ast.Expr, parents []ast.Node) bool {
	for _, n := range slices.Backward(parents) {
		switch n := n.(type) {
		case *ast.SelectorExpr, *ast.StarExpr:
			e = n.(ast.Expr)
		case *ast.AssignStmt:
			return slices.Contains(n.Lhs, e)
		case *ast.IncDecStmt:
			return true
		default:
			return false
		}
	}
	return false
}
