package disks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// fill returns the action's line with values, or "" if a placeholder has none.
func (c *choice) fill(a *action) string {
	complete := true
	line := placeholder.ReplaceAllStringFunc(a.line, func(p string) string {
		value := ""
		if complete {
			value = pick(c.random, c.values(strings.Trim(p, "{}")))
		}
		complete = value != ""
		return value
	})
	if !complete {
		return ""
	}
	return line
}

// values returns what a placeholder may stand for.
func (c *choice) values(name string) []string {
	switch name {
	case "new":
		return []string{c.newName()}
	case "options":
		return []string{fmt.Sprintf("--pool %s --property kilonova:replicas=%s --property kilonova:ha=%t --wait",
			pick(c.random, append([]string{"local"}, c.pools...)), pick(c.random, c.copies), c.random.IntN(3) > 0)}
	case "host":
		return []string{c.host.name}
	case "other":
		return []string{pick(c.random, c.w.hosts).name}
	case "zone":
		return []string{zoneOfHost[c.host.name]}
	case "pool":
		return c.pools
	case "type":
		return slices.Concat(c.pools, c.values("special"))
	case "special":
		var all []string
		for _, trait := range c.traits {
			all = append(all, pick(c.random, c.pools)+"-"+trait)
		}
		return all
	case "copies":
		return []string{"1", "2", "2", "3"}
	case "volume_copies":
		return []string{"1", "2", "2"}
	case "boolean":
		return []string{"true", "true", "false"}
	case "hours":
		return []string{"25h", "25h", "200h"}
	case "bus":
		return []string{"scsi", "virtio"}
	case "larger":
		return []string{fmt.Sprint(c.volume.SizeGiB + 1)}
	case "volume", "attached", "detached":
		return c.volumes(name)
	case "volume_copy":
		return c.copiesAt("/volumes/"+string(c.volume.ID), false)
	}
	if c.server == nil {
		return nil
	}
	switch name {
	case "server":
		return []string{c.server.Spec.Name}
	case "role":
		return copyRoles[:len(nodesOf(c.server))]
	case "disk":
		return []string{pick(c.random, c.w.model.disksOf(c.view, c.server)).name}
	case "copy", "kept":
		return c.copiesAt("/instances/"+string(c.server.ID), name == "kept")
	}
	if name == "any_backup" {
		return c.keptBackups()
	}
	return c.savedCopies(name)
}

// volumes chooses a volume that has a name, and is detached or a data volume of the server. A multi-attach volume
// counts as detached for a server that lacks it.
func (c *choice) volumes(kind string) []string {
	var all []*cluster.Volume
	for v := range c.view.Volumes() {
		attached := slices.ContainsFunc(v.Attachments, func(a cluster.Attachment) bool { return c.server != nil && a.Instance == c.server.ID && !a.Boot })
		free := len(v.Attachments) == 0 || v.Traits.Multiattach && !attached
		if v.Name != "" && !strings.Contains(v.Name, " ") && (attached && kind != "detached" || free && kind != "attached") {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b *cluster.Volume) int { return strings.Compare(a.Name, b.Name) })
	if i := slices.IndexFunc(all, func(v *cluster.Volume) bool { return c.prepared && c.volume != nil && v.ID == c.volume.ID }); i >= 0 {
		all = all[i : i+1]
	}
	if c.volume = pick(c.random, all); c.volume == nil {
		return nil
	}
	return []string{c.volume.Name}
}

func (c *choice) copiesAt(path string, onlyNumbered bool) (ids []string) {
	for _, one := range c.w.listCopies(path) {
		if one.ID != "primary" && one.ID != "replica" || !onlyNumbered && (one.ID == "replica" || c.random.IntN(4) == 0) {
			ids = append(ids, one.ID)
		}
	}
	return ids
}

func (c *choice) savedCopies(kind string) (names []string) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	for name, s := range c.w.saved {
		if s.kind == kind && !c.w.wasDeleted(name) && (kind != "snapshot" || s.server == c.server.Spec.Name) {
			names = append(names, name)
		}
	}
	if c.prepared && slices.Contains(names, c.made) {
		return []string{c.made}
	}
	slices.Sort(names)
	return names
}

// keptBackups returns the backups that users have taken and not deleted.
func (c *choice) keptBackups() (names []string) {
	for _, seen := range c.w.seenBackups() {
		if !seen.deleted && seen.schedule == "" && seen.name != "" {
			names = append(names, seen.name)
		}
	}
	slices.Sort(names)
	return names
}
