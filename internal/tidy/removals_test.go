package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// diskRemovers are the methods that delete or replace the files of disks, whatever their receiver.
var diskRemovers = []string{"RemoveDisks", "RemoveMovedDisk", "DiscardDisks", "DropOldCopy", "ReuseOldCopy", "MakeReplica"}

// diskFolders have the paths of disks, so that any removal there may be that of a disk.
var diskFolders = []string{"node/mirror", "node/operate", "node/reconcile", "node/diskcopies", "node/restores",
	"node/scrub", "node/snapshots", "node/volumes"}

// removalsWithoutRelease lists, by file and function, the removals that destroy no copy of a disk, and why.
var removalsWithoutRelease = map[string]string{
	"node/diskcopies/marks.go forgetMarks":           "a record of modification times",
	"node/diskcopies/recover.go stageVolume":         "the empty file that it has just made",
	"node/mirror/remade_disks.go dropSwap":           "the swap disk that a resize removes",
	"node/reconcile/resized_disks.go buildResized":   "the swap disk that a resize replaces",
	"node/restores/attempt.go clearEarlier":          "the unfinished target of a restore",
	"node/restores/loop.go discard":                  "the unfinished target of a restore",
	"node/volumes/directory.go Remove":               "it implements Backend.Remove",
	"node/volumes/directory.go discard":              "a temporary export",
	"node/volumes/disk_move_copy.go attempt":         "the unfinished target of a move",
	"node/volumes/rbd.go discard":                    "a temporary image",
	"node/volumes/rbd.go removeMatching":             "it implements Backend.Remove, and drops what a reimage has erased",
	"node/volumes/rbd_fill.go scratchFile":           "temporary files",
	"node/volumes/rbd_snapshot.go removeMarked":      "a marker",
	"node/volumes/rbd_sweep.go sweepNode":            "temporary files",
	"node/volumes/rbd_sweep.go sweepPool":            "temporary images and unused bases",
	"node/volumes/restore.go UndoRestore":            "the unfinished target of a restore, whose overlay has the guest's writes",
	"node/volumes/san.go Create":                     "a temporary logical volume",
	"node/volumes/san.go Export":                     "a temporary export",
	"node/volumes/san.go RemoveTemporary":            "a temporary export",
	"node/volumes/san.go removeMatching":             "it implements Backend.Remove, and drops what a reimage has erased",
	"node/volumes/snapshot.go removeSnapshots":       "the parts of a snapshot that was never complete",
	"node/volumes/transfer.go reset":                 "the unfinished target of a move or of a new replica",
	"node/volumes/snapshot_store.go publishSnapshot": "a temporary export",
	"node/mirror/clean_stop.go forgetStop":           "a record of a clean stop",
	"node/mirror/old_copies.go prepare":              "beforeWrite has asked for the proof",
	"node/mirror/receiver.go make":                   "the unfinished files of a new replica",
	"node/operate/capture.go store":                  "a temporary image file",
	"node/operate/loop.go tidyScratch":               "temporary image files",
	"node/operate/sockets.go Listen":                 "a socket",
}

// A copy of a disk is deleted only inside the function that is passed to setaside.Store.Release, which asks
// for the proof of the copy that stays.
func TestRemovals_OfDisksGoThroughRelease(t *testing.T) {
	var problems []string
	used := map[string]bool{}
	for _, s := range sources(t) {
		if s.test || !below(s.folder, "node") || s.folder == "node/setaside" {
			continue
		}
		for _, r := range unreleasedRemovals(s) {
			if used[r.in] = true; removalsWithoutRelease[r.in] == "" {
				problems = append(problems, r.at+": "+r.in)
			}
		}
	}
	for in := range removalsWithoutRelease {
		if !used[in] {
			problems = append(problems, in+" is listed, but removes nothing")
		}
	}
	reportAll(t, problems, "Pass the removal to setaside.Store.Release. If it destroys no copy of a disk, say why in removalsWithoutRelease.")
}

func TestRemovals_TheRuleFindsWhatItShould(t *testing.T) {
	const text = `package volumes
func good() { store.Release(ctx, func() error { return b.Remove(ctx, name, owner) }, file) }
func file() { os.RemoveAll(path) }
func volume() { b.Remove(ctx, name, owner) }
func disks() { store.Release(ctx, nothing, file); driver.RemoveDisks(ctx, id, 1, 0) }`
	s := &source{path: "x.go", folder: "node/volumes", set: token.NewFileSet()}
	var err error
	if s.file, err = parser.ParseFile(s.set, s.path, text, 0); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range unreleasedRemovals(s) {
		got = append(got, r.in)
	}
	if want := []string{"x.go file", "x.go volume", "x.go disks"}; !slices.Equal(got, want) {
		t.Errorf("the rule finds %q, want %q", got, want)
	}
}

type removal struct{ at, in string }

func unreleasedRemovals(s *source) (all []removal) {
	for _, decl := range s.file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			name := types.ExprString(call.Fun)
			method := name[strings.LastIndex(name, ".")+1:]
			if slices.Contains(diskRemovers, method) || slices.Contains(diskFolders, s.folder) && removesFile(name, method, len(call.Args)) {
				all = append(all, removal{s.at(call.Pos()), s.path + " " + f.Name.Name})
			}
			return !strings.EqualFold(method, "release") || len(call.Args) < 3
		})
	}
	return all
}

// removesFile recognizes the calls of the standard library, and those of a volumes.Backend and its clients.
// virt.Driver.Remove removes a domain, and no disk.
func removesFile(name, method string, args int) bool {
	return slices.Contains([]string{"os.Remove", "os.RemoveAll", "os.Truncate", "os.Rename", "unix.Unlink", "unix.Unlinkat"}, name) ||
		method == "Remove" && args >= 2 && !strings.HasSuffix(strings.ToLower(name), "driver.remove") || method == "Reset" && args == 3
}
