package tidy

import (
	"strings"
	"testing"
)

// The folder internal has two levels: the command line above everything, and libraries below
// everything. No entry in layers can make an exception. The simulation of disks runs the command line in its
// own process, and shares simhost with package node, which could not hide it from other programs otherwise.
func TestImports_InternalHasTwoLevels(t *testing.T) {
	const commandLine = "cli"
	for _, s := range sources(t) {
		if below(s.folder, commandLine) {
			continue
		}
		library := below(s.folder, "internal") && !s.test
		for _, imp := range s.file.Imports {
			target, ours := strings.CutPrefix(unquote(imp), modulePath+"/")
			switch {
			case !ours:
			case below(target, commandLine):
				if s.folder != "." && s.folder != "e2e/sim/disks" {
					t.Errorf("%s: only main may import the command line", s.at(imp.Pos()))
				}
			case (s.folder == "virt/nbd" || below(s.folder, "virt/vmimport")) && below(target, "virt"):
			case s.folder == "node/simhost":
			case library && !below(target, "internal") && target != "durable":
				t.Errorf("%s: a library in internal may not import %s: let the caller pass in what it needs", s.at(imp.Pos()), target)
			}
		}
	}
}
