package repository

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// maxNumbers is the length of the longest list of numbers that fits in one object.
const maxNumbers = maxRecordBytes / 8

// writeNumbers stores a list whose loss costs only time. It drops the numbers that do not fit.
func (r *Repository) writeNumbers(ctx context.Context, name string, numbers []uint64) error {
	var data []byte
	for _, n := range numbers[:min(len(numbers), maxNumbers)] {
		data = binary.BigEndian.AppendUint64(data, n)
	}
	return r.store.Put(ctx, name, r.records.seal(nil, name, data))
}

// readNumbers returns what writeNumbers stored. A list that is missing or damaged is empty.
func (r *Repository) readNumbers(ctx context.Context, name string) (numbers []uint64, err error) {
	data, err := r.getRecord(ctx, name)
	if errors.Is(err, store.ErrNotFound) || needsRewrite(err) || len(data)%8 != 0 {
		return nil, nil
	}
	for raw := range slices.Chunk(data, 8) {
		numbers = append(numbers, binary.BigEndian.Uint64(raw))
	}
	return numbers, err
}
