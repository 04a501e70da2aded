package cluster

import "iter"

// Image finds an image by ID.
func (v *View) Image(id ImageID) (*Image, bool) { return tablesOf(v).images.Get(id) }

// Images yields every image, by ID.
func (v *View) Images() iter.Seq[*Image] { return values(&tablesOf(v).images) }

// Flavor finds a flavor by ID.
func (v *View) Flavor(id FlavorID) (*Flavor, bool) { return tablesOf(v).flavors.Get(id) }

// FlavorNamed finds a flavor by name.
func (v *View) FlavorNamed(name string) (*Flavor, bool) {
	return named(&tablesOf(v).flavorByName, &tablesOf(v).flavors, name)
}

// Flavors yields every flavor, by ID.
func (v *View) Flavors() iter.Seq[*Flavor] { return values(&tablesOf(v).flavors) }

// KeyPair finds a user's key pair by name.
func (v *View) KeyPair(u UserID, name string) (*KeyPair, bool) {
	return tablesOf(v).keyPairs.Get(key(string(u), name))
}

// KeyPairsOf yields a user's key pairs, by name.
func (v *View) KeyPairsOf(u UserID) iter.Seq[*KeyPair] {
	return prefixed(&tablesOf(v).keyPairs, string(u)+sep)
}

// ImagesNewestFirst yields the images from first on, or all if it is nil: the newest first, and
// then by descending ID.
func (v *View) ImagesNewestFirst(first *Image) iter.Seq[*Image] {
	if first == nil {
		first = &Image{Created: latestTime}
	}
	return tablesOf(v).newestImages.from(first)
}

func imageOrder() indexOrder[Image] {
	return indexOrder[Image]{prefix: func(i *Image) uint64 { return newestPrefix(i.Created) }, less: newerImage}
}

func newerImage(a, b *Image) bool {
	return a.Created > b.Created || a.Created == b.Created && a.ID > b.ID
}
