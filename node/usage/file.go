package usage

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"

	"github.com/kilonova/kilonova/internal/durable"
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

// saveHistories writes encoded histories to a file.
func saveHistories(file string, encoded []byte, log *slog.Logger) {
	if err := durable.Replace(file, encoded); err != nil {
		log.Warn("failed to save the usage history, a restart will lose its latest part", "file", file, "err", err)
	}
}

// recentFile holds the steps that have changed since a Recorder's file was written. It is small
// enough to be written after every sample.
func recentFile(file string) string { return file + ".recent" }

// loadWithRecent returns the histories of a Recorder's two files.
func loadWithRecent(file string, log *slog.Logger) histories {
	all := loadHistories(file, log)
	for id, recent := range loadHistories(recentFile(file), log) {
		recent.fill(all.orEmpty(id))
		all[id] = recent
	}
	return all
}
