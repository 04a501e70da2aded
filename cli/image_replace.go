package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// hiddenImages are those that lists leave out, such as replaced ones.
var hiddenImages = func() resource[images.Image] {
	r := imageResource
	r.listPath = "images?os_hidden=true"
	return r
}()

// imagesToReplace returns the images whose name a new one would make ambiguous: those of its project,
// and for a public image the public ones. Without replace, it refuses them.
func (c *cloud) imagesToReplace(ctx context.Context, opts *images.CreateOpts, replace bool) ([]images.Image, error) {
	if opts.Name == "" {
		return nil, nil
	}
	all, err := imageResource.list(ctx, c, nil) // The API's filter cannot take every name.
	all = slices.DeleteFunc(all, func(i images.Image) bool {
		return i.Name != opts.Name || i.Owner != c.ProjectID() && (opts.Visibility == nil || i.Visibility != images.ImageVisibilityPublic)
	})
	switch {
	case err != nil || len(all) == 0:
		return nil, err
	case !replace:
		return nil, fmt.Errorf("an image named %s already exists (%s): add --replace to take its place, or choose another name", opts.Name, all[0].ID)
	}
	if opts.Visibility == nil { // Its users must still find an image of that name.
		opts.Visibility = &all[0].Visibility
	}
	opts.Hidden = new(true) // The name stays unambiguous during the upload.
	return all, nil
}

// replaceImages shows a new image, and then renames and hides the old ones. If that is interrupted,
// the name finds both, and never neither.
func (c *cloud) replaceImages(ctx context.Context, made *images.Image, old []images.Image) error {
	s, err := c.Image().Client()
	if err != nil || len(old) == 0 {
		return err
	}
	if made.Status != images.ImageStatusActive {
		return fmt.Errorf("image %s is %s, so it has not replaced the old one", made.ID, made.Status)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	if _, err := images.Update(ctx, s, made.ID, images.UpdateOpts{images.ReplaceImageHidden{NewHidden: false}}).Extract(); err != nil {
		return doing("show the new image "+made.ID, err)
	}
	for _, i := range old {
		name := i.Name + i.CreatedAt.UTC().Format("-20060102-150405")
		change := images.UpdateOpts{images.ReplaceImageName{NewName: name}, images.ReplaceImageHidden{NewHidden: true}}
		if _, err := images.Update(ctx, s, i.ID, change).Extract(); err != nil {
			return doing("rename the old image "+i.ID, err)
		}
		c.out.say(`The old image is now hidden as %s, and its servers keep it. "kilonova image list --hidden" shows it.`, name)
		if i.Visibility == images.ImageVisibilityShared && i.Owner == c.ProjectID() {
			if err := c.copyImageMembers(ctx, i.ID, made.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyImageMembers shares an image with the projects that have another. They must accept it again.
func (c *cloud) copyImageMembers(ctx context.Context, from, to string) error {
	members, err := client.List[struct {
		ID string `json:"member_id"`
	}](ctx, c.Image(), imageResource.pathOf(from)+"/members", "members", nil)
	for _, m := range members {
		err = errors.Join(err, c.Image().Call(ctx, "POST", imageResource.pathOf(to)+"/members", attributes{"member": m.ID}, "", nil))
	}
	return doing("share the new image as the old one was", err)
}

// findImage also finds a hidden image by its name.
func (c *cloud) findImage(ctx context.Context, arg string) (images.Image, error) {
	found, err := imageResource.find(ctx, c, arg)
	if errors.As(err, new(unknownError)) {
		if hidden, err := hiddenImages.find(ctx, c, arg); !errors.As(err, new(unknownError)) {
			return hidden, err
		}
	}
	return found, err
}

// imageUsers describes the servers that were created from an image, or returns "" if the user sees none.
func (c *cloud) imageUsers(ctx context.Context, i images.Image) (string, error) {
	query := url.Values{"image": {i.ID}}
	if c.IsAdmin() {
		query.Set("all_tenants", "true")
	}
	users, err := client.List[struct{ Name string }](ctx, c.Compute(), "servers", "servers", query)
	if err != nil || len(users) == 0 {
		return "", err
	}
	names := namesOf(users[:min(len(users), 3)], func(s struct{ Name string }) string { return s.Name })
	if len(users) > len(names) {
		names = append(names, "...")
	}
	return fmt.Sprintf("Image %s is used by %s (%s), which keep running, but will need another image for a rescue or a rebuild.",
		i.Name, countOf(len(users), "server"), strings.Join(names, ", ")), nil
}

func newImageDeleteCommand(f *cloudFlags) *cobra.Command {
	var q confirmation
	cmd := f.command("delete IMAGE...", "Delete images, by name or ID; servers created from them keep running", cobra.MinimumNArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
				i, err := c.findImage(ctx, arg)
				if err != nil {
					return err
				}
				users, err := c.imageUsers(ctx, i)
				if err != nil { // A login that may only manage images can still delete them.
					users = fmt.Sprintf("Servers may use image %s. They could not be counted: %v", i.Name, err)
				}
				if users != "" && !i.Protected {
					c.Note("Warning: %s", users)
					if err := q.ask(c.out, "Delete image %s?", i.Name); err != nil {
						return doing("delete image "+arg, err)
					}
				}
				err = imageResource.delete(ctx, c, i.ID)
				return c.out.done(doing("delete image "+arg, err), "Deleted image %s.", imageResource.label(i))
			})
		})
	q.add(cmd)
	return cmd
}
