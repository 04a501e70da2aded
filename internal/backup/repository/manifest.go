package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const manifestPrefix = "backups/"

// Info is what the caller says about a backup.
type Info struct {
	ID          string          `json:"id"`      // up to 64 letters, digits, dashes and underscores
	Project     string          `json:"project"` // may be empty
	Kind        string          `json:"kind"`
	Name        string          `json:"name"`
	Time        time.Time       `json:"time"`
	Description json.RawMessage `json:"description,omitempty"`
}

// Manifest describes a complete backup.
type Manifest struct {
	Info
	Disks         []Disk
	ReadBytes     int64 // read from the disks to make it
	UploadedBytes int64 // of chunks that the store did not have, compressed

	// Stored is when the manifest was written, by the target's clock. It is known only if the repository
	// is read with its history.
	Stored time.Time

	object  string
	checked lastCheck
}

// Disk describes one disk of a backup.
type Disk struct {
	Name      string
	Size      int64
	DataBytes int64 // in chunks that are not all zeros

	index []segment
}

// Disk returns the disk with a name.
func (m *Manifest) Disk(name string) (Disk, bool) {
	i := slices.IndexFunc(m.Disks, func(d Disk) bool { return d.Name == name })
	if i < 0 {
		return Disk{}, false
	}
	return m.Disks[i], true
}

// segment returns the part of the index with a number, or false if that part has no data.
func (d Disk) segment(number int64) (segment, bool) {
	i, ok := slices.BinarySearchFunc(d.index, number, func(s segment, n int64) int { return cmp.Compare(s.Number, n) })
	if !ok {
		return segment{}, false
	}
	return d.index[i], true
}

type storedManifest struct {
	Format int `json:"format"`
	Info
	ReadBytes     int64        `json:"read_bytes"`
	UploadedBytes int64        `json:"uploaded_bytes"`
	Disks         []storedDisk `json:"disks"`
	Checked       lastCheck    `json:"checked,omitzero"`
}

type storedDisk struct {
	Name      string    `json:"name"`
	Size      int64     `json:"size"`
	DataBytes int64     `json:"data_bytes"`
	Index     []segment `json:"index"`
}

var validID = lazyregexp.New(`^[A-Za-z0-9_-]{1,64}$`)

func checkDisk(name string, size int64) error {
	switch {
	case name == "" || len(name) > 255:
		return errors.New("a disk's name must have 1 to 255 bytes")
	case size < 0 || size > MaxDiskSize:
		return fmt.Errorf("disk %q has %d bytes, and the limit is %d TiB", name, size, MaxDiskSize>>40)
	}
	return nil
}

func encodeManifest(m *Manifest) ([]byte, error) {
	stored := storedManifest{format, m.Info, m.ReadBytes, m.UploadedBytes, nil, m.checked}
	for _, d := range m.Disks {
		stored.Disks = append(stored.Disks, storedDisk{d.Name, d.Size, d.DataBytes, d.index})
	}
	data, err := json.Marshal(stored)
	if err == nil && len(data) > maxRecordBytes {
		err = fmt.Errorf("the manifest has %d bytes, and the limit is %d", len(data), maxRecordBytes)
	} else if listEntries(data) > maxListEntries {
		err = fmt.Errorf("the manifest's lists have more than %d entries", maxListEntries)
	}
	return data, err
}

func decodeManifest(data []byte) (*Manifest, error) {
	if err := checkFormat(data); err != nil {
		return nil, err
	}
	if listEntries(data) > maxListEntries {
		return nil, fmt.Errorf("it is %w: its lists have more than %d entries", ErrDamaged, maxListEntries)
	}
	var stored storedManifest
	if err := json.Unmarshal(data, &stored); err != nil || !validID.MatchString(stored.ID) {
		return nil, fmt.Errorf("it is %w: it is not a manifest", ErrDamaged)
	}
	m := &Manifest{Info: stored.Info, ReadBytes: stored.ReadBytes, UploadedBytes: stored.UploadedBytes, checked: stored.Checked}
	for _, d := range stored.Disks {
		if err := checkDisk(d.Name, d.Size); err != nil {
			return nil, fmt.Errorf("it is %w: %v", ErrDamaged, err)
		}
		previous := int64(-1)
		for _, s := range d.Index {
			if s.Number <= previous || s.Number > chunksIn(d.Size)/segmentChunks {
				return nil, fmt.Errorf("it is %w: the index of disk %q is out of order", ErrDamaged, d.Name)
			}
			previous = s.Number
		}
		m.Disks = append(m.Disks, Disk{d.Name, d.Size, d.DataBytes, d.Index})
	}
	return m, nil
}

// A manifest's name is backups/ID.ATTEMPT. Each attempt to write a backup has a name of its own, so
// a stalled writer cannot replace or remove the manifest of its successor. The last attempt counts.
func idOfManifest(name string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(name, manifestPrefix), ".")
	return id
}

// manifestNames returns the sorted names of the manifests of one backup, or of all if id is empty.
// It skips the files that other programs leave in the folder.
func (r *Repository) manifestNames(ctx context.Context, id string) ([]string, error) {
	prefix := manifestPrefix
	if names, ok := r.listed[id]; ok {
		return names, nil
	} else if id != "" {
		prefix += id + "."
	}
	if r.history != nil {
		return r.keptManifests(ctx, prefix)
	}
	objects, err := r.list(ctx, prefix)
	var names []string
	for _, o := range objects {
		if attemptName.MatchString(o.Name) {
			names = append(names, o.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

func (r *Repository) readManifest(ctx context.Context, name string) (*Manifest, error) {
	if r.history != nil {
		return r.readOldestManifest(ctx, name)
	}
	data, err := r.getRecord(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	m, err := decodeManifest(data)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", name, err)
	}
	m.object = name
	return m, nil
}

// attemptName matches the names that a writer gives to manifests.
var attemptName = lazyregexp.New(`^` + manifestPrefix + `[A-Za-z0-9_-]{1,64}\.[0-9a-f]{32}$`)

// Manifest returns the manifest of a backup, or ErrNotFound.
func (r *Repository) Manifest(ctx context.Context, id string) (*Manifest, error) {
	notFound := fmt.Errorf("backup %.64q was %w in %s", id, ErrNotFound, r.store)
	if !validID.MatchString(id) {
		return nil, notFound
	}
	names, err := r.manifestNames(ctx, id)
	if err != nil {
		return nil, err
	}
	if names = lastAttempts(names); len(names) == 0 {
		return nil, notFound
	}
	m, err := r.readManifest(ctx, names[len(names)-1])
	if errors.Is(err, store.ErrNotFound) {
		return nil, notFound
	}
	return m, err
}

// Object returns the manifest's name in the store, for Source.ParentObject.
func (m *Manifest) Object() string { return m.object }

// manifestAt is Manifest, but first tries a name that the backup's manifest had.
func (r *Repository) manifestAt(ctx context.Context, id, object string) (*Manifest, error) {
	if idOfManifest(object) == id {
		if m, err := r.readManifest(ctx, object); err == nil {
			return m, nil
		}
	}
	return r.Manifest(ctx, id)
}

// lastAttempts keeps the manifest that counts for each backup. The names are sorted.
func lastAttempts(names []string) (last []string) {
	for _, name := range names {
		if len(last) > 0 && idOfManifest(last[len(last)-1]) == idOfManifest(name) {
			last[len(last)-1] = name
		} else {
			last = append(last, name)
		}
	}
	return last
}

// Problem says why a backup cannot be read.
type Problem struct {
	ID  string
	Err error
}

// List returns all backups, newest first, and separately those whose manifests are damaged or too
// new. It fails only if the store does.
func (r *Repository) List(ctx context.Context) (backups []*Manifest, unreadable []Problem, err error) {
	return r.listManifests(ctx, func(string) bool { return false }, true)
}

// ListExcept is like List, but its manifests have only ID, Time and Stored, so that it needs little memory. It calls
// skip with the ID of each backup, and leaves out those for which that returns true, without reading them.
func (r *Repository) ListExcept(ctx context.Context, skip func(id string) bool) (backups []*Manifest, unreadable []Problem, err error) {
	return r.listManifests(ctx, skip, false)
}

func (r *Repository) listManifests(ctx context.Context, skip func(id string) bool, whole bool) (backups []*Manifest, unreadable []Problem, err error) {
	names, err := r.manifestNames(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	names = slices.DeleteFunc(lastAttempts(names), func(name string) bool { return skip(idOfManifest(name)) })
	manifests, errs := make([]*Manifest, len(names)), make([]error, len(names))
	limit := listWorkers
	if whole {
		limit = workers
	}
	err = withWorkers(ctx, limit, len(names), func(ctx context.Context, i int) error {
		manifests[i], errs[i] = r.readManifest(ctx, names[i])
		if m := manifests[i]; m != nil && !whole { // The name's ID is the one that Manifest finds.
			manifests[i] = &Manifest{Info: Info{ID: idOfManifest(names[i]), Time: m.Time}, Stored: m.Stored}
		}
		if errors.Is(errs[i], store.ErrNotFound) && !r.deleted(ctx, names[i]) {
			return fmt.Errorf("%w: it lists %s, but does not return it", store.ErrUnavailable, names[i])
		}
		if ctx.Err() != nil || errors.Is(errs[i], store.ErrUnavailable) {
			return errs[i]
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		if errs[i] == nil {
			backups = append(backups, manifests[i])
		} else if !errors.Is(errs[i], store.ErrNotFound) {
			unreadable = append(unreadable, Problem{idOfManifest(name), errs[i]})
		}
	}
	slices.SortStableFunc(backups, func(a, b *Manifest) int { return b.Time.Compare(a.Time) })
	return backups, unreadable, nil
}

// CheckListed returns ErrUnlisted unless the store lists a manifest for each of the IDs.
func (r *Repository) CheckListed(ctx context.Context, ids []string) error {
	listed := map[string]bool{}
	_, _, err := r.ListExcept(ctx, func(id string) bool {
		listed[id] = true
		return true
	})
	return cmp.Or(err, r.unlisted(without(ids, listed)))
}

func without(ids []string, set map[string]bool) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return set[id] })
}

// unlisted returns the error about backups without a manifest, or nil if there are none.
func (r *Repository) unlisted(ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	const shown = 3
	text := strings.Join(ids[:min(len(ids), shown)], ", ")
	if len(ids) > shown {
		text += fmt.Sprintf(" and %d more", len(ids)-shown)
	}
	return fmt.Errorf("%w in %s/%s: %s", ErrUnlisted, r.store, manifestPrefix, text)
}

// Chunks returns the object names of all chunks that a backup needs, including those of its index.
func (r *Repository) Chunks(ctx context.Context, id string) (names []string, err error) {
	m, err := r.Manifest(ctx, id)
	if err != nil {
		return nil, err
	}
	p := r.project(m.Project)
	for _, d := range m.Disks {
		for _, s := range d.index {
			entries, err := p.readSegment(ctx, s, d.Size)
			if err != nil {
				return nil, err
			}
			names = append(names, chunkName(p.dir, s.Chunk))
			for _, e := range entries {
				names = append(names, chunkName(p.dir, e.chunk))
			}
		}
	}
	return names, nil
}

// Delete removes a backup, even a damaged one, and makes a running attempt to write it fail. Collect
// frees its chunks. Deleting a backup that does not exist is not an error.
func (r *Repository) Delete(ctx context.Context, id string) error {
	if !validID.MatchString(id) {
		return fmt.Errorf("%.64q is not a valid backup ID", id)
	}
	if err := r.CheckOwner(ctx); err != nil {
		return err
	}
	if _, err := r.revokeLeases(ctx, id); err != nil {
		return err
	}
	names, err := r.manifestNames(ctx, id)
	for i := 0; err == nil && i < len(names); i++ {
		err = r.store.Delete(ctx, names[i])
	}
	return err
}
