package san

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	groupPrefix = "kilonova-"
	extentBytes = 4 << 20

	// bytesTag has a volume's size. What lies beyond it in the last extents is not zeroed yet.
	bytesTag = "bytes="
)

// ErrNoSpace means that a volume group has too few free extents.
var ErrNoSpace = errors.New("the LUN has too little free space")

// Group is a volume group on one LUN. It belongs to a system ID of its own, so the LVM of every host
// takes it for another host's and leaves it alone.
type Group struct {
	Device  string
	ID      string // a UUID, which the physical volume has
	Cluster string // the cluster's ID
	Guard   Guard  // for changes
}

// Volume is a logical volume.
type Volume struct {
	Name    string
	Bytes   int64    // that may be mapped
	Extents []Extent // all that it has
	Role

	tags []string
}

// Contents is what a group's metadata says.
type Contents struct {
	Volumes          Layers
	Bytes, FreeBytes int64
}

// Label returns what the function Label finds on the group's LUN.
func (g Group) Label() string { return strings.ReplaceAll(g.ID, "-", "") }

// Name returns the volume group's name.
func (g Group) Name() string { return groupPrefix + g.Label()[:12] }

// lvm runs a command that ignores the host's filters, and cannot activate anything. Unless it changes
// the group, it cannot write or repair metadata either.
func (g Group) lvm(ctx context.Context, changes bool, command string, args ...string) (string, error) {
	readOnly, guard := 1, Guard{}
	if changes { // It is not interrupted, so that its end is known.
		ctx, readOnly, guard = context.WithoutCancel(ctx), 0, g.Guard
	} else {
		args = append(args, "--readonly")
	}
	config := fmt.Sprintf(`devices{filter=["a|.*|"] global_filter=["a|.*|"] hints="none" issue_discards=0 obtain_device_list_from_udev=0} `+
		`global{activation=0 use_lvmlockd=0 metadata_read_only=%d system_id_source="lvmlocal"} local{system_id=%q} backup{archive=0 backup=%d} `+
		`report{aligned=0 prefixes=0 columns_as_rows=0 compact_output=0 compact_output_cols="" list_item_separator=","} log{prefix="" command_names=0 report_command_log=0}`,
		readOnly, groupPrefix+g.Cluster, 1-readOnly)
	out, err := run(ctx, guard, "lvm", slices.Concat([]string{command, "--devices", g.Device, "--config", config}, args)...)
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "insufficient free") {
		err = ErrNoSpace
	}
	return out, err
}

func (g Group) change(ctx context.Context, command string, args ...string) error {
	_, err := g.lvm(ctx, true, command, args...)
	return err
}

// report returns the rows of a report, each with the fields in their given order. No name or tag has the separator.
func (g Group) report(ctx context.Context, fields string, args ...string) (rows [][]string, err error) {
	out, err := g.lvm(ctx, false, "pvs", append(args, "--reportformat", "basic", "--noheadings", "--separator", "|",
		"--units", "b", "--nosuffix", "--options", fields, g.Device)...)
	if err != nil {
		return nil, err
	}
	columns := strings.Count(fields, ",") + 1
	for line := range strings.Lines(out) {
		row := strings.Split(strings.TrimSpace(line), "|")
		if len(row) != columns {
			return nil, fmt.Errorf("lvm has printed the unexpected line %q", line)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Format creates the group on a LUN without a signature, or finishes that.
func (g Group) Format(ctx context.Context, pool, wwid string) error {
	label, err := Label(g.Device)
	if err == nil && label != g.Label() {
		if err = g.CheckBlank(ctx, wwid); err == nil { // The metadata has room for tens of thousands of volumes.
			err = g.change(ctx, "pvcreate", "--uuid", g.Label(), "--norestorefile", "--metadatasize", "64m", "--dataalignment", "4m", g.Device)
		}
	}
	if err != nil {
		return err
	}
	rows, err := g.report(ctx, "vg_name")
	if err != nil || len(rows) == 1 && rows[0][0] == g.Name() {
		return err
	}
	return g.change(ctx, "vgcreate", "--physicalextentsize", "4m", "--setautoactivation", "n",
		"--addtag", "pool="+pool, "--addtag", "wwid="+wwid, g.Name(), g.Device)
}

// CheckBlank says what the LUN holds, if it has a signature. It needs no ID.
func (g Group) CheckBlank(ctx context.Context, wwid string) error {
	found, err := signatures(ctx, g.Device)
	if err != nil || len(found) == 0 {
		return err
	}
	what := "it has the signature " + strings.Join(slices.Compact(found), " and ")
	if rows, _ := g.report(ctx, "vg_name,vg_systemid,vg_tags", "--foreign"); len(rows) == 1 {
		group, tags := rows[0][0], rows[0][2]
		owner, ours := strings.CutPrefix(rows[0][1], groupPrefix)
		switch pool := tagged(tags, "pool="); {
		case !ours && group != "":
			what = "it has the LVM volume group " + group
		case !ours:
		case tagged(tags, "wwid=") != wwid:
			what = "it is a clone of the LUN " + tagged(tags, "wwid=") + ", with the pool " + pool
		case owner != g.Cluster:
			what = "it has the pool " + pool + " of another Kilonova cluster"
		default:
			what = "it had the pool " + pool + " of this cluster"
		}
	}
	return fmt.Errorf("%s; if nothing needs that data, erase it with wipefs --all", what)
}

func tagged(tags, prefix string) string {
	for tag := range strings.SplitSeq(tags, ",") {
		if value, ok := strings.CutPrefix(tag, prefix); ok {
			return value
		}
	}
	return ""
}

// List reads the metadata. It may fail while another host changes that, but never shows half a change.
func (g Group) List(ctx context.Context) (Contents, error) {
	const (
		uuid = iota
		devices
		firstExtentAt
		groupBytes
		freeBytes
		bytesPerExtent
		startOnDevice // in extents
		length        // in extents
		name
		tags
		kind
		startInVolume // in bytes
	)
	rows, err := g.report(ctx, "pv_uuid,pv_count,pe_start,vg_size,vg_free,vg_extent_size,pvseg_start,pvseg_size,lv_name,lv_tags,segtype,seg_start",
		"--segments", "--sort", "lv_name,seg_start")
	if err == nil && len(rows) == 0 {
		err = errors.New("the LUN has no volume group")
	}
	c := Contents{Volumes: make(Layers, len(rows))}
	for i, row := range rows {
		n := func(field int) int64 { value, _ := strconv.ParseInt(row[field], 10, 64); return value }
		if row[uuid] != rows[0][uuid] || i == 0 && strings.ReplaceAll(row[uuid], "-", "") != g.Label() || n(devices) != 1 || n(bytesPerExtent) != extentBytes {
			return c, errors.New("the LUN does not have the pool's volume group, or other devices were added to that")
		}
		if c.Bytes, c.FreeBytes = n(groupBytes), n(freeBytes); row[name] == "" || row[kind] != "linear" {
			continue
		}
		v := c.Volumes[row[name]]
		if v == nil {
			v = &Volume{Name: row[name], Role: roleOf(row[name], row[tags]), tags: strings.Split(row[tags], ",")}
			v.Bytes, _ = strconv.ParseInt(tagged(row[tags], bytesTag), 10, 64)
		}
		if n(startInVolume) != v.Allocated() {
			return c, fmt.Errorf("the logical volume %s is not linear", v.Name)
		}
		v.Extents = append(v.Extents, Extent{n(firstExtentAt) + n(startOnDevice)*extentBytes, n(length) * extentBytes})
		c.Volumes[v.Name] = v
	}
	c.Volumes.skipMerged()
	return c, err
}

// Allocated returns the bytes of all extents.
func (v *Volume) Allocated() (bytes int64) {
	for _, e := range v.Extents {
		bytes += e.Length
	}
	return bytes
}

// RoundUp returns the size of a volume that holds so many bytes, for every size of sector.
func RoundUp(bytes int64) int64 { return (bytes + block - 1) / block * block }

func extents(bytes int64) string { return strconv.FormatInt((bytes+extentBytes-1)/extentBytes, 10) }

func sizeTag(bytes int64) string { return bytesTag + strconv.FormatInt(bytes, 10) }

// Create adds a raw volume, which has its own name. It holds what earlier volumes have left there.
func (g Group) Create(ctx context.Context, name string, bytes int64) error {
	return g.create(ctx, name, bytes)
}

func (g Group) create(ctx context.Context, name string, bytes int64, args ...string) error {
	return g.change(ctx, "lvcreate", append(args, "--activate", "n", "--zero", "n", "--wipesignatures", "n", "--extents", extents(bytes),
		"--addtag", sizeTag(bytes), "--name", name, g.Name())...)
}

// Extend gives a volume the extents for a size. They count only after SetSize.
func (g Group) Extend(ctx context.Context, v *Volume, bytes int64) error {
	if v.Allocated() >= bytes {
		return nil
	}
	return g.change(ctx, "lvextend", "--extents", extents(bytes), g.Name()+"/"+v.Name)
}

// SetSize records another size of a volume, and of a qcow2 layer also the size that its guest sees.
func (g Group) SetSize(ctx context.Context, v *Volume, bytes, virtual int64) error {
	old, fresh := []string{sizeTag(v.Bytes)}, []string{sizeTag(bytes)}
	if v.Parent != "" {
		old, fresh = append(old, virtualSizeTag(v.Virtual)), append(fresh, virtualSizeTag(virtual))
	}
	return g.retag(ctx, v, old, fresh)
}

// Rename fails if the new name is taken.
func (g Group) Rename(ctx context.Context, from, to string) error {
	return g.change(ctx, "lvrename", g.Name(), from, to)
}

// Remove frees a volume's extents.
func (g Group) Remove(ctx context.Context, name string) error {
	return g.change(ctx, "lvremove", "--yes", g.Name()+"/"+name)
}

// Grow has the group use all of a LUN that was extended.
func (g Group) Grow(ctx context.Context) error { return g.change(ctx, "pvresize", g.Device) }
