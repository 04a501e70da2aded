package cluster

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// CustomSize is a server size that no stored flavor has. Its flavor ID spells it out, as in
// "custom-2c-4096m-40g-of-small", so that it needs no record. A number that is 0 is left out of the
// ID, and is taken from the flavor that the size is applied to.
type CustomSize struct {
	VCPUs, MemoryMiB, DiskGiB int64

	// Base is the stored flavor that provides the extra specs, the ephemeral disk and swap, or "".
	Base FlavorID
}

var customSizeID = lazyregexp.New(
	`^custom(?:-([1-9]\d{0,8})c)?(?:-([1-9]\d{0,8})m)?(?:-([1-9]\d{0,8})g)?(?:-of-(.+))?$`)

// ParseCustomSize reads a flavor ID, and reports whether it is that of a custom size.
func ParseCustomSize(id FlavorID) (CustomSize, bool) {
	m := customSizeID.FindStringSubmatch(string(id))
	if m == nil || m[1]+m[2]+m[3] == "" {
		return CustomSize{}, false
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64) // It fails only for a part that was left out.
		return n
	}
	return CustomSize{VCPUs: number(m[1]), MemoryMiB: number(m[2]), DiskGiB: number(m[3]), Base: FlavorID(m[4])}, true
}

func (c CustomSize) name() string {
	name := "custom"
	for i, n := range []int64{c.VCPUs, c.MemoryMiB, c.DiskGiB} {
		if n != 0 {
			name += fmt.Sprintf("-%d%c", n, "cmg"[i])
		}
	}
	return name
}

// ID returns the flavor ID that asks for this size.
func (c CustomSize) ID() FlavorID {
	if c.Base == "" {
		return FlavorID(c.name())
	}
	return FlavorID(c.name()+"-of-") + c.Base
}

// ApplyTo returns a copy of a flavor that has this size, and the ID and the name that go with it.
func (c CustomSize) ApplyTo(from *Flavor) *Flavor {
	f := from.Clone()
	f.VCPUs, f.MemoryMiB = cmp.Or(c.VCPUs, f.VCPUs), cmp.Or(c.MemoryMiB, f.MemoryMiB)
	f.DiskGiB = cmp.Or(c.DiskGiB, f.DiskGiB)
	full := CustomSize{VCPUs: f.VCPUs, MemoryMiB: f.MemoryMiB, DiskGiB: f.DiskGiB, Base: cmp.Or(c.Base, from.BaseID())}
	f.ID, f.Name, f.Description, f.GrownFrom = full.ID(), full.name(), "", GuestSize{}
	return f
}

// BaseID returns the ID of the stored flavor that f is or was derived from. It is "" for a custom
// size that was derived from none.
func (f *Flavor) BaseID() FlavorID {
	if c, ok := ParseCustomSize(f.ID); ok {
		return c.Base
	}
	return f.ID
}

// defaultCustomDiskGiB is the default of CustomSizeSettings.MaxDiskGiB.
const defaultCustomDiskGiB = 200

// CustomSizeSettings say which custom sizes project members may ask for.
type CustomSizeSettings struct {
	Allowed bool `json:"allowed,omitempty"`

	// MaxDiskGiB limits the root disk, which no quota counts. 0 means defaultCustomDiskGiB.
	MaxDiskGiB int64 `json:"max_disk_gib,omitempty"`
}

// DiskLimitGiB returns the largest root disk that a member may ask for.
func (s CustomSizeSettings) DiskLimitGiB() int64 { return cmp.Or(s.MaxDiskGiB, defaultCustomDiskGiB) }
