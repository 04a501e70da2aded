// Package catalog lists well-known cloud images and the default flavors, which give a new cluster
// something to boot. The web UI reads the same catalog.json when it is built.
package catalog

import (
	_ "embed"
	"encoding/json"
)

// Image is a cloud image that its distribution publishes.
type Image struct {
	ID           string `json:"id"` // also the default name of the image in a cluster
	Name         string `json:"name"`
	URL          string `json:"url"`
	Architecture string `json:"architecture"` // as Nova names it
	DiskFormat   string `json:"disk_format"`
	MinDiskGiB   int    `json:"min_disk"`
	LoginUser    string `json:"login_user"`
	OSDistro     string `json:"os_distro"`
}

// Flavor is a default server size.
type Flavor struct {
	Name      string `json:"name"`
	VCPUs     int    `json:"vcpus"`
	MemoryMiB int    `json:"ram"`
	DiskGiB   int    `json:"disk"`
}

// Catalog is the content of catalog.json.
type Catalog struct {
	Images  []Image  `json:"images"`
	Flavors []Flavor `json:"flavors"`
}

//go:embed catalog.json
var text []byte

// Load returns a new copy of the catalog.
func Load() Catalog {
	var c Catalog
	if err := json.Unmarshal(text, &c); err != nil {
		panic("the embedded catalog.json is invalid: " + err.Error())
	}
	return c
}
