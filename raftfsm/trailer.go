package raftfsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/hashicorp/raft"
)

// trailerIndex is the trailer's index in the log file. It sorts after every entry, into the page
// that each append writes anyway.
const trailerIndex = math.MaxUint64

// trailer is the last record of the log file. It is written in the same transaction as the data
// that it describes, and is sealed like an entry.
//
// Only bbolt's meta pages have checksums. A page number with a flipped bit may lead to an older
// version of a page that looks valid but lacks acknowledged entries or a vote. The trailer
// therefore names the transaction that wrote it, which must match the checksummed meta page. It
// also names the seal of the last entry, and each entry's seal names that of the previous entry.
type trailer struct {
	Txid   uint64            `json:"txid"`            // transaction that wrote it
	Loose  bool              `json:"loose,omitempty"` // it may be followed by a transaction that deletes entries and cannot write a trailer
	Last   uint64            `json:"last"`            // index of the last entry; 0 when there is none
	Sum    uint32            `json:"sum"`             // checksum in its seal
	Values map[string][]byte `json:"values"`          // what raft must not forget: term and vote
}

func (a *trailer) clone() *trailer {
	b := *a
	b.Values = maps.Clone(a.Values)
	if b.Values == nil {
		b.Values = map[string][]byte{}
	}
	b.Loose = false
	return &b
}

// record is the trailer as it is stored.
func (a *trailer) record() (*raft.Log, error) {
	data, err := json.Marshal(a)
	if err != nil {
		return nil, fmt.Errorf("encode log trailer: %w", err)
	}
	l := &raft.Log{Index: trailerIndex, Data: data}
	l.Extensions = seal(l, 0, 0)
	return l, nil
}

// parseTrailer reads a stored trailer.
func parseTrailer(l *raft.Log) (*trailer, error) {
	if _, err := unseal(l); err != nil {
		return nil, err
	}
	a := new(trailer)
	if err := json.Unmarshal(l.Data, a); err != nil {
		return nil, fmt.Errorf("%w: %v", errCorrupt, err)
	}
	return a, nil
}

// errNoTrailer means that the log is new, or damaged.
var errNoTrailer = errors.New("the log has no trailer record")

func (s *logStore) readTrailer() (a *trailer, err error) {
	err = catchFaults(func() error {
		l := new(raft.Log)
		err := s.disk.GetLog(trailerIndex, l)
		if errors.Is(err, raft.ErrLogNotFound) {
			return errNoTrailer
		}
		if err == nil {
			a, err = parseTrailer(l)
		}
		return err
	})
	if err != nil && !errors.Is(err, errNoTrailer) {
		err = fmt.Errorf("read log trailer: %w", err)
	}
	return a, err
}

// load takes the log as it lies on the disk, whose newest transaction is txid, and makes sure that it is what was written last: from the trailer
// back to the first entry. snapshot is the index of the newest snapshot; entries that it stands for need not be there.
func (s *logStore) load(txid, snapshot uint64) error {
	a, err := s.readTrailer()
	if err != nil {
		return err
	}
	last, sum, err := s.follow(a.Last, snapshot, func(last uint64, sum uint32) error {
		if last == a.Last && sum != a.Sum {
			return fmt.Errorf("log entry %d is not the one that was written last: %w", last, errCorrupt)
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case last < a.Last || last > a.Last && !a.Loose:
		return fmt.Errorf("the log ends with entry %d, not %d: %w", last, a.Last, errCorrupt)
	case a.Txid != txid && !(a.Loose && a.Txid+1 == txid):
		return fmt.Errorf("the log trailer is from transaction %d, but the file is at transaction %d: %w", a.Txid, txid, errCorrupt)
	}
	a.Last, a.Sum = last, sum // beyond the trailer's own when a deletion was cut short: those entries are as good as before
	s.txid = txid
	s.tail.Store(a)
	return nil
}

// follow reads the whole log and sees each entry follow the one before. It stops at the first that is missing from least on, or at the
// error of visit, and gives the last entry's index and checksum; 0 when there is none.
func (s *logStore) follow(least, snapshot uint64, visit func(index uint64, sum uint32) error) (last uint64, sum uint32, err error) {
	first, err := s.firstStored()
	if err != nil || first == 0 {
		return 0, 0, err
	}
	for index := first; ; index++ {
		l := new(raft.Log)
		facts, err := s.get(index, l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound) && index >= least:
			return last, sum, nil
		case errors.Is(err, raft.ErrLogNotFound) && index <= snapshot:
			continue // a snapshot of the leader was ahead of the log
		case errors.Is(err, raft.ErrLogNotFound):
			return 0, 0, fmt.Errorf("log entry %d is missing: %w", index, errCorrupt)
		case err != nil:
			return 0, 0, err
		case last+1 != index, last != 0 && facts.prev == 0: // the latter follows a snapshot, and not what the log had until then
			s.whole.Store(index)
		case last != 0 && facts.prev != sum:
			return 0, 0, fmt.Errorf("log entry %d does not follow the one before it: %w", index, errCorrupt)
		}
		last, sum = index, facts.sum
		if err := visit(last, sum); err != nil {
			return 0, 0, err
		}
	}
}

// begin gives a new log its first trailer.
func (s *logStore) begin(txid uint64) error {
	a := &trailer{Values: map[string][]byte{}}
	s.txid = txid
	s.tail.Store(a)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commit(nil, a)
}
