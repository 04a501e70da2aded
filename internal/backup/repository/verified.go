package repository

import (
	"context"
	"slices"
	"sync"
	"time"
)

// verified/PROJECT has the start of a round of verifications in Unix nanoseconds, and then the sorted
// fingerprints of the chunks that were found intact since.
const verifiedPrefix = "verified/"

// verifiedChunks is the list of one project. The nil list has no chunk and records none.
type verifiedChunks struct {
	round   int64
	earlier []uint64
	written time.Time    // by the target's clock
	damaged map[ref]bool // found since, possibly by a verification outside the round

	mu    sync.Mutex
	added []uint64
}

// covers reports whether a chunk need not be read: the round has found it intact, and the store still
// has it, with a modification time before that of the list.
func (l *verifiedChunks) covers(ctx context.Context, p *project, c ref) bool {
	if l == nil || l.damaged[c] {
		return false
	}
	if _, found := slices.BinarySearch(l.earlier, c.fingerprint()); !found {
		return false
	}
	o, err := p.store.Stat(ctx, chunkName(p.dir, c))
	return err == nil && !o.Archived && o.Modified.Before(l.written)
}

func (l *verifiedChunks) add(c ref) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.added = append(l.added, c.fingerprint())
	}
}

// loadVerified reads a project's list, unless it has been read or the verification has no round.
func (v *verifier) loadVerified(ctx context.Context, p *project) error {
	if v.round.IsZero() || !v.isOwner || v.lists[p.dir] != nil {
		return nil
	}
	numbers, err := v.readNumbers(ctx, verifiedPrefix+p.dir)
	if err != nil {
		return err
	}
	l := &verifiedChunks{round: v.round.UnixNano()}
	if len(numbers) > 0 {
		// A later round counts for this one too, unless a clock that was wrong put it in the future.
		if round := int64(numbers[0]); round == l.round || round > l.round && round <= time.Now().UnixNano() {
			list, _ := v.store.Stat(ctx, verifiedPrefix+p.dir) // Without its time, the list covers nothing.
			l.round, l.earlier, l.written = round, numbers[1:], list.Modified
		}
	}
	if l.damaged, err = p.damagedChunks(ctx); err == nil {
		v.lists[p.dir] = l
	}
	return err
}

// saveVerified records what was read. If that fails, those chunks are read again.
func (v *verifier) saveVerified(ctx context.Context) {
	for dir, l := range v.lists {
		if len(l.added) > 0 {
			all := append(l.added, l.earlier...)
			slices.Sort(all)
			_ = v.writeNumbers(ctx, verifiedPrefix+dir, slices.Insert(slices.Compact(all), 0, uint64(l.round)))
		}
	}
}
