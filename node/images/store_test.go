package images

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// A node's disk is so small that it would not lead or take guests with an image more. It keeps none for others' sake, but takes the one that a guest of
// its own needs.
func TestBlobs_ACopyForOthersLeavesRoom(t *testing.T) {
	testenv.NeedRoot(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64m"); err != nil {
		testenv.Missing(t, "cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	store, err := chunk.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	there := testStore(t, nil)
	blob, err := there.Import(t.Context(), strings.NewReader("image"), -1, 0, anything)
	if err != nil {
		t.Fatal(err)
	}
	view := cluster.NewState().View
	b := NewStore(Config{Node: "here", Chunks: store, View: view, Log: slog.New(slog.DiscardHandler)})
	b.peer = func(cluster.NodeID) chunk.Source { return there.store }
	if err := b.Pull(t.Context(), blob.Root, []cluster.NodeID{"there"}); cluster.CodeOf(err) != cluster.NoRoom {
		t.Errorf("a copy for others: %v", err)
	}
	if err := b.fetch(t.Context(), 0, blob.Root, []cluster.NodeID{"there"}, nil); err != nil {
		t.Errorf("an image that a guest needs: %v", err)
	}
}
