package audit

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// DiskCopy is one set of a server's local disks, as "kilonova server recover" lists it.
type DiskCopy struct {
	ID, Node, State, Note string
	NodeUp                bool `json:"node_up"`
	Pinned                bool
}

// The IDs of the copies that are in use.
const (
	Primary = "primary"
	Replica = "replica"
)

// Kept reports whether it is a kept copy.
func (c DiskCopy) Kept() bool { return c.ID != Primary && c.ID != Replica }

// LookAtKeptCopies notes the kept copies in a host's data directory.
func (a *Account) LookAtKeptCopies(host, dataDir string) {
	if a.Kept == nil {
		a.Kept = map[string][]string{}
	}
	a.Kept[host] = nil
	dir := filepath.Join(dataDir, "kept-copies")
	servers, _ := os.ReadDir(dir) // It is created with the first copy.
	for _, s := range servers {
		copies, _ := os.ReadDir(filepath.Join(dir, s.Name()))
		if len(copies) == 0 {
			a.Kept[host] = append(a.Kept[host], s.Name())
		}
		for _, c := range copies {
			a.Kept[host] = append(a.Kept[host], s.Name()+"/"+c.Name())
		}
	}
}

// keptViolations finds damage that nobody has resolved, and kept copies that are lost or leaked.
func (a *Account) keptViolations() (all []string) {
	listed := map[Spot]bool{}
	for i := range a.Servers {
		s := &a.Servers[i]
		for _, c := range s.Copies {
			listed[Spot{c.Node, s.ID + "/" + c.ID}] = true
			if why := a.checkCopy(s, c); why != "" {
				all = append(all, fmt.Sprintf("copy %s of server %s (%s) on %s %s", c.ID, s.Name, s.ID, c.Node, why))
			}
		}
	}
	for _, host := range slices.Sorted(maps.Keys(a.Kept)) {
		for _, dir := range a.Kept[host] {
			if !listed[Spot{host, dir}] {
				all = append(all, fmt.Sprintf("%s has leaked kept-copies/%s", host, dir))
			}
		}
	}
	return all
}

// checkCopy returns what is wrong with a copy, or "". A kept copy's files stay where the disks were
// until something would delete or overwrite them.
func (a *Account) checkCopy(s *Server, c DiskCopy) string {
	saved, looked := a.Kept[c.Node]
	held := a.Hosts[c.Node][s.ID]
	hasFiles := slices.Contains(saved, s.ID+"/"+c.ID) || held != nil && len(held.Storage.Files) > 0
	switch {
	case c.ID == Primary && c.State != "current":
		return "is " + c.State + ": " + c.Note
	case !c.Kept():
	case !c.Pinned && s.Copy != nil && s.Copy.State == cluster.ReplicaCurrent:
		return "is still kept beside a current replica"
	case looked && !hasFiles && c.State != "damaged" && !s.OfVolume():
		return "has no files"
	}
	return ""
}

// pinnedGiB bounds the space that pinned copies reserve. The API does not say which volumes they have.
func (a *Account) pinnedGiB() (least, most int) {
	volumes := 0
	for _, v := range a.Volumes {
		if v.Type != SharedType {
			volumes += v.Size
		}
	}
	for _, s := range a.Servers {
		root := s.Flavor.Disk
		if s.OfVolume() {
			root = 0
		}
		for _, c := range s.Copies {
			if c.Pinned {
				least, most = least+root, most+root+volumes
			}
		}
	}
	return least, most
}
