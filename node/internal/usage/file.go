package usage

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"

	"github.com/kilonova/kilonova/durable"
)

// loadHistories returns the histories of a file, or none if it is missing or damaged.
func loadHistories(file string, log *slog.Logger) (all histories) {
	b, err := os.ReadFile(file)
	if err == nil {
		all, err = decodeHistories(b)
	}
	if err == nil {
		return all
	}
	if !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to read the usage history, starting with an empty one", "file", file, "err", err)
	}
	return histories{}
}

// saveHistories writes the histories, which mu guards, to a file.
func saveHistories(file string, mu *sync.Mutex, all histories, log *slog.Logger) {
	mu.Lock()
	b := encodeHistories(all)
	mu.Unlock()
	if err := durable.Replace(file, b); err != nil {
		log.Warn("failed to save the usage history, a restart will lose its latest part", "file", file, "err", err)
	}
}
