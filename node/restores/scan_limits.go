package restores

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
)

// This file limits what the scans of a target cost in sum, whatever another cluster writes to it.

// maxForeignBytes limits the records of one target's backups, as JSON, while another cluster writes to it. Every
// node holds them in memory.
const maxForeignBytes = 256 << 20

// refusalDelay is the time until a manifest that was refused is read again. It may have been copied in part.
var refusalDelay = backoff.Policy{Min: 5 * time.Second, Max: 6 * time.Hour}

// scanMemory is what one goroutine keeps between its scans of a target.
type scanMemory struct {
	locks   *repository.LockCache
	refused map[string]refusal // by the ID of the manifest

	limit int            // of the records' bytes; 0: none
	sizes map[string]int // of the records in the catalog, by the ID of the manifest
	used  int            // their sum; 0: it is still to be taken in this scan
}

type refusal struct {
	count int
	until time.Time
	err   error // why it could not be read; nil if the catalog has refused it
}

func newScanMemory(settings targetSettings, locks *repository.LockCache) *scanMemory {
	m := &scanMemory{locks: locks, refused: map[string]refusal{}}
	if settings.readOnly || settings.adopted {
		m.limit = maxForeignBytes
	}
	return m
}

func (m *scanMemory) skips(manifest string) bool { return time.Now().Before(m.refused[manifest].until) }

func (m *scanMemory) refuse(manifest string, readErr error) {
	count := m.refused[manifest].count + 1
	m.refused[manifest] = refusal{count, time.Now().Add(refusalDelay.After(count)), readErr}
}

// unread returns an error while the target has a backup that could not be read. It may be the newest
// of any project, or show a takeover.
func (m *scanMemory) unread() error {
	for _, id := range slices.Sorted(maps.Keys(m.refused)) {
		if err := m.refused[id].err; err != nil {
			return fmt.Errorf("backup %s cannot be read, so repair or delete it at the site that wrote it: %w", id, err)
		}
	}
	return nil
}

// charge returns the size of a new record, or an error if the target's records would exceed the limit with it.
func (m *scanMemory) charge(view *cluster.View, target string, b *cluster.Backup) (int, error) {
	if m.limit == 0 {
		return 0, nil
	}
	if m.used == 0 {
		sizes := map[string]int{}
		for known := range view.Backups(cluster.BackupQuery{Target: target}) {
			size, ok := m.sizes[known.Stored.Manifest]
			if !ok {
				size = recordBytes(known)
			}
			sizes[known.Stored.Manifest], m.used = size, m.used+size
		}
		m.sizes = sizes
	}
	size := recordBytes(b)
	if m.used+size > m.limit {
		return 0, fmt.Errorf("the records of its backups exceed %d MiB, so the rest is not listed; delete some at the site that writes them", m.limit>>20)
	}
	return size, nil
}

func recordBytes(b *cluster.Backup) int {
	text, _ := json.Marshal(b) // It was decoded from JSON.
	return len(text)
}
