package hostdisk

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Array is a software RAID array, whoever made it.
type Array struct {
	Device     string
	ID         string // stays the same across reboots
	Pool       string // set if Format made the array
	Inactive   bool   // it waits for more of its disks; only Device is known
	Degraded   bool
	Rebuilding bool
	Working    []string // the members that have all data
}

// mirrorUUID returns the UUID of the mirror below a file system.
func mirrorUUID(fs uuid.UUID) string { return uuid.NewSHA1(fs, []byte("mirror")).String() }

// poolOfMirror returns the pool for which Format has made a mirror, or "".
func (h *Host) poolOfMirror(id string) string {
	entries, _ := os.ReadDir(h.root + mountRoot)
	for _, e := range entries {
		if fs, err := readUnit(h.unitPath(e.Name())); err == nil && mirrorUUID(fs) == id {
			return e.Name()
		}
	}
	return ""
}

// Arrays returns the host's arrays. It does not access their disks.
func (h *Host) Arrays() (all []Array) {
	if !h.Managed {
		return nil
	}
	dirs, _ := filepath.Glob(h.root + "/sys/class/block/md*/md")
	for _, dir := range dirs {
		a := Array{Device: "/dev/" + filepath.Base(filepath.Dir(dir))}
		read := func(name string) string { return h.attribute(a.Device, "md/"+name) }
		a.ID, a.Inactive = cmp.Or(read("uuid"), a.Device), read("array_state") == "inactive"
		a.Degraded, a.Rebuilding = cmp.Or(read("degraded"), "0") != "0", read("sync_action") == "recover"
		a.Pool = h.poolOfMirror(a.ID)
		for _, member := range h.related(a.Device, "slaves") {
			if strings.Contains(read("dev-"+filepath.Base(member)+"/state"), "in_sync") {
				a.Working = append(a.Working, member)
			}
		}
		all = append(all, a)
	}
	return all
}

// StartDegraded starts an inactive array with the disk that it has, if it is a pool's mirror.
// mdadm's own timer for that depends on a udev event, which the initramfs may have consumed.
func (h *Host) StartDegraded(ctx context.Context, array string) error {
	blocks, err := h.blocks(ctx)
	members := h.related(array, "slaves")
	if slices.ContainsFunc(blocks, func(b block) bool { return slices.Contains(members, b.Name) && h.poolOfMirror(b.UUID) != "" }) {
		_, err = h.query(ctx, "mdadm", "--run", array)
	}
	return err
}

// buildMirror returns the device of a running mirror of the plan's disks.
func (h *Host) buildMirror(ctx context.Context, p *plan) (array string, err error) {
	mdadm := func(args ...string) error {
		_, err := h.run(ctx, "mdadm", args...)
		return err
	}
	name, members, missing := "/dev/md/kilonova-"+p.id.String()[:8], p.begun, p.empty
	if len(members) == 0 {
		members, missing = p.empty, nil
		// With the home host "any", the mirror needs no line in mdadm.conf and survives a new host name.
		err = mdadm(append([]string{"--create", name, "--run", "--level=1", "--raid-devices=2", "--metadata=1.2",
			"--bitmap=internal", "--homehost=any", "--uuid=" + mirrorUUID(p.id)}, members...)...)
	} else if len(h.holders(members)) == 0 {
		err = mdadm(append([]string{"--assemble", name, "--run"}, members...)...)
	}
	holders := h.holders(members)
	if err != nil || len(holders) != 1 {
		return "", cmp.Or(err, fmt.Errorf("the disks belong to %d arrays instead of one: see /proc/mdstat", len(holders)))
	}
	if array = holders[0]; h.attribute(array, "md/array_state") == "inactive" {
		err = mdadm("--run", array)
	}
	if err == nil && len(missing) > 0 {
		err = mdadm(array, "--add", missing[0])
	}
	return array, err
}

func (h *Host) holders(devices []string) (all []string) {
	for _, device := range devices {
		all = append(all, h.related(device, "holders")...)
	}
	return slices.Compact(all)
}
