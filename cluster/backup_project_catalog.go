package cluster

import "slices"

// SavedCatalog has what a project's servers name beside their flavors, which they carry themselves.
type SavedCatalog struct {
	Images       []SavedImage   `json:"images,omitempty"`
	KeyPairs     []SavedKeyPair `json:"key_pairs,omitempty"`
	ServerGroups []ServerGroup  `json:"server_groups,omitempty"`
}

// SavedImage describes an image without its data. Only the project's own ones have tags and properties.
type SavedImage struct {
	ID         ImageID           `json:"id"`
	Name       string            `json:"name,omitempty"`
	Format     ImageFormat       `json:"format,omitzero"`
	Own        bool              `json:"own,omitempty"`
	Tags       []string          `json:"tags,omitempty"`
	Properties map[string]string `json:"properties,omitempty"`
}

// SavedKeyPair is a key pair with the name of its user.
type SavedKeyPair struct {
	KeyPair  KeyPair `json:"key_pair"`
	UserName string  `json:"user_name"`
}

// describeCatalog adds what a server names, unless that is described or does not exist.
func (t *tables) describeCatalog(c *SavedCatalog, in *Instance) {
	if img, ok := t.images.Get(in.Spec.Image); ok && !slices.ContainsFunc(c.Images, func(i SavedImage) bool { return i.ID == img.ID }) {
		saved := SavedImage{ID: img.ID, Name: img.Name, Format: img.Format, Own: img.Owner == in.Project}
		if saved.Own {
			saved.Tags, saved.Properties = img.Tags, img.Properties
		}
		c.Images = append(c.Images, saved)
	}
	if k, ok := t.keyPairs.Get(keyPairKey(in.User, in.Spec.KeyName)); ok {
		user, _ := lookup(&t.users, in.User)
		if saved := (SavedKeyPair{*k, user.Name}); !slices.Contains(c.KeyPairs, saved) {
			c.KeyPairs = append(c.KeyPairs, saved)
		}
	}
	if g, ok := t.groups.Get(in.Spec.Scheduling.Group); ok && !slices.Contains(c.ServerGroups, *g) {
		c.ServerGroups = append(c.ServerGroups, *g)
	}
}
