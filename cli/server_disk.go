package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"
)

// secretColumns show a password that was made for the user, once.
func secretColumns() []column[string] {
	return []column[string]{{"Admin password", "admin_password", func(p string) any { return p }}}
}

// rebuildVersion is the first microversion at which a rebuild also replaces a root disk that is a volume.
const rebuildVersion = "2.93"

func newRebuildCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var q confirmation
	var opts servers.RebuildOpts
	var reimage bool
	cmd := f.command("rebuild SERVER", "Rebuild a server's disk from an image", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		image, err := imageResource.find(cmd.Context(), c, opts.ImageRef)
		if err != nil {
			return err
		}
		opts.ImageRef = image.ID
		w.check = func(s servers.Server) error {
			if s.Image["id"] == nil && !reimage {
				printLine(cmd.ErrOrStderr(), "Note: the root disk of server %s is a volume, and keeps its data. --reimage-boot-volume erases it.", s.Name)
				return q.ask(c.out, "Rebuild server %s?", s.Name)
			}
			return q.ask(c.out, "All data on the root disk of server %s will be lost. Rebuild it?", s.Name)
		}
		password := ""
		err = c.serverActionOn(cmd.Context(), args[0], "rebuild", "", w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			with := *s
			if reimage {
				with.Microversion = rebuildVersion
			}
			made, err := servers.Rebuild(ctx, &with, id, opts).Extract()
			if err == nil {
				password = made.AdminPass
			}
			return err
		})
		if err != nil {
			return err
		}
		return printOne(c.out, secretColumns(), password)
	})
	cmd.Long = `Recreates a server's disk from the image that --image names. All data on the disk is lost.
The server keeps its ID, IP addresses and volumes. A root disk that is a volume needs --reimage-boot-volume.`
	cmd.Flags().BoolVar(&reimage, "reimage-boot-volume", false, "also erase a root disk that is a volume")
	cmd.Flags().StringVar(&opts.ImageRef, "image", "", "the image, by name or ID")
	cmd.Flags().StringVar(&opts.AdminPass, "password", "", "administrator password for the guest (default: generated and printed)")
	q.add(cmd)
	w.add(cmd)
	required(cmd, "image")
	f.completeFlags(cmd, map[string]string{"image": "IMAGE"})
	return cmd
}

func newRescueCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var opts servers.RescueOpts
	cmd := f.command("rescue SERVER", "Boot a server from a rescue image, with its own disk attached", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if opts.RescueImageRef != "" {
			image, err := imageResource.find(cmd.Context(), c, opts.RescueImageRef)
			if err != nil {
				return err
			}
			opts.RescueImageRef = image.ID
		}
		password := ""
		err := c.serverActionOn(cmd.Context(), args[0], "rescue", "RESCUE", w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			var err error
			password, err = servers.Rescue(ctx, s, id, opts).Extract()
			return err
		})
		if err != nil {
			return err
		}
		return printOne(c.out, secretColumns(), password)
	})
	cmd.Flags().StringVar(&opts.RescueImageRef, "image", "", "rescue image, by name or ID (default: the server's original image)")
	cmd.Flags().StringVar(&opts.AdminPass, "password", "", "administrator password for the guest (default: generated and printed)")
	w.add(cmd)
	f.completeFlags(cmd, map[string]string{"image": "IMAGE"})
	return cmd
}

func newSnapshotCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var name string
	cmd := f.command("snapshot SERVER", `Save a server's disk as an image; to roll back later, see "snapshot create"`, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if c.out.forPeople() {
			c.out.say("Note: this saves only the root disk, as an image. "+
				"For a snapshot that you can roll back to, run: kilonova snapshot create %s %s", args[0], name)
		}
		return c.saveDisk(cmd.Context(), args[0], w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) (string, error) {
			return servers.CreateImage(ctx, s, id, servers.CreateImageOpts{Name: name}).ExtractImageID()
		})
	})
	cmd.Long = `Saves a server's root disk as an image, from which new servers can be created. For a snapshot of all
its disks that the server can be rolled back to, use "kilonova snapshot create".`
	cmd.Flags().StringVar(&name, "name", "", "name of the new image")
	w.add(cmd)
	return requireImageName(cmd, "for a snapshot that you can roll back to, run `kilonova snapshot create SERVER NAME`")
}

// requireImageName makes a command that creates an image need --name. Whoever calls it wrongly has
// probably meant another command, which the hint names.
func requireImageName(cmd *cobra.Command, hint string) *cobra.Command {
	required(cmd, "name")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fmt.Errorf("%w; %s", err, hint) })
	count := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("name") {
			return hintedError{errors.New("--name is required for the image; " + hint)}
		}
		return count(cmd, args)
	}
	return cmd
}

func newBackupCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var name, kind string
	var keep int
	cmd := f.command("backup SERVER", `Save a server's disk as a rotated image; for a real backup, see "backup create"`, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if keep < 1 {
			return usagef("--rotate %d is invalid: it must be at least 1", keep)
		}
		c.out.say("Note: this saves only the root disk, as an image inside the cluster. "+
			"For a backup that survives the cluster, run: kilonova backup create --server %s", args[0])
		return c.saveDisk(cmd.Context(), args[0], w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) (string, error) {
			var made struct {
				ID string `json:"image_id"`
			}
			body := map[string]any{"createBackup": map[string]any{"name": name, "backup_type": kind, "rotation": keep}}
			_, err := s.Post(ctx, s.ServiceURL("servers", id, "action"), body, &made, &gophercloud.RequestOpts{OkCodes: []int{202}})
			return made.ID, err
		})
	})
	cmd.Long = `Saves a server's root disk as an image, and deletes the oldest images of the same --type. This is
OpenStack's createBackup action. The image stays inside the cluster, has none of the server's volumes,
and is not in "kilonova backup list".

For a backup of all disks to a target outside the cluster, use "kilonova backup create --server".`
	cmd.Example = `  kilonova server backup web-1 --name web-1-monday --type daily --rotate 7 --wait`
	cmd.Flags().StringVar(&name, "name", "", "name of the new image")
	cmd.Flags().StringVar(&kind, "type", "daily", "backup type; backups of the same type are rotated together")
	cmd.Flags().IntVar(&keep, "rotate", 1, "number of backups of this type to keep")
	w.add(cmd)
	return requireImageName(cmd, "for a backup outside the cluster, run `kilonova backup create --server SERVER`")
}

// saveDisk begins to save a server's disk to an image, waits for it when w says so, and shows it.
func (c *cloud) saveDisk(ctx context.Context, arg string, w waitFlags, save func(context.Context, *gophercloud.ServiceClient, string) (string, error)) error {
	image := ""
	err := c.serverActionOn(ctx, arg, "save the disk of", "", w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
		var err error
		image, err = save(ctx, s, id)
		return err
	})
	if err != nil {
		return err
	}
	s, err := c.Image().Client()
	if err != nil {
		return err
	}
	i, err := images.Get(ctx, s, image).Extract()
	if err != nil {
		return doing("show image "+image, err)
	}
	if w.wait && i.Status != images.ImageStatusActive {
		return fmt.Errorf("image %s of server %s is %s", image, arg, i.Status)
	}
	return imageResource.print(c, *i)
}
