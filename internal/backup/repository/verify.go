package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// A damage mark, damaged/PROJECT/CHUNK, tells writers to store a chunk again.
const damagePrefix = "damaged/"

func damageMark(dir string, c ref) string { return damagePrefix + dir + "/" + c.String() }

func (p *project) damagedChunks(ctx context.Context) (map[ref]bool, error) {
	damaged := map[ref]bool{}
	err := p.store.List(ctx, damagePrefix+p.dir+"/", func(o store.Object) error {
		var c ref
		if c.UnmarshalText([]byte(path.Base(o.Name))) == nil {
			damaged[c] = true
		}
		return nil
	})
	return damaged, err
}

// VerifyOptions select what Verify reads.
type VerifyOptions struct {
	IDs      []string       // the backups to verify; all if empty
	Progress func(Progress) // optional; called often and never concurrently

	// Dispensable names a disk without which a backup can be restored. Its damage is reported in Partial.
	Dispensable string

	// Round, unless it is zero, is the start of a series of verifications that read each chunk once
	// between them. The repository's owner records what they have read, and only looks those chunks up.
	Round time.Time
}

// VerifyReport is the result of a verification.
type VerifyReport struct {
	Intact []string // IDs
	// Damaged has the first fault of each backup that cannot be restored whole. It wraps ErrDamaged,
	// ErrNewerFormat or, for a backup that was asked for by ID, ErrNotFound.
	Damaged []Problem
	// Partial has those of Intact whose dispensable disk is damaged, with its first fault.
	Partial []Problem
	// Archived has the other backups that cannot be read whole. Their faults wrap store.ErrArchived.
	Archived      []Problem
	Chunks        int64 // that were read
	DamagedChunks int64
	ReadBytes     int64 // of content
	// MarkErr says why damaged chunks could not be marked, so that later backups may still use them.
	MarkErr error
}

// verifier remembers the chunks that it has read.
type verifier struct {
	*Repository
	isOwner bool
	meter   meter
	read    atomic.Int64 // chunks
	round   time.Time
	spare   string                     // the dispensable disk
	lists   map[string]*verifiedChunks // by project directory; empty without a round

	mu     sync.Mutex
	seen   map[[16]byte]bool // by the end of the ref
	faults map[ref]error
	report VerifyReport
}

// Verify reads every chunk of the chosen backups once, and checks it against its hash. If the
// repository was opened by its owner, damaged and archived chunks are marked, and the next backup
// with their content stores them again, which also repairs the older backups. Damage is reported in the
// result; an error means that the verification could not be completed.
func (r *Repository) Verify(ctx context.Context, o VerifyOptions) (VerifyReport, error) {
	v := &verifier{Repository: r, meter: meter{report: o.Progress}, round: o.Round, spare: o.Dispensable,
		lists: map[string]*verifiedChunks{}, seen: map[[16]byte]bool{}, faults: map[ref]error{}}
	if r.owner.Token != "" {
		err := r.CheckOwner(ctx)
		if v.isOwner = err == nil; err != nil && !errors.Is(err, ErrNotOwner) {
			return VerifyReport{}, err
		}
	}
	manifests, problems, err := r.manifests(ctx, o.IDs)
	if err != nil {
		return VerifyReport{}, err
	}
	defer v.saveVerified(ctx)
	var total int64
	for _, m := range manifests {
		for _, d := range m.Disks {
			total += d.DataBytes
		}
	}
	v.meter.add(Progress{Total: total})
	for _, m := range manifests {
		fault, err := v.checkBackup(ctx, r.project(m.Project), m)
		if err != nil {
			return VerifyReport{}, err
		}
		if fault == nil {
			v.report.Intact = append(v.report.Intact, m.ID)
			continue
		}
		// A backup that was deleted and collected in the meantime is not damaged.
		if r.deleted(ctx, m.object) {
			if len(o.IDs) == 0 {
				continue
			}
			fault = fmt.Errorf("backup %s was %w any more", m.ID, ErrNotFound)
		}
		problems = append(problems, Problem{m.ID, fault})
	}
	for _, p := range problems {
		if errors.Is(p.Err, store.ErrArchived) {
			v.report.Archived = append(v.report.Archived, p)
		} else {
			v.report.Damaged = append(v.report.Damaged, p)
		}
	}
	v.report.Chunks, v.report.ReadBytes = v.read.Load(), v.meter.sum.Read
	return v.report, nil
}

// manifests returns the manifests of the given backups, or of all.
func (r *Repository) manifests(ctx context.Context, ids []string) (found []*Manifest, problems []Problem, err error) {
	if len(ids) == 0 {
		return r.List(ctx)
	}
	r = r.ForMany(ctx, len(ids))
	for _, id := range ids {
		switch m, err := r.Manifest(ctx, id); {
		case err == nil:
			m.Description = nil // It may be large, and a verification does not need it.
			found = append(found, m)
		case unusable(err):
			problems = append(problems, Problem{id, err})
		default:
			return nil, nil, err
		}
	}
	return found, problems, nil
}

// unusable reports whether an error is about one backup, and not about the store.
func unusable(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrNewerFormat) || needsRewrite(err)
}

// needsRewrite reports whether an error is about one object, which can be read once it is stored again.
func needsRewrite(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, store.ErrArchived)
}

// checkBackup returns the first fault of a backup. It reads on after a fault, to mark all damage.
func (v *verifier) checkBackup(ctx context.Context, p *project, m *Manifest) (fault, err error) {
	if err := v.loadVerified(ctx, p); err != nil {
		return nil, err
	}
	var partial error
	for _, d := range m.Disks {
		for _, s := range d.index {
			entries, err := p.readSegment(ctx, s, d.Size)
			if needsRewrite(err) {
				v.noteDamage(ctx, p, s.Chunk, err)
			} else if err != nil {
				return nil, err
			} else if err := v.checkEntries(ctx, p, entries, d.Size); err != nil {
				return nil, err
			}
			for i := 0; err == nil && i < len(entries); i++ {
				err = v.faults[entries[i].chunk]
			}
			if d.Name == v.spare && errors.Is(err, ErrDamaged) {
				partial = cmp.Or(partial, err)
			} else if fault == nil && err != nil {
				fault = fmt.Errorf("disk %s: %w", d.Name, err)
			}
		}
	}
	if fault == nil && partial != nil {
		v.report.Partial = append(v.report.Partial, Problem{m.ID, partial})
	}
	return fault, nil
}

// checkEntries reads the chunks that were not read before.
func (v *verifier) checkEntries(ctx context.Context, p *project, entries []entry, diskSize int64) error {
	var unread []entry
	var skipped int64
	verified := v.lists[p.dir]
	for _, e := range entries {
		key := [16]byte(e.chunk[len(e.chunk)-16:])
		if v.seen[key] {
			skipped += chunkLength(e.position, diskSize)
			continue
		}
		v.seen[key] = true
		unread = append(unread, e)
	}
	v.meter.add(Progress{Done: skipped})
	return inParallel(ctx, len(unread), func(ctx context.Context, i int) error {
		e := unread[i]
		length := chunkLength(e.position, diskSize)
		if verified.covers(ctx, p, e.chunk) {
			v.meter.add(Progress{Done: length})
			return nil
		}
		v.read.Add(1)
		err := withBuffers(func(b *buffers) error {
			data, err := p.readEntry(ctx, e, diskSize, b)
			if err == nil && p.refFor(data).hash() != e.chunk.hash() {
				err = fmt.Errorf("%s is %w: its content does not match its hash", chunkName(p.dir, e.chunk), ErrDamaged)
			}
			return err
		})
		switch {
		case needsRewrite(err):
			v.noteDamage(ctx, p, e.chunk, err)
		case err != nil:
			return err
		default:
			verified.add(e.chunk)
		}
		v.meter.add(Progress{Done: length, Read: length})
		return nil
	})
}

func (v *verifier) noteDamage(ctx context.Context, p *project, c ref, fault error) {
	var err error
	if v.isOwner {
		err = p.store.Put(ctx, damageMark(p.dir, c), []byte("This chunk must be stored again.\n"))
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.faults[c] == nil {
		v.faults[c] = fault
		v.report.DamagedChunks++
	}
	if err != nil {
		v.report.MarkErr = err
	}
}
