package metadata

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// ec2Versions are the versions that Nova lists. All of them have the items of the latest here.
var ec2Versions = []string{
	"1.0", "2007-01-19", "2007-03-01", "2007-08-29", "2007-10-10", "2007-12-15", "2008-02-01", "2008-09-01", "2009-04-04", "latest",
}

// listedAs is the key under which a directory has the name that its parent lists, as in "0=my-key".
const listedAs = "_name"

// ec2Tree returns what is below a version. A directory is a map, and any other value is a file.
func ec2Tree(meta configdrive.Meta, in *cluster.Instance, view *cluster.View) map[string]any {
	image, _, _ := strings.Cut(string(in.Spec.Image), "-")
	items := map[string]any{
		"ami-id":               "ami-" + image + strings.Repeat("0", max(8-len(image), 0)),
		"ami-manifest-path":    "FIXME", // Nova's value
		"block-device-mapping": map[string]string{"ami": "vda", "root": "/dev/vda"},
		"instance-action":      "none",
		"local-ipv4":           "",
		"public-ipv4":          floatingAddress(in, view),
		"reservation-id":       in.Spec.Reservation,
		"security-groups":      strings.Join(groupNames(in, view), "\n"),
	}
	maps.Copy(items, configdrive.EC2(meta))
	tree := map[string]any{"meta-data": items}
	if meta.UserData != nil {
		tree["user-data"] = string(meta.UserData)
	}
	return tree
}

// floatingAddress returns the instance's first floating IP. One that only forwards ports is not its own.
func floatingAddress(in *cluster.Instance, view *cluster.View) string {
	for _, port := range in.Ports {
		for f := range view.FloatingIPsTo(port) {
			if f.Target == port {
				return f.Address
			}
		}
	}
	return ""
}

func groupNames(in *cluster.Instance, view *cluster.View) (names []string) {
	for _, id := range in.Ports {
		port, ok := view.Port(id)
		if !ok {
			continue
		}
		for _, group := range port.SecurityGroups() {
			g, ok := view.SecurityGroup(group)
			if !ok { // An unchanged default group is not stored.
				g, ok = view.SecurityGroupOf(port.Project, group)
			}
			if ok && !slices.Contains(names, g.Name) {
				names = append(names, g.Name)
			}
		}
	}
	return names
}

// ec2Item returns the file or the listing at a path that begins with a version.
func ec2Item(tree map[string]any, path []string) (body []byte, ok bool) {
	if len(path) == 0 {
		return listing(ec2Versions), true
	} else if !slices.Contains(ec2Versions, path[0]) {
		return nil, false
	}
	var item any = tree
	for _, name := range path[1:] {
		if item, ok = directory(item)[name]; !ok || name == listedAs {
			return nil, false
		}
	}
	dir := directory(item)
	if dir == nil {
		return fmt.Append(nil, item), true
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(dir)) {
		switch child := directory(dir[name]); {
		case name == listedAs:
		case child == nil:
			names = append(names, name)
		case child[listedAs] != nil:
			names = append(names, fmt.Sprint(child[listedAs]))
		default:
			names = append(names, name+"/")
		}
	}
	return listing(names), true
}

// directory returns the entries of an item, or nil if it is a file.
func directory(item any) map[string]any {
	files, ok := item.(map[string]string)
	if !ok {
		dir, _ := item.(map[string]any)
		return dir
	}
	dir := make(map[string]any, len(files))
	for name, content := range files {
		dir[name] = content
	}
	return dir
}
