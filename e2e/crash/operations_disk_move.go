package crash

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"github.com/kilonova/kilonova/e2e/internal/audit"
)

// diskMoveOperations move the disk that a server boots from to the shared pool.
func diskMoveOperations() []operation {
	const points = "disk-move/"
	move := step{moveBootDisk, ""}
	return []operation{
		{name: "move-root-disk", action: "create", do: move, done: active, memory: true, anew: true, points: points},
		{name: "move-boot-volume", action: "create", do: move, done: active, memory: true, volume: true, points: points},
		{name: "move-stopped-disk", action: "stop", before: []step{{act("os-stop", nil), "SHUTOFF"}}, do: move, done: stopped, anew: true, points: points},
	}
}

// moveBootDisk waits until only the disk's new file is left. None of the faults is a reason to
// abandon the move.
func moveBootDisk(ctx context.Context, p *trial) error {
	var got audit.DiskMoves
	if err := p.api().post(ctx, audit.DiskMovesPath, map[string]any{"server": p.id, "pool": audit.SharedType}, &got); err != nil {
		return err
	}
	t, m := p.runner.cluster, got.Moves[0]
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return t.poll(ctx, func() error {
		if err := p.api().get(ctx, audit.DiskMovesPath+"/"+m.ID, &m); err != nil {
			return err
		}
		t.catchUp(t.peers...)
		files, has := t.volumeFiles(m.Volume), t.runHistory.On(p.id)[p.home].Storage
		if m.Status != "done" || len(files) != 1 || len(has.Files) != 0 || len(has.Volumes) != 1 || has.Volumes[0].ID != m.Volume {
			return fmt.Errorf("the move is %+v, its volume has the files %q, and the domain has %+v", m, files, has)
		}
		if p.operation.volume {
			return nil // The trial checks its mark.
		}
		return countsOneBoot(files[0])
	})
}

// countsOneBoot checks that a file has the data of a simulated root disk.
func countsOneBoot(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	head := make([]byte, 64)
	if _, err = f.Read(head); err == nil && !bytes.Contains(head, []byte("boots 1\n")) {
		err = fmt.Errorf("%s begins with %q", path, head)
	}
	return err
}
