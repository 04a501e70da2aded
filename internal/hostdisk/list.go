package hostdisk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The uses of a disk. The first that applies is reported.
const (
	useSystem     = "system"
	usePool       = "pool"
	useHolder     = "holder" // another block device is built on it
	usePartitions = "partitions"
	useSignature  = "signature"
	UseEmpty      = "empty"
)

// queryTimeout limits a program that only reads.
const queryTimeout = 20 * time.Second

// Disk is a whole disk.
type Disk struct {
	Device       string   `json:"device"`
	Model        string   `json:"model"`
	Serial       string   `json:"serial"`
	SizeBytes    int64    `json:"size_bytes"`
	Type         string   `json:"type"` // hdd, ssd or nvme
	Use          string   `json:"use"`
	UseDetail    string   `json:"use_detail"`
	Pools        []string `json:"pools"`
	Health       string   `json:"health"`
	HealthDetail string   `json:"health_detail"`
}

// block is a device in the output of lsblk.
type block struct {
	Name, Type, Model, Serial, Vendor string
	FSType, PTType, UUID              string
	Size                              int64
	Rota, RO                          bool
	Mountpoints                       []string
	Children                          []block
}

// notHardware matches what lsblk calls a disk although it is in memory or belongs to other storage.
var notHardware = lazyregexp.New(`^/dev/(zram|ram|nbd|rbd|drbd|zd|fd)\d`)

// query runs a program that only reads. A dying disk can make it hang beyond any signal.
func (h *Host) query(ctx context.Context, program string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, queryTimeout, fmt.Errorf("%s did not answer within %s", program, queryTimeout))
	defer cancel()
	var out []byte
	if err := abandon.On(ctx, func() (err error) { out, err = h.run(ctx, program, args...); return err }); err != nil {
		return nil, err
	}
	return out, nil
}

// blocks returns the whole disks. lsblk reads udev's database, so no disk is woken.
func (h *Host) blocks(ctx context.Context) ([]block, error) {
	args := []string{"--json", "--bytes", "--paths", "--output", "NAME,TYPE,MODEL,SERIAL,VENDOR,FSTYPE,PTTYPE,UUID,SIZE,ROTA,RO,MOUNTPOINTS"}
	out, err := h.query(ctx, "lsblk", append(args, h.only...)...)
	if err != nil {
		return nil, err
	}
	var list struct{ Blockdevices []block }
	if err := json.Unmarshal(out, &list); err != nil {
		return nil, fmt.Errorf("read the output of lsblk: %w", err)
	}
	return slices.DeleteFunc(list.Blockdevices, func(b block) bool {
		return h.only == nil && (b.Type != "disk" || b.Size == 0 || notHardware.MatchString(b.Name))
	}), nil
}

// List returns the disks. pools has the directory of each of the host's pools by its name.
func (h *Host) List(ctx context.Context, pools map[string]string) ([]Disk, error) {
	blocks, err := h.blocks(ctx)
	if err != nil {
		return nil, err
	}
	mounts := block{Children: blocks}.mounts()
	disks := make([]Disk, len(blocks))
	var wg sync.WaitGroup
	for i, b := range blocks {
		d := &disks[i]
		*d = Disk{Device: b.Name, Model: strings.TrimSpace(b.Model), Serial: strings.TrimSpace(b.Serial), SizeBytes: b.Size, Type: b.medium(), Pools: []string{}}
		for name, dir := range pools {
			if slices.Contains(b.mounts(), mountOf(dir, mounts)) {
				d.Pools = append(d.Pools, name)
			}
		}
		slices.Sort(d.Pools)
		d.Use, d.UseDetail = h.use(b, d.Pools)
		wg.Go(func() { d.Health, d.HealthDetail = h.health(ctx, b) })
	}
	wg.Wait()
	return disks, nil
}

func (b block) medium() string {
	switch {
	case strings.HasPrefix(b.Name, "/dev/nvme"):
		return "nvme"
	case b.Rota:
		return "hdd"
	}
	return "ssd"
}

// mounts returns where the device and those that are built on it are mounted.
func (b block) mounts() []string {
	all := slices.Clone(b.Mountpoints)
	for _, child := range b.Children {
		all = append(all, child.mounts()...)
	}
	return slices.DeleteFunc(all, func(m string) bool { return m == "" })
}

// mountOf returns the innermost of the mount points that contain dir.
func mountOf(dir string, mounts []string) (found string) {
	for _, m := range mounts {
		if len(m) > len(found) && strings.HasPrefix(dir+"/", strings.TrimSuffix(m, "/")+"/") {
			found = m
		}
	}
	return found
}

func (h *Host) use(b block, pools []string) (use, detail string) {
	mounts, holders := b.mounts(), h.related(b.Name, "holders")
	isSystem := func(m string) bool {
		return slices.Contains([]string{"/", "/boot", "/boot/efi", "/usr", "/var", "[SWAP]"}, m)
	}
	switch {
	case slices.ContainsFunc(mounts, isSystem):
		return useSystem, ""
	case len(pools) > 0:
		return usePool, strings.Join(holders, ", ")
	case len(holders) > 0:
		return useHolder, strings.Join(holders, ", ")
	case b.PTType != "" || len(b.Children) > 0:
		return usePartitions, b.PTType
	case len(mounts) > 0:
		return useSignature, cmp.Or(b.FSType, "a file system") + " on " + mounts[0]
	case b.FSType != "":
		return useSignature, b.FSType
	}
	return UseEmpty, ""
}
