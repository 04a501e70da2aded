package cli

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"
)

// imageChange is what the flags of "image set" say.
type imageChange struct {
	properties propertyChange
	tags       tagChange
}

func newImageSetCommand(f *cloudFlags) *cobra.Command {
	var q imageChange
	var cmd *cobra.Command
	cmd = imageResource.command(f, "set IMAGE", "Change an image", func(ctx context.Context, c *cloud, i images.Image, _ []string) error {
		patch, err := q.patch(cmd, c, i)
		if err != nil {
			return err
		}
		if len(patch) == 0 {
			return nothingToChange(cmd)
		}
		s, err := c.Image().Client()
		if err != nil {
			return err
		}
		changed, err := images.Update(ctx, s, i.ID, patch).Extract()
		if err != nil {
			return doing("update image "+imageResource.label(i), err)
		}
		c.out.say("Changed image %s.", imageResource.label(*changed))
		return imageResource.print(c, *changed)
	})
	cmd.Flags().String("name", "", "new name")
	cmd.Flags().Int("min-disk", 0, "minimum root disk size in GiB")
	cmd.Flags().Int("min-ram", 0, "minimum memory in MiB")
	addSwitch(cmd, "public", "make the image visible to all projects (administrators only)", "private", "make it visible only to its project")
	addSwitch(cmd, "protected", "protect the image from deletion", "no-protected", "allow its deletion")
	q.properties.add(cmd)
	q.tags.add(cmd)
	return cmd
}

// patchOperation is a step of a JSON patch (RFC 6902).
type patchOperation attributes

// ToImagePatchMap implements images.Patch.
func (p patchOperation) ToImagePatchMap() map[string]any { return p }

// patch returns the changes, which the API applies all or not at all.
func (q *imageChange) patch(cmd *cobra.Command, c *cloud, i images.Image) (patch images.UpdateOpts, _ error) {
	properties, err := q.properties.read(c, "image")
	if err == nil {
		err = q.tags.check()
	}
	a := givenTexts(cmd, "name")
	for flag, key := range map[string]string{"min-disk": "min_disk", "min-ram": "min_ram"} {
		if cmd.Flags().Changed(flag) {
			a[key], _ = cmd.Flags().GetInt(flag)
		}
	}
	setSwitch(cmd, a, "protected", "protected", "no-protected")
	if setSwitch(cmd, a, "visibility", "public", "private"); a["visibility"] != nil {
		a["visibility"] = map[any]string{true: "public", false: "private"}[a["visibility"]]
	}
	if len(q.tags.set)+len(q.tags.remove) > 0 {
		tags := slices.Compact(slices.Sorted(slices.Values(slices.Concat(i.Tags, q.tags.set))))
		a["tags"] = append([]string{}, without(tags, q.tags.remove)...)
	}
	pointer := strings.NewReplacer("~", "~0", "/", "~1")
	for _, key := range slices.Sorted(maps.Keys(a)) {
		patch = append(patch, patchOperation{"op": "replace", "path": "/" + key, "value": a[key]})
	}
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		patch = append(patch, patchOperation{"op": "add", "path": "/" + pointer.Replace(key), "value": properties[key]})
	}
	for _, key := range q.properties.remove {
		patch = append(patch, patchOperation{"op": "remove", "path": "/" + pointer.Replace(key)})
	}
	return patch, err
}
