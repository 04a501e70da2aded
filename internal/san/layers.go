package san

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The tags that say what a logical volume is. One without layerTag is raw, and has only its own name.
const (
	layerTag   = "layer"
	nameTag    = "name="
	parentTag  = "parent="
	virtualTag = "virtual="
	mergedTag  = "merged"
)

// Role is a logical volume's place among the layers of its group.
type Role struct {
	// Names are the volumes and snapshots that it is a layer of. The last layer with a name has that content.
	Names []string

	Parent  string // the logical volume under a qcow2 layer; "": it is raw
	Virtual int64  // the size that the guest of a qcow2 layer sees, or is about to see

	// Merged marks a layer whose parent has taken its place. A listing shows it without names, and the layers
	// on it as lying on that parent, so that one change of the metadata commits a merge.
	Merged bool
}

func roleOf(name, tags string) Role {
	r := Role{Parent: tagged(tags, parentTag)}
	r.Virtual, _ = strconv.ParseInt(tagged(tags, virtualTag), 10, 64)
	all := strings.Split(tags, ",")
	if r.Merged = slices.Contains(all, mergedTag); r.Merged {
		return r
	}
	if !slices.Contains(all, layerTag) {
		r.Names = []string{name}
	}
	for _, tag := range all {
		if name, ok := strings.CutPrefix(tag, nameTag); ok {
			r.Names = append(r.Names, name)
		}
	}
	return r
}

func virtualSizeTag(bytes int64) string { return virtualTag + strconv.FormatInt(bytes, 10) }

func (r Role) tags() []string {
	tags := []string{layerTag}
	for _, name := range r.Names {
		tags = append(tags, nameTag+name)
	}
	if r.Parent != "" {
		tags = append(tags, parentTag+r.Parent, virtualSizeTag(r.Virtual))
	}
	if r.Merged {
		tags = append(tags, mergedTag)
	}
	return tags
}

// TaggedParent returns the parent in the metadata, which differs from Parent while that names a merged layer.
func (v *Volume) TaggedParent() string { return tagged(strings.Join(v.tags, ","), parentTag) }

// skipMerged is the last step of a listing.
func (all Layers) skipMerged() {
	for _, v := range all {
		for steps := 0; all[v.Parent] != nil && all[v.Parent].Merged && steps < len(all); steps++ {
			v.Parent = all[v.Parent].Parent
		}
	}
}

// Has reports whether the logical volume is a layer of a volume or a snapshot.
func (r Role) Has(name string) bool { return slices.Contains(r.Names, name) }

// Size returns the bytes that a guest sees.
func (v *Volume) Size() int64 {
	if v.Parent != "" {
		return v.Virtual
	}
	return v.Bytes
}

// CreateLayer is Create for a logical volume that belongs to nothing until SetRole.
func (g Group) CreateLayer(ctx context.Context, name string, bytes int64) error {
	return g.create(ctx, name, bytes, "--addtag", layerTag)
}

// SetRole changes a role in one step. It touches only the tags that differ from those in v.
func (g Group) SetRole(ctx context.Context, v *Volume, r Role) error {
	ours := []string{layerTag, nameTag, parentTag, virtualTag, mergedTag}
	old := slices.DeleteFunc(slices.Clone(v.tags), func(tag string) bool {
		return !slices.Contains(ours, strings.SplitAfter(tag, "=")[0])
	})
	return g.retag(ctx, v, old, r.tags())
}

func (g Group) retag(ctx context.Context, v *Volume, old, fresh []string) error {
	var args []string
	for flag, pair := range map[string][2][]string{"--deltag": {old, fresh}, "--addtag": {fresh, old}} {
		for _, tag := range pair[0] {
			if !slices.Contains(pair[1], tag) {
				args = append(args, flag, tag)
			}
		}
	}
	if len(args) == 0 {
		return nil
	}
	return g.change(ctx, "lvchange", append(args, g.Name()+"/"+v.Name)...)
}

// Layers are the logical volumes of a group, by their own names.
type Layers map[string]*Volume

// Chain returns a layer and all that lie under it, or nil if one is missing.
func (all Layers) Chain(top *Volume) []*Volume {
	chain := []*Volume{top}
	for v := top; v.Parent != ""; chain = append(chain, v) {
		if v = all[v.Parent]; v == nil || len(chain) > len(all) {
			return nil
		}
	}
	return chain
}

// With returns the layers that have a name, the lowest first.
func (all Layers) With(name string) (layers []*Volume) {
	for _, v := range all {
		if v.Has(name) {
			layers = append(layers, v)
		}
	}
	slices.SortFunc(layers, func(a, b *Volume) int { return len(all.Chain(a)) - len(all.Chain(b)) })
	return layers
}

// Top returns the layer that has the content of a volume or a snapshot, or nil.
func (all Layers) Top(name string) *Volume {
	if layers := all.With(name); len(layers) > 0 {
		return layers[len(layers)-1]
	}
	return nil
}

// Names returns all volumes and snapshots.
func (all Layers) Names() []string {
	names := map[string]bool{}
	for _, v := range all {
		for _, name := range v.Names {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// Children returns the layers that lie directly on each logical volume.
func (all Layers) Children() map[string][]*Volume {
	children := map[string][]*Volume{}
	for _, v := range all {
		if v.Parent != "" && !v.Merged {
			children[v.Parent] = append(children[v.Parent], v)
		}
	}
	return children
}
