package metadata

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/virt/configdrive"
)

var openStackVersions = append(slices.Clone(configdrive.Versions), "latest")

// hasPassword reports whether a version exists and has the password. "latest" sorts after all dates.
func hasPassword(version string) bool {
	return slices.Contains(openStackVersions, version) && version >= "2013-04-04"
}

// openStackItem returns the file or the listing at a path below /openstack.
func openStackItem(meta configdrive.Meta, path []string) (body []byte, ok bool, err error) {
	if len(path) == 0 {
		return listing(openStackVersions), true, nil
	}
	files, err := configdrive.Files(meta)
	if err != nil {
		return nil, false, err
	}
	name := "openstack/" + strings.Join(path, "/")
	if len(path) > 1 || !slices.Contains(openStackVersions, path[0]) {
		body, ok = files[name]
		return body, ok, nil
	}
	var names []string
	if hasPassword(path[0]) {
		names = append(names, "password")
	}
	for file := range files {
		if base, ok := strings.CutPrefix(file, name+"/"); ok {
			names = append(names, base)
		}
	}
	slices.Sort(names)
	return listing(names), true, nil
}
