package cluster

import (
	"fmt"
	"slices"
)

// A section is decoded in batches, which may run on other goroutines; see ReadStateWith. Records
// are stored in the order of the snapshot, so the result does not depend on their timing.
const (
	loadBatchRecords = 512
	loadBatchBytes   = 1 << 20
	loadBatchesAhead = 4
)

// loadBatch is consecutive records of one section.
type loadBatch struct {
	first   uint64 // the number of the first, from 0
	data    []byte // the encoded records, which the decoded ones do not point into
	records []any  // those before the first that cannot be decoded
	err     error
	done    chan struct{}
}

// records reads the given number of records of a section into the state.
func (in *recordReader) records(sec *section, count uint64, s *state) error {
	var pending []*loadBatch
	defer func() {
		for _, b := range pending {
			<-b.done
		}
	}()
	for next := uint64(0); next < count || len(pending) > 0; {
		if next < count && len(pending) < loadBatchesAhead {
			b, n, err := in.startBatch(sec, next, count)
			if err != nil {
				return fmt.Errorf("section %d, record %d of %d: %w", sec.id, next+n+1, count, err)
			}
			pending, next = append(pending, b), next+n
			continue
		}
		b := pending[0]
		<-b.done
		if b.err != nil {
			return fmt.Errorf("section %d, record %d of %d: %w", sec.id, b.first+uint64(len(b.records))+1, count, b.err)
		}
		for _, record := range b.records {
			s.shareLoaded(record)
			sec.put(s, record)
		}
		pending, in.spare = pending[1:], b.data
	}
	return nil
}

// startBatch reads the next n records and begins to decode them.
func (in *recordReader) startBatch(sec *section, first, count uint64) (b *loadBatch, n uint64, err error) {
	data := in.spare[:0]
	in.spare = nil
	var ends []int
	for ; first+n < count && n < loadBatchRecords && len(data) < loadBatchBytes; n++ {
		record, err := in.record()
		if err != nil {
			return nil, n, err
		}
		data = append(data, record...)
		ends = append(ends, len(data))
	}
	b = &loadBatch{first: first, data: data, done: make(chan struct{})}
	in.run(func() {
		defer close(b.done)
		b.records = slices.Grow(b.records, len(ends))
		var shared sharedValues
		start := 0
		for _, end := range ends {
			var record any
			if record, b.err = sec.decode(data[start:end]); b.err != nil {
				return
			}
			shared.record(record)
			b.records, start = append(b.records, record), end
		}
	})
	return b, n, nil
}
