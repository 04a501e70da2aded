package repository

import "context"

// manyBackups is the number of backups from which one list of all manifests costs less than a search for each.
const manyBackups = 8

// ForMany returns the repository for reading or deleting a number of backups that are already complete.
// A directory is read whole to find any one manifest, so for many of them it lists all once. If that fails,
// the result searches for each, and so reports the failure.
func (r *Repository) ForMany(ctx context.Context, backups int) *Repository {
	if backups < manyBackups || r.history != nil {
		return r
	}
	names, err := r.manifestNames(ctx, "")
	if err != nil {
		return r
	}
	many := *r
	many.listed = make(map[string][]string, len(names))
	for _, name := range names {
		many.listed[idOfManifest(name)] = append(many.listed[idOfManifest(name)], name)
	}
	return &many
}
