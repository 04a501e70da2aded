package cli

import (
	"maps"
	"net/url"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"
)

var imageResource = resource[images.Image]{
	kind: "image", service: (*cloud).Image, key: "image", bare: true, columns: imageColumns, details: imageDetails,
	named:      func(i images.Image) named { return named{i.ID, i.Name} },
	project:    func(i images.Image) string { return i.Owner },
	shared:     func(i images.Image) bool { return i.Visibility == images.ImageVisibilityPublic },
	nameFilter: func(name string) string { return `in:"` + name + `"` }, // With "in:", a name may have a colon.
}

func newImageCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "image",
		Short: "Manage images",
	}
	f.add(cmd)
	r := imageResource
	cmd.AddCommand(newImageCreateCommand(f), newImageSetCommand(f), newImageSaveCommand(f), newImageCatalogCommand(), newImageListCommand(f), r.showCommand(f),
		newImageDeleteCommand(f))
	return cmd
}

var imageColumns = []column[images.Image]{
	{"ID", "id", func(i images.Image) any { return i.ID }},
	{"Name", "name", func(i images.Image) any { return i.Name }},
	{"Status", "status", func(i images.Image) any { return i.Status }},
	{"Format", "format", func(i images.Image) any { return i.DiskFormat }},
	{"Size", "size", func(i images.Image) any { return bytesSize(i.SizeBytes) }},
	{"Visibility", "visibility", func(i images.Image) any { return i.Visibility }},
}

var imageCreated = column[images.Image]{"Created", "created", func(i images.Image) any { return i.CreatedAt }}

var imageDetails = []column[images.Image]{
	{"Container format", "container_format", func(i images.Image) any { return i.ContainerFormat }},
	{"Virtual size", "virtual_size", func(i images.Image) any { return bytesSize(i.VirtualSize) }},
	{"Minimum disk GiB", "minimum_disk_gib", func(i images.Image) any { return i.MinDiskGigabytes }},
	{"Minimum RAM MiB", "minimum_ram_mib", func(i images.Image) any { return i.MinRAMMegabytes }},
	{"Protected", "protected", func(i images.Image) any { return i.Protected }},
	{"Owner", "owner", func(i images.Image) any { return i.Owner }},
	{"Checksum", "checksum", func(i images.Image) any { return i.Checksum }},
	{"Tags", "tags", func(i images.Image) any { return i.Tags }},
	{"Properties", "properties", func(i images.Image) any { return imageProperties(i) }},
	imageCreated,
	{"Updated", "updated", func(i images.Image) any { return i.UpdatedAt }},
}

func newImageListCommand(f *cloudFlags) *cobra.Command {
	var p projectFlags
	var tags []string
	var hidden bool
	cmd := f.command("list", "List images", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		r := imageResource
		if hidden {
			r = hiddenImages
		}
		all, err := r.listOf(cmd.Context(), c, p, url.Values{"tag": tags})
		if err != nil {
			return err
		}
		if c.out.forPeople() { // Scripts keep the columns that they know.
			r.columns = append(slices.Clip(r.columns), imageCreated)
		}
		return r.printList(c, all)
	})
	p.add(f, cmd, "images", false)
	cmd.Flags().BoolVar(&hidden, "hidden", false, "list the hidden images, such as replaced ones, in place of the others")
	cmd.Flags().StringArrayVar(&tags, "tag", nil, "list only images with this tag; several tags must all match")
	return cmd
}

// links are fields of an image that lead to others, or that are shown by another name.
var links = []string{"self", "stores", "direct_url", "locations", "size"}

// imageProperties are those that somebody set, and the hash.
func imageProperties(i images.Image) map[string]string {
	out := map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(i.Properties)) {
		if text, ok := i.Properties[k].(string); ok && !slices.Contains(links, k) {
			out[k] = text
		}
	}
	return out
}
