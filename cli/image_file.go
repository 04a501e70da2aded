package cli

import (
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/catalog"
	"github.com/kilonova/kilonova/internal/terminal"
)

// cleanUpTime is how long a command that was interrupted takes to remove what it left half done.
const cleanUpTime = 10 * time.Second

func newImageCreateCommand(f *cloudFlags) *cobra.Command {
	var opts images.CreateOpts
	var from imageSource
	var public, protected, replace bool
	var properties []string
	var entry catalog.Image
	count := func(cmd *cobra.Command, args []string) error {
		if entry.ID != "" && len(args) == 0 {
			return nil
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd := f.command("create NAME", "Create an image from a file, a URL or the catalog", count, func(cmd *cobra.Command, c *cloud, args []string) error {
		opts.Name = append(args, entry.ID)[0]
		var err error
		if opts.Properties, err = c.properties("image", properties); err != nil {
			return err
		}
		if entry.ID != "" {
			addCatalogDefaults(&opts, entry)
		}
		if public {
			everyone := images.ImageVisibilityPublic
			opts.Visibility = &everyone
		}
		if protected {
			opts.Protected = &protected
		}
		old, err := c.imagesToReplace(cmd.Context(), &opts, replace)
		if err != nil {
			return err
		}
		return c.createImage(cmd.Context(), opts, &from, old)
	})
	cmd.PreRunE = func(*cobra.Command, []string) error { return from.checkWithCatalog(&entry) }
	cmd.Long = `Uploads a file as an image. With --url, this command downloads the file first. With --catalog, it
downloads one of the images that "kilonova image catalog" lists, and NAME is optional.

A file that is compressed with xz, gzip, bzip2 or zstd is unpacked, and so is the disk of an OVA,
unless --container-format is compressed, ova or ovf. Kernels and ramdisks are never unpacked.
Downloads and unpacked disks need space in the temporary directory (TMPDIR). By default, an archive
may unpack to 4 GiB, or beyond that to 200 times as much as has been read of it, and to 1 TiB at most.

The disk must have the declared format and must not refer to other files. After the upload, the
command compares the checksum of the stored image with that of the data that it sent.`
	cmd.Example = `  kilonova image create --catalog debian-12 --public
  kilonova image create --catalog debian-12 --replace
  kilonova image create --file debian-12-genericcloud-amd64.qcow2 --disk-format qcow2 --public debian-12
  kilonova image create --url https://images.example.org/freebsd.qcow2.xz freebsd
  kilonova image create --file appliance.ova appliance
  kilonova image create --file vmlinuz --disk-format aki --container-format aki debian-kernel`
	fl := cmd.Flags()
	fl.StringVar(&from.file, "file", "", "file to upload")
	fl.StringVar(&from.url, "url", "", "http or https URL of the file to upload")
	fl.StringVar(&entry.ID, "catalog", "", "ID of a well-known cloud image to download, e.g. debian-12")
	choices(cmd, "catalog", catalogIDs()...)
	fl.StringVar(&from.format, "disk-format", "",
		"format of the disk: qcow2, raw, iso, vmdk, vhd, vhdx, vdi, ova (the disk in an OVA), aki (kernel), ari (ramdisk) or ami; by default the file's extension, or else its content")
	fl.StringVar(&opts.ContainerFormat, "container-format", "bare", "container format: bare, ova, ovf, compressed, aki, ari, ...")
	fl.Int64Var(&from.maxUnpackedGiB, "max-unpacked-size", 0, "size in GiB that an archive may unpack to, in place of the default limit")
	fl.BoolVar(&public, "public", false, "make the image visible to all projects (administrators only)")
	fl.BoolVar(&replace, "replace", false, "once the image is active, rename and hide the one that has its name")
	fl.BoolVar(&protected, "protected", false, "protect the image from deletion")
	fl.IntVar(&opts.MinDisk, "min-disk", 0, "minimum root disk size in GiB")
	fl.IntVar(&opts.MinRAM, "min-ram", 0, "minimum memory in MiB")
	fl.StringArrayVar(&opts.Tags, "tag", nil, "tag; may be given more than once")
	fl.StringArrayVar(&properties, "property", nil, "property KEY=VALUE, e.g. kernel_id=ID; may be given more than once")
	choices(cmd, "disk-format", "qcow2", "raw", "iso", "aki", "ari", "ami", "vmdk", "vdi", "vhd", "vhdx", formatOVA)
	return cmd
}

// createImage finds the disk, makes the record, uploads the disk and compares checksums. What fails
// leaves no record.
func (c *cloud) createImage(ctx context.Context, opts images.CreateOpts, from *imageSource, replaced []images.Image) error {
	file, err := from.open(ctx, c.Notes)
	if err != nil {
		return err
	}
	defer file.Close()
	data, done, err := from.unpack(ctx, file.data, &opts, c.Notes)
	if err != nil {
		return err
	}
	defer done()
	file.data = data
	s, err := c.Image().Client()
	if err != nil {
		return err
	}
	made, err := images.Create(ctx, s, opts).Extract()
	if err != nil {
		return doing("create image "+opts.Name, err)
	}
	shown := terminal.NewProgress(c.Notes, "image "+opts.Name, file.Size())
	file.also = shown
	err = imagedata.Upload(ctx, s, made.ID, file).ExtractErr()
	shown.Close()
	if err == nil {
		if made, err = images.Get(ctx, s, made.ID).Extract(); err == nil {
			if err = sameHash(*made, file.sum()); err == nil {
				err = c.replaceImages(ctx, made, replaced)
			}
			return errors.Join(err, imageResource.printCreated(c, *made))
		}
		return doing("show uploaded image "+opts.Name, err)
	}
	err = doing("upload "+from.name(), err)
	cleanUp, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	if left := imageResource.delete(cleanUp, c, made.ID); left != nil {
		err = errors.Join(err, doing("delete empty image "+made.ID, left))
	}
	return err
}

// upload is a file on its way: it counts, and hashes what is read.
type upload struct {
	data *io.SectionReader
	hash hash.Hash
	also io.Writer
	done int64

	source *os.File // the file that data is in, or was unpacked from
	name   string
	size   int64 // of source when it was opened
}

func openUpload(path string) (*upload, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the image: %w", err)
	}
	return newUpload(f, path)
}

// newUpload takes over an open file.
func newUpload(f *os.File, name string) (*upload, error) {
	st, err := f.Stat()
	if err == nil && !st.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", name)
	}
	if err == nil && st.Size() == 0 {
		err = fmt.Errorf("%s is empty", name)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("read the image: %w", err)
	}
	data := io.NewSectionReader(f, 0, st.Size())
	return &upload{data: data, hash: sha512.New(), also: io.Discard, source: f, name: name, size: st.Size()}, nil
}

// Close ends it. The transport does so, too.
func (u *upload) Close() error { return u.source.Close() }

// Size tells the transport how much there will be.
func (u *upload) Size() int64 { return u.data.Size() }

// Read gives the next part of the file.
func (u *upload) Read(b []byte) (int, error) {
	n, err := u.data.Read(b)
	if u.done += int64(n); err == io.EOF || u.done == u.Size() {
		if st, err := u.source.Stat(); err != nil || st.Size() != u.size || u.done < u.Size() {
			return 0, fmt.Errorf("%s changed while it was read", u.name)
		}
	}
	u.hash.Write(b[:n])
	_, _ = u.also.Write(b[:n]) // progress only
	return n, err
}

func (u *upload) sum() string { return hex.EncodeToString(u.hash.Sum(nil)) }

// sameHash compares an image with the hash of what was transferred. An image without a SHA-512 passes.
func sameHash(i images.Image, sum string) error {
	algorithm, _ := i.Properties["os_hash_algo"].(string)
	want, _ := i.Properties["os_hash_value"].(string)
	if algorithm != "sha512" || want == "" || want == sum {
		return nil
	}
	return fmt.Errorf("image %s (%s) and the file differ: their SHA-512 hashes are %s and %s", i.Name, i.ID, want, sum)
}

func newImageSaveCommand(f *cloudFlags) *cobra.Command {
	var path string
	cmd := f.command("save IMAGE --file FILE", "Download an image", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		found, err := imageResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return c.saveImage(cmd.Context(), found, path)
	})
	cmd.Example = `  kilonova image save debian-12 --file debian-12.qcow2`
	cmd.Flags().StringVar(&path, "file", "", "output file; overwritten if it exists")
	required(cmd, "file")
	return cmd
}

// saveImage downloads beside the place where the file will be, so that a half one is never taken for the image.
func (c *cloud) saveImage(ctx context.Context, i images.Image, path string) error {
	s, err := c.Image().Client()
	if err != nil {
		return err
	}
	body, err := imagedata.Download(ctx, s, i.ID).Extract()
	if err != nil {
		return doing("download image "+i.Name, err)
	}
	defer body.Close()
	part, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("save image %s: %w", i.Name, err)
	}
	defer os.Remove(part.Name())
	sum, shown := sha512.New(), terminal.NewProgress(c.Notes, "image "+i.Name, i.SizeBytes)
	n, err := io.Copy(io.MultiWriter(part, sum, shown), body)
	shown.Close()
	if err == nil && n != i.SizeBytes {
		err = fmt.Errorf("got %d of %d bytes", n, i.SizeBytes)
	}
	if err == nil {
		err = sameHash(i, hex.EncodeToString(sum.Sum(nil)))
	}
	if err == nil {
		err = part.Chmod(0o644)
	}
	if err = errors.Join(client.Explain(err), part.Close()); err != nil {
		return fmt.Errorf("save image %s: %w", i.Name, err)
	}
	if err := os.Rename(part.Name(), path); err != nil {
		return fmt.Errorf("save image %s: %w", i.Name, err)
	}
	return nil
}
