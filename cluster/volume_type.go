package cluster

import (
	"maps"
	"slices"
)

// VolumeType is a kind of volume that a user can request. The built-in types follow from what nodes
// support. Administrators create others, to give a kind its own name and description or to restrict
// it to some projects.
type VolumeType struct {
	ID          string            `json:"id"` // a UUID
	Revision    uint64            `json:"revision"`
	Name        string            `json:"name"` // differs from all others
	Description string            `json:"description,omitempty"`
	Private     bool              `json:"private,omitempty"`    // only for Projects
	Projects    []ProjectID       `json:"projects,omitempty"`   // that may use a private one
	Specs       map[string]string `json:"specs,omitempty"`      // Cinder's extra specs: see the Spec constants
	Encryption  *TypeEncryption   `json:"encryption,omitempty"` // nil: none
	Qos         string            `json:"qos,omitempty"`        // ID of the bounds for its volumes
	Created     Time              `json:"created"`
	Updated     Time              `json:"updated"`

	// ScopedSpecs says that a spec with the prefix "capabilities:" counts like one without. Apply
	// sets it, except on a type whose volumes were created without it.
	ScopedSpecs bool `json:"scoped_specs,omitempty"`

	// Pool is the name of the CephPool that SpecBackend names, if that is registered. Apply sets it.
	Pool string `json:"pool,omitempty"`

	Storage PoolRef `json:"storage,omitempty"` // as Pool, for a StoragePool
}

// TypeEncryption is how volumes of a type are encrypted, as Cinder describes it.
type TypeEncryption struct {
	ID       string `json:"id"`
	Provider string `json:"provider"`
	Cipher   string `json:"cipher,omitempty"`
	KeyBits  int64  `json:"key_bits,omitempty"` // 0: not said
	Location string `json:"location"`           // front-end or back-end
}

// The extra specs that select a volume's backend. Others are stored but ignored. As with Cinder's
// capabilities filter, a spec that asks for storage that does not exist matches no backend.
const (
	SpecBackend     = "volume_backend_name" // BackendLocal, BackendShared or the name of another pool
	SpecMultiattach = "multiattach"         // specTrue: several instances may have such a volume at once
	specProtocol    = "storage_protocol"    // storageProtocol or cephProtocol
	specVendor      = "vendor_name"         // storageVendor

	specTrue        = "<is> True"
	storageProtocol = "file"
	cephProtocol    = "ceph"
	storageVendor   = "Kilonova"
)

// DefaultVolumeType is the type of a volume that names none.
const DefaultVolumeType = "local"

// TraitSharedVolumes is the trait of nodes that have the directory for shared volumes.
const TraitSharedVolumes = "CUSTOM_KILONOVA_SHARED_VOLUMES"

// Encrypted tells whether volumes of the type are encrypted, with LUKS.
func (t *VolumeType) Encrypted() bool { return t.Encryption != nil }

// Multiattach tells whether several instances may have a volume of the type at once.
func (t *VolumeType) Multiattach() bool { return t.Specs[SpecMultiattach] == specTrue }

// BuiltIn reports whether the type is built in, and so cannot be changed.
func (t *VolumeType) BuiltIn() bool {
	return slices.ContainsFunc(builtInTypes, func(b VolumeType) bool { return b.ID == t.ID })
}

// OpenTo tells whether a project may use the type.
func (t *VolumeType) OpenTo(p ProjectID) bool { return !t.Private || slices.Contains(t.Projects, p) }

// Clone returns a copy that may be changed. Encryption is shared: replace it, never write into it.
func (t *VolumeType) Clone() *VolumeType {
	c := *t
	c.Projects, c.Specs = slices.Clone(t.Projects), maps.Clone(t.Specs)
	return &c
}

// capability returns the value that the type asks of a capability of the storage.
func (t *VolumeType) capability(key string) (value string, asked bool) {
	if value, asked = t.Specs[key]; !asked && t.ScopedSpecs {
		value, asked = t.Specs["capabilities:"+key]
	}
	return value, asked
}

// MissingCapability returns why no backend matches the type's extra specs, or "" if one does.
func (t *VolumeType) MissingCapability() string {
	for _, s := range capabilities {
		switch {
		case (t.Pool != "" || t.Storage != "") && s.key == SpecBackend:
			continue
		case t.Pool != "" && s.key == specProtocol:
			s.fits = []string{cephProtocol}
		}
		if value, asked := t.capability(s.key); asked && !slices.Contains(s.fits, value) {
			return "No valid backend was found: no storage has the " + s.key + " that the volume type asks for."
		}
	}
	return ""
}

// Trouble returns why no volume of the type can be created, or "" if one can.
func (t *VolumeType) Trouble() string {
	if why := t.MissingCapability(); why != "" {
		return why
	}
	e := t.Encryption
	switch {
	case e == nil:
	case !slices.Contains(luksProviders, e.Provider), e.Cipher != "" && e.Cipher != LUKSCipher, e.KeyBits != 0 && e.KeyBits != LUKSKeyBits:
		return "Volumes are encrypted with LUKS 1, " + LUKSCipher + " and 256 bits, and the type asks for something else."
	}
	return ""
}

// capabilities are the extra specs that storage has or has not, and their values here.
var capabilities = []struct {
	key  string
	fits []string
}{{SpecBackend, backendNames()}, {specProtocol, []string{storageProtocol}}, {specVendor, []string{storageVendor}}}

// The encryption settings of volumes, as clients name them.
const (
	LUKSProvider = "luks"
	LUKSCipher   = "aes-xts-plain64"
	LUKSKeyBits  = 256
	FrontEnd     = "front-end"
	BackEnd      = "back-end"
	bothEnds     = "both"
)

var luksProviders = []string{LUKSProvider, "LuksEncryptor", "nova.volume.encryptors.luks.LuksEncryptor", "os_brick.encryptors.luks.LuksEncryptor"}

var builtInTypes = []VolumeType{
	builtIn("01", DefaultVolumeType, "A file on one node", false, false, false),
	builtIn("02", "local-encrypted", "A LUKS-encrypted file on one node", false, true, false),
	builtIn("03", "local-multiattach", "A file on one node, for several servers there", false, false, true),
	builtIn("04", "shared", "A file in the directory that nodes share", true, false, false),
	builtIn("05", "shared-encrypted", "A LUKS-encrypted file in the directory that nodes share", true, true, false),
	builtIn("06", "shared-multiattach", "A file in the directory that nodes share, for several servers", true, false, true),
}

// VolumeTypes yields the built-in types, and then those that administrators created, by ID.
func (v *View) VolumeTypes() []*VolumeType {
	var all []*VolumeType
	for i := range builtInTypes {
		all = append(all, &builtInTypes[i])
	}
	for t := range values(&tablesOf(v).volumeTypes) {
		all = append(all, t)
	}
	return all
}

// VolumeType finds a type by its name or its ID.
func (v *View) VolumeType(name string) (*VolumeType, bool) { return tablesOf(v).volumeType(name) }

// VolumeTypeName returns the current name of the type that a volume's or snapshot's Type field
// refers to.
func (v *View) VolumeTypeName(ref string) string {
	if t, ok := tablesOf(v).volumeType(ref); ok {
		return t.Name
	}
	return ref
}

func (t *tables) volumeType(name string) (*VolumeType, bool) {
	for i := range builtInTypes {
		if b := &builtInTypes[i]; b.Name == name || b.ID == name {
			return b, true
		}
	}
	if found, ok := t.volumeTypes.Get(name); ok {
		return found, true
	}
	if id, ok := t.typeByName.Get(name); ok {
		return t.volumeTypes.Get(id)
	}
	return nil, false
}

// reference is what records keep of a type: the name of one that is built in, and the ID of another, whose name may change.
func (t *VolumeType) reference() string {
	if t.BuiltIn() {
		return t.Name
	}
	return t.ID
}
