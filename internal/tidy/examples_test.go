package tidy

import (
	"go/ast"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// exampleTree is the folder that the rules check in place of the repository, or "".
var exampleTree = os.Getenv("TIDY_EXAMPLE")

// tree holds files by their paths. A Go file gets its package clause.
type tree map[string]string

const importOf = `import _ "` + modulePath + "/"

// examples has small trees that break each rule, and what the rule must say about them.
var examples = []struct {
	rule  string
	files tree
	want  []string
}{
	{"TestBackends_AreNamedOnlyInTheirOwnFiles", tree{
		"cluster/volume_backend.go": `const (BackendNew = "new"; PoolZFS PoolKind = "zfs")`,
		"node/volumes/rbd.go":       "func (*zfs) KeepSnapshot() {}",
		"node/volumes/read.go":      "var a, b, c, d = x.(*zfs), cluster.PoolZFS, cluster.BackendNew, x.Pool()",
	}, []string{"read.go:2: *zfs", "read.go:2: PoolZFS", "read.go:2: BackendNew", "read.go:2: Pool()"}},
	{"TestBackups_AreOrderedInOnePlace", tree{"node/a.go": "var x, y = m.Data > b.Times.Data, cmp.Compare(a.DataTime(), b.DataTime())"},
		[]string{"m.Data > b.Times.Data", "cmp.Compare(a.DataTime()"}},
	{"TestBannedCalls_PureStaysPure", tree{"cluster/a.go": "func f() { go time.Now() }"},
		[]string{"starts no goroutines", "may not call time.Now"}},
	{"TestBorders_OfTheDomainsOfCluster", tree{
		bordersFile:         "node -> volume: gone",
		"cluster/state.go":  "type state struct{ t *tables }; type tables struct{ volumeTables }; func domainsOf(s state) { _, _ = s.node, s.volume }",
		"cluster/volume.go": "type volumeTables struct{ volumes *int }; type volumeState struct{ state }; func (volumeState) drop() {}",
		"cluster/node.go":   "func (s volumeState) f() { s.drop(); s.t.volumes = nil }",
		"cluster/other.go":  "",
	}, []string{`no domain "other"`, "f has the receiver volumeState", `add "node -> volume: drop"`, "gone\" any more", "may change the table volumes"}},
	{"TestCluster_NoExportedNameLeadsToTheTables", tree{"cluster/a.go": "type tables struct{}; type View struct{ t *tables }"},
		[]string{"View.t exposes the tables"}},
	{"TestConditions_HideNoUnrelatedStatement", tree{
		oldConditionsFile: "old()",
		"a.go":            "func f() { if old(); a {}; if seen[k] = true; a {}; if old(); a {}; if err = g(); err != nil {} }",
	}, []string{"a.go:2: seen[k] = true", "a.go:2: old()"}},
	{"TestCopies_HaveOneJudgeAndOneWriter", tree{
		marksFile:      "cluster/gone.go",
		"node/a.go":    "func f() bool { return v.File.Old != 0 }",
		"cluster/a.go": "func f() { v.File.Place = 1 }",
	}, []string{"v.File.Old", "v.File.Place", "gone.go is listed"}},
	{"TestSentences_AreNotMatched", tree{
		"cluster/a.go":  `var a, b = Errorf("The pool is full."), Errorf("Its host is down.")`,
		"node/a.go":     `var a, b, c = strings.Contains(m, "is full"), v.Fault == "Its host is down.", strings.Contains(e.Error(), ErrFull.Error())`,
		"web/src/a.tsx": `const a = fault.includes("pool is full"), b = /^Its host/.test(why);`,
	}, []string{"a.go:2: is full", "a.go:2: Its host is down", "a.go:2: the text of a value", "a.tsx:1: pool is full", "a.tsx:1: Its host"}},
	{"TestDocs_EveryPackageAndExportedNameHasOne", tree{"a.go": "func F() {}; type T int"},
		[]string{"F has no comment", "T has no comment", "the package has no comment"}},
	{"TestDocs_NameStepNumbersOnlyBesideTheirList", tree{"a.md": "# Create\n1. a\n2. b\n\nSkip step 3.\n## Join\nTake steps 1 and 2."},
		[]string{`"Create": step 3`, `"Join": steps 1 and 2`}},
	{"TestDocs_NodeListsItsPackages", tree{"node/doc.go": "//   - loop: retries", "node/scrub/a.go": ""},
		[]string{"does not list node/scrub"}},
	{"TestDocs_StayWithinTheirWordBudget", tree{
		"README.md":                  "one",
		"docs/operations/README.md":  "\n## The manual\n[a](install.md)\n## Other pages\n[b](xen.md)",
		"docs/operations/install.md": strings.Repeat("word ", maxManualWords),
		"docs/operations/xen.md":     "These words do not count.",
	}, []string{"have 12001 words"}},
	{"TestDrivers_TheSimulatedOneHasWhatQEMUHas", tree{
		"virt/a.go":         "type Half interface{ A(); B() }",
		"virt/libvirt/a.go": "func (*Driver) A() {}; func (*Driver) B() {}",
		"virt/sim/a.go":     "func (*Driver) A() {}",
	}, []string{"lacks virt.Half", "virt.Waker is listed"}},
	{"TestFailpoints_EveryPackageIsInNodePoints", tree{"node/failpoints.go": "", "node/a/a.go": "var _ = failpoint.Hit()"},
		[]string{"node/a/a.go"}},
	{"TestImports_ArrowsPointDown", tree{"cluster/a.go": importOf + `node"`, "other/a.go": ""},
		[]string{"cluster may not import node", "other has no layer"}},
	{"TestImports_EachLibraryHasOneOwner", tree{"node/a.go": `import _ "github.com/go-chi/chi/v5"`},
		[]string{"only [httpapi] may use"}},
	{"TestImports_InternalHasOnlyLibraries", tree{"node/internal/a/a.go": "", "internal/a/a.go": importOf + `cluster"`},
		[]string{"no other internal folder", "may not import cluster"}},
	{"TestLinks_PointToFilesThatExist", tree{"a.md": "[b](b.md)"}, []string{"a.md:1: b.md"}},
	{"TestLogs_WarningsAndErrorsAreStatements", tree{"a.go": `func f() { log.Warn("copy a blob") }`}, []string{`a.go:2: "copy a blob"`}},
	{"TestLoops_UseTheSharedSleepAndPropose", tree{"node/a.go": "func sleep() { c.Propose(ctx, Command{}) }"},
		[]string{"func sleep", "a direct call of Propose"}},
	{"TestNames_NoAttics", tree{"utils.go": ""}, []string{"utils.go: name it"}},
	{"TestRemovals_OfDisksGoThroughRelease", tree{"node/mirror/a.go": "func f() { os.Remove(path) }"},
		[]string{"node/mirror/a.go f", "is listed, but removes nothing"}},
	{"TestResources_EventObjectTypesHaveActions", tree{
		"httpapi/rest/audit_actions.txt": "server: create",
		"cluster/a_hooks.go":             "var _ = types{\n\t\t\"thing\": objectType(),\n}",
	}, []string{"a_hooks.go: thing"}},
	{"TestSecurity_EveryDecoderIsFuzzed", tree{"a.go": "func parseThing() {}", "cluster/a.go": "func DecodeEntry() {}"},
		[]string{"parseThing reads what others", "FuzzDecodeEntry, which does not exist", "take it out"}},
	{"TestSecurity_EveryPromiseHasItsTests", tree{"SECURITY.md": "| a | `TestGone` |\n| b | |"},
		[]string{"names TestGone", "SECURITY.md:2 promises something"}},
	{"TestSizes_CodeFitsInTheHead", tree{"a.go": "func f(a, b, c, d, e, f, g int) {" + strings.Repeat("\n", maxFileLines-1) + "}"},
		[]string{"a.go has 801 lines", "f has 800 lines", "f takes 7 parameters"}},
	{"TestVersions_UpToTheFloorAreCheckedOnlyInApply", tree{
		"cluster/a.go": "const MinCommandVersion = 18; type T struct{ A int `json:\"a\" since:\"17\"` }",
		"node/a.go":    "var _ = view.AllKnow(cluster.CommandSet18)",
	}, []string{`since:"17"`, "node/a.go:2: CommandSet18"}},
	{"TestWords_StringsAndDocsUseStandardTerms", tree{"a.go": `var a = "no room"`, "a.md": "It starts anew."},
		[]string{`a.go:2: "room"`, `a.md:1: "anew"`}},
}

// notRules are the tests of this package that check a rule instead of the repository.
var notRules = []string{
	"TestMain", "TestExamples_BreakTheirRules", "TestExamples_CoverEveryRule", "TestLinks_BrokenOnesAreFound",
	"TestLogs_ImperativesAreToldFromStatements", "TestLogs_OnlyWarningsAndErrorsAreChecked", "TestRemovals_TheRuleFindsWhatItShould",
	"TestCopies_TheRuleFindsWhatItShould",
	"TestWords_OnlyProseInMarkdownIsChecked", "TestWords_OnlyProseInStringsIsChecked", "TestWords_PrivateUsesAreFoundAndOrdinaryOnesAreNot",
}

// A rule that finds nothing looks like one that is obeyed. So each runs in a tree that breaks it.
func TestExamples_BreakTheirRules(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range examples {
		t.Run(e.rule, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+e.rule+"$")
			cmd.Env = append(os.Environ(), "TIDY_EXAMPLE="+e.files.write(t))
			out, err := cmd.CombinedOutput()
			for _, want := range e.want {
				if err == nil || !strings.Contains(string(out), want) {
					t.Errorf("the rule must fail and say %q, but ended with %v:\n%s", want, err, out)
				}
			}
		})
	}
}

// write returns a new folder with the files.
func (files tree) write(t *testing.T) string {
	root := t.TempDir()
	for name, text := range files {
		if strings.HasSuffix(name, ".go") {
			text = "package example\n" + text
		}
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestExamples_CoverEveryRule(t *testing.T) {
	covered := slices.Clone(notRules)
	for _, e := range examples {
		covered = append(covered, e.rule)
	}
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if ok && s.folder == "internal/tidy" && strings.HasPrefix(f.Name.Name, "Test") && !slices.Contains(covered, f.Name.Name) {
				t.Errorf("%s: add a tree that breaks %s to examples (examples_test.go)", s.at(f.Pos()), f.Name.Name)
			}
		}
	}
}
