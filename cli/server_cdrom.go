package cli

import (
	"context"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"
)

type cdromDrive struct {
	Drive       int
	Device, Bus string
	Image       string `json:"image_id"`
}

var cdromColumns = []column[cdromDrive]{
	{"Drive", "drive", func(d cdromDrive) any { return d.Drive }},
	{"Device", "device", func(d cdromDrive) any { return d.Device }},
	{"Bus", "bus", func(d cdromDrive) any { return d.Bus }},
	{"Image", "image_id", func(d cdromDrive) any { return d.Image }},
}

func newCDROMCommand(f *cloudFlags) *cobra.Command {
	show := f.command("show SERVER", "Show a server's CD-ROM drives and their media", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, found, err := c.serverNamed(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		var got struct {
			Drives []cdromDrive `json:"cdrom_drives"`
		}
		if _, err := s.Get(cmd.Context(), s.ServiceURL("servers", found.ID, "cdrom-drives"), &got, nil); err != nil {
			return doing("list the CD-ROM drives of server "+args[0], err)
		}
		return printList(c.out, cdromColumns, got.Drives)
	})
	insert := newMediumCommand(f, "insert SERVER IMAGE", "Insert an ISO image into a CD-ROM drive", 2, "the first empty one")
	insert.Long = `Inserts an ISO image into a CD-ROM drive of a running or stopped server, in place of its medium.
A server has up to two drives. It gets a missing one at once if its drives are on the SCSI bus,
and otherwise only while it is stopped.`
	insert.Example = `  kilonova server cdrom insert win-1 virtio-win --wait
  kilonova server cdrom insert win-1 disc-2 --drive 1`
	eject := newMediumCommand(f, "eject SERVER", "Eject the medium of a CD-ROM drive, even if the guest has locked it", 1, "the only one with a medium")
	cmd := &cobra.Command{Use: "cdrom", Short: "Insert and eject CD-ROMs"}
	cmd.AddCommand(show, insert, eject)
	return cmd
}

// newMediumCommand returns a command that inserts its second argument, or that ejects if it has none.
func newMediumCommand(f *cloudFlags, use, short string, arguments int, defaultDrive string) *cobra.Command {
	var w waitFlags
	var drive int
	cmd := f.command(use, short, cobra.ExactArgs(arguments), func(cmd *cobra.Command, c *cloud, args []string) error {
		action, body := "ejectMedium", map[string]any{}
		if cmd.Flags().Changed("drive") {
			body["drive"] = drive
		}
		if len(args) > 1 {
			image, err := imageResource.find(cmd.Context(), c, args[1])
			if err != nil {
				return err
			}
			action, body["imageRef"] = "insertMedium", image.ID
		}
		return c.serverActionOn(cmd.Context(), args[0], "change the CD-ROM of", "", w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return actOn(ctx, s, id, map[string]any{action: body})
		})
	})
	cmd.Flags().IntVar(&drive, "drive", 0, "number of the drive, 1 or 2 (default: "+defaultDrive+")")
	w.add(cmd)
	return cmd
}
