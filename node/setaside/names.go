package setaside

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Each pool has these directories, because a file gets into them as a hard link.
const (
	folder  = "set-aside"
	keptDir = "kept-copies"
)

// KeptDir returns the directory below a pool's in which the files of a server's kept copies are saved, as
// NUMBER/DISK. Without a server it returns the directory of all.
func KeptDir(root string, server cluster.InstanceID) string {
	return filepath.Join(root, keptDir, filepath.Clean("/"+string(server)))
}

// name identifies a file that is set aside.
type name struct {
	id      string      // of the server or the volume
	disk    virt.DiskID // empty for a volume
	version string      // the epoch or the location that it had, or see keptVersion
}

func (n name) String() string { return n.id + "_" + string(n.disk) + "_" + n.version }

func (n name) in(root string) string { return filepath.Join(root, folder, filepath.Base(n.String())) }

// parseName rejects the names of temporary files, which have a dot.
func parseName(text string) (name, bool) {
	parts := strings.Split(text, "_")
	if len(parts) != 3 || strings.Contains(text, ".") {
		return name{}, false
	}
	return name{parts[0], virt.DiskID(parts[1]), parts[2]}, true
}

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }

// keptVersion is the version of a file that was saved for a kept copy.
func keptVersion(server cluster.InstanceID, number uint64) string {
	return "copy" + decimal(number) + "of" + string(server)
}

// namesOf returns the names that a disk of a recorded copy may have, the best first. The disk is a volume's
// ID, or one of the server's own disks.
func namesOf(c *cluster.SetAsideCopy, which virt.DiskID) (all []name) {
	n := name{string(c.Server), which, decimal(c.Copy.Epoch)}
	if v, ok := c.Copy.Volume(cluster.VolumeID(which)); ok && c.Disk != "" {
		n.disk = virt.DiskID(c.Disk)
	} else if ok {
		n = name{id: string(v.ID), version: decimal(v.Place)}
	} else if c.Copy.Number == 0 {
		return nil
	}
	if c.Copy.Number != 0 {
		all = append(all, name{n.id, n.disk, keptVersion(c.Server, c.Copy.Number)})
	}
	if !c.Saved {
		all = append(all, n)
	}
	return all
}

// records finds the record of a file. A name without a disk stands for all own disks of a server.
type records map[name]*cluster.SetAsideCopy

func recordsOn(view *cluster.View, node cluster.NodeID) records {
	all := records{}
	for c := range view.SetAsideOn(node) {
		names := namesOf(c, "")
		for _, v := range c.Copy.Volumes {
			names = append(names, namesOf(c, virt.DiskID(v.ID))...)
		}
		for _, n := range names {
			all[n] = c
		}
	}
	return all
}

func (r records) of(n name) *cluster.SetAsideCopy {
	if c := r[n]; c != nil {
		return c
	}
	return r[name{id: n.id, version: n.version}]
}

// Find returns the file of one disk of a copy that is set aside on this node. The disk is a volume's ID, or
// one of the server's own disks. The error wraps fs.ErrNotExist if there is no such file.
func (s *Store) Find(c *cluster.SetAsideCopy, which virt.DiskID) (string, error) {
	v, _ := c.Copy.Volume(cluster.VolumeID(which))
	root, err := s.root(v.Backend())
	if err != nil {
		return "", err
	}
	for _, n := range namesOf(c, which) {
		if _, err := os.Lstat(n.in(root)); !errors.Is(err, fs.ErrNotExist) {
			return n.in(root), err
		}
	}
	return "", fs.ErrNotExist
}

// list returns the names of the files that are set aside in a pool's directory.
func list(root string) (all []name, err error) {
	entries, err := os.ReadDir(filepath.Join(root, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if n, ok := parseName(e.Name()); ok {
			all = append(all, n)
		}
	}
	return all, err
}
