package cli

import (
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/catalog"
)

// loadCatalog returns the well-known images and the default flavors. Tests replace it.
var loadCatalog = catalog.Load

var catalogColumns = []column[catalog.Image]{
	{"ID", "id", func(i catalog.Image) any { return i.ID }},
	{"Name", "name", func(i catalog.Image) any { return i.Name }},
	{"Login user", "login_user", func(i catalog.Image) any { return i.LoginUser }},
	{"Minimum disk GiB", "minimum_disk_gib", func(i catalog.Image) any { return i.MinDiskGiB }},
	{"URL", "url", func(i catalog.Image) any { return i.URL }},
}

func newImageCatalogCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "catalog",
		Short:   "List well-known cloud images for \"kilonova image create --catalog\"",
		Example: "  kilonova image catalog\n  kilonova image create --catalog debian-12 --public",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := newPrinter(cmd)
			if err != nil {
				return err
			}
			return printList(out, catalogColumns, loadCatalog().Images)
		},
	}
}

func catalogIDs() []string {
	return namesOf(loadCatalog().Images, func(i catalog.Image) string { return i.ID })
}

// checkWithCatalog is check for a source that may be an entry of the catalog. If entry has an ID, it
// fills in the rest.
func (s *imageSource) checkWithCatalog(entry *catalog.Image) error {
	if entry.ID == "" {
		return s.check()
	}
	i := slices.Index(catalogIDs(), strings.ToLower(entry.ID))
	switch {
	case s.file != "" || s.url != "" || s.format != "":
		return usagef("--catalog cannot be used with --file, --url or --disk-format")
	case i < 0:
		return usagef("the catalog has no image %q: choose one of %s", entry.ID, strings.Join(catalogIDs(), ", "))
	}
	*entry = loadCatalog().Images[i]
	s.url, s.format = entry.URL, entry.DiskFormat
	return s.check()
}

// addCatalogDefaults fills in what the user has not set.
func addCatalogDefaults(opts *images.CreateOpts, entry catalog.Image) {
	if opts.MinDisk == 0 {
		opts.MinDisk = entry.MinDiskGiB
	}
	if opts.Properties == nil {
		opts.Properties = map[string]string{}
	}
	for key, value := range map[string]string{"os_distro": entry.OSDistro, "os_admin_user": entry.LoginUser, "architecture": entry.Architecture} {
		if _, set := opts.Properties[key]; !set {
			opts.Properties[key] = value
		}
	}
}

func newDefaultFlavorsCommand(f *cloudFlags) *cobra.Command {
	cmd := f.command("create-defaults", "Create a standard set of flavors (administrators only)", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		s, err := c.Compute().Client()
		if err != nil {
			return err
		}
		existing, err := flavorResource.list(cmd.Context(), c, nil)
		if err != nil {
			return err
		}
		var result []flavors.Flavor
		for _, want := range loadCatalog().Flavors {
			if i := slices.IndexFunc(existing, func(x flavors.Flavor) bool { return strings.EqualFold(x.Name, want.Name) }); i >= 0 {
				c.Note("flavor %s exists and is not changed", want.Name)
				result = append(result, existing[i])
				continue
			}
			opts := flavors.CreateOpts{Name: want.Name, VCPUs: want.VCPUs, RAM: want.MemoryMiB, Disk: &want.DiskGiB}
			made, err := flavors.Create(cmd.Context(), s, opts).Extract()
			if err != nil {
				return doing("create flavor "+want.Name, err)
			}
			result = append(result, *made)
		}
		return printList(c.out, flavorColumns, result)
	})
	names := namesOf(loadCatalog().Flavors, func(x catalog.Flavor) string { return x.Name })
	cmd.Long = "Creates the public flavors " + strings.Join(names, ", ") + ".\nAn existing flavor with one of these names is not changed."
	return cmd
}
