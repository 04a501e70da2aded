package audit

import (
	"slices"
	"strings"
)

// DiskMovesPath is where disk moves are created and listed.
const DiskMovesPath = "/cluster/v1/disk-moves"

// DiskMove is what the API shows of a disk's move to another pool.
type DiskMove struct {
	ID, Disk, To, Status, Fault string
	Volume                      string `json:"volume_id"`
	Copied                      int64  `json:"copied_bytes"`
}

// DiskMoves is the response at DiskMovesPath.
type DiskMoves struct {
	Moves []DiskMove `json:"disk_moves"`
}

// Ended reports whether the outcome of the move is known.
func (m DiskMove) Ended() bool {
	return m.Status == "done" || m.Status == "failed" || m.Status == "cancelled"
}

// noteMovedRoots makes OfVolume true for servers whose root disk has become a volume. The API still
// shows their image.
func (a *Account) noteMovedRoots() {
	for _, v := range a.Volumes {
		for i, s := range a.Servers {
			if strings.HasSuffix(v.Name, "-root") && slices.Contains(s.Volumes, struct{ ID string }{v.ID}) {
				a.Servers[i].Image = ""
			}
		}
	}
}
