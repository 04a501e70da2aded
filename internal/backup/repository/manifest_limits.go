package repository

import (
	"context"
	"fmt"
)

// A manifest may come from another cluster, and a small file can expand to maxRecordBytes.
const (
	// listWorkers is the number of manifests that ListExcept reads at a time.
	listWorkers = 2

	// maxListEntries limits the entries of all lists in a manifest and its description. Two bytes of JSON can
	// become a record of hundreds. The largest disk has 16,384.
	maxListEntries = 500_000
)

// listEntries counts the commas that separate the entries of arrays in a JSON text, which need not be valid.
func listEntries(text []byte) (n int) {
	var open []byte
	for i, quoted := 0, false; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '[' || c == '{':
			open = append(open, c)
		case len(open) == 0:
		case c == ']' || c == '}':
			open = open[:len(open)-1]
		case c == ',' && open[len(open)-1] == '[':
			n++
		}
	}
	return n
}

// ReadJSON returns a disk that holds a JSON text, which has the limits of a manifest.
func (r *Repository) ReadJSON(ctx context.Context, m *Manifest, disk string) ([]byte, error) {
	reader, err := r.OpenDisk(ctx, m, disk)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	if reader.Size() > maxRecordBytes {
		return nil, fmt.Errorf("disk %s is %w: it has more than %d bytes", disk, ErrDamaged, maxRecordBytes)
	}
	text := make([]byte, reader.Size())
	if _, err := reader.ReadAt(text, 0); err != nil {
		return nil, err
	}
	if listEntries(text) > maxListEntries {
		return nil, fmt.Errorf("disk %s is %w: its lists have more than %d entries", disk, ErrDamaged, maxListEntries)
	}
	return text, nil
}
