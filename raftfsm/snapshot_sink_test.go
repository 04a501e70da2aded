package raftfsm

import (
	"bytes"
	"io"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
)

// The sink has to know where Raft's store keeps the file of an unfinished snapshot.
func TestSnapshots_LargeOneIsSyncedInPiecesAndReadBack(t *testing.T) {
	store, err := openSnapshots(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	_, encoder := raft.NewInmemTransport("")
	sink, err := store.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, encoder)
	if err != nil {
		t.Fatal(err)
	}
	piece := bytes.Repeat([]byte("state"), snapshotSyncBytes/4)
	for range 2 {
		if _, err := sink.Write(piece); err != nil {
			t.Fatal(err)
		}
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	_, state, err := store.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	if got, err := io.ReadAll(state); err != nil || !bytes.Equal(got, bytes.Repeat(piece, 2)) {
		t.Errorf("read %d bytes back: %v", len(got), err)
	}
}
