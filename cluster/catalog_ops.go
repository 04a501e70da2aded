package cluster

// PutImage makes or replaces an image's record (see the note on Put ops in identity_ops.go).
type PutImage struct {
	Image Image `json:"image"`

	// AnyOwner lets a new image belong to a project that does not exist, as an administrator may
	// ask for in Glance.
	AnyOwner bool `json:"any_owner,omitempty"`
}

// DeleteImage removes an image. Refused with Forbidden while it is protected, with Conflict while an instance is
// still being built from it.
type DeleteImage struct {
	ID ImageID `json:"id"`
}

// AddImageNode records that a node holds every chunk of the blob Root, or, with Gone, that it no longer does.
type AddImageNode struct {
	ID   ImageID `json:"id"`
	Root Hash    `json:"root"`
	Node NodeID  `json:"node"`
	Gone bool    `json:"gone,omitempty"`
}

// PutFlavor makes or replaces a flavor. Its ID and its name are unique.
type PutFlavor struct {
	Flavor Flavor `json:"flavor"`
}

// DeleteFlavor removes a flavor. Instances keep their copy.
type DeleteFlavor struct {
	ID FlavorID `json:"id"`
}

// CreateKeyPair adds a key pair. It is refused with Conflict if the user has one of that name, and
// with OverQuota if the user has reached the key pair limit that applies in Project.
type CreateKeyPair struct {
	KeyPair KeyPair   `json:"key_pair"`
	Project ProjectID `json:"project"`
}

// DeleteKeyPair removes a key pair.
type DeleteKeyPair struct {
	User UserID `json:"user"`
	Name string `json:"name"`
}

// Kind implements Op.
func (*PutImage) Kind() Kind      { return 20 }
func (*DeleteImage) Kind() Kind   { return 21 }
func (*AddImageNode) Kind() Kind  { return 22 }
func (*PutFlavor) Kind() Kind     { return 23 }
func (*DeleteFlavor) Kind() Kind  { return 24 }
func (*CreateKeyPair) Kind() Kind { return 25 }
func (*DeleteKeyPair) Kind() Kind { return 26 }
