package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/internal/usertext"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// Two values of imageSource.format leave the disk's format to its content.
const (
	formatOVA = "ova" // the only disk of an OVA
	formatImg = "img" // Distributions use this extension for both raw and qcow2 files.
)

// downloadStall is how long a download may send nothing.
const downloadStall = 2 * time.Minute

// imageSource says where `image create` finds the image, and what the user says that it is.
type imageSource struct {
	file, url      string
	format         string
	unnamed        bool  // neither a flag nor the name tells the format
	maxUnpackedGiB int64 // 0: the default limit
}

// name returns the source for messages. The query and the password of a URL may be secret.
func (s *imageSource) name() string {
	u, err := url.Parse(s.url)
	if s.url == "" || err != nil {
		return s.file
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// check validates the flags, and takes a missing format from the file's extension.
func (s *imageSource) check() error {
	u, err := usertext.URL(s.url)
	if err == nil {
		s.url = u.String()
	}
	switch {
	case (s.file == "") == (s.url == ""):
		return usagef("give either --file or --url, or --catalog")
	case s.url != "" && err != nil:
		return usagef("--url must be an http or https URL: %v", err)
	case s.maxUnpackedGiB < 0 || s.maxUnpackedGiB > virtimage.MaxUnpackedBytes>>30:
		return usagef("--max-unpacked-size must be between 1 and %d GiB", virtimage.MaxUnpackedBytes>>30)
	}
	if s.format = strings.ToLower(s.format); s.format != "" {
		return nil
	}
	name := strings.ToLower(s.name())
	for _, packed := range []string{".xz", ".gz", ".bz2", ".zst"} {
		name = strings.TrimSuffix(name, packed)
	}
	s.format = strings.TrimPrefix(path.Ext(name), ".")
	if slices.Contains([]string{"tar", "tgz", "txz", "zip", "7z"}, s.format) {
		return usagef("%s is an archive: extract the disk from it first", s.name())
	}
	if !slices.Contains([]string{"qcow2", "raw", "iso", "vmdk", "vdi", "vhd", "vhdx", formatOVA, formatImg}, s.format) {
		s.format, s.unnamed = formatImg, true
	}
	return nil
}

// open returns the local file, or the downloaded one.
func (s *imageSource) open(ctx context.Context, notes io.Writer) (*upload, error) {
	if s.url == "" {
		return openUpload(s.file)
	}
	f, err := download(ctx, s.url, notes)
	if err != nil {
		return nil, fmt.Errorf("download %s: %w", s.name(), err)
	}
	return newUpload(f, s.name())
}

// unpack returns the data to upload, and completes opts with what it learns. It unpacks the disk,
// unless the container format says that the image is the archive itself. The caller calls done.
func (s *imageSource) unpack(ctx context.Context, file *io.SectionReader, opts *images.CreateOpts, notes io.Writer) (
	data *io.SectionReader, done func() error, err error) {
	opts.DiskFormat = s.format
	claimed := virtimage.Format(s.format)
	whole := cluster.ImageFormat{Container: opts.ContainerFormat}.Wrapped() || opts.ContainerFormat == "docker"
	if s.format == formatOVA || s.format == formatImg {
		claimed = ""
	} else if whole || claimed == virtimage.AKI || claimed == virtimage.ARI {
		return file, func() error { return nil }, nil
	}
	step := &terminal.Progress{}
	disk, err := virtimage.Unpacker{MaxBytes: s.maxUnpackedGiB << 30, Watch: func(label string, size int64) io.Writer {
		step.Close()
		step = terminal.NewProgress(notes, label, size)
		return step
	}}.Open(ctx, file, file.Size(), claimed)
	step.Close()
	switch {
	case cluster.CodeOf(err) == cluster.TooLarge:
		return nil, nil, fmt.Errorf("%s: %w: if the disk is that large, raise --max-unpacked-size", s.name(), err)
	case err != nil:
		return nil, nil, doing(s.name(), err)
	case s.unnamed && disk.Format == virtimage.Raw: // Any file passes for that.
		return nil, nil, errors.Join(usagef("--disk-format is required, because neither the name nor the content of %s tells the format", s.name()), disk.Close())
	case s.format == formatOVA && disk.Archive != virtimage.OVA:
		return nil, nil, errors.Join(fmt.Errorf("%s is not an OVA: it is a disk in format %s", s.name(), disk.Format), disk.Close())
	}
	opts.DiskFormat = string(disk.Format)
	opts.Properties = withFirmware(opts.Properties, disk)
	if whole {
		return file, disk.Close, nil
	}
	return disk.Data, disk.Close, nil
}

const firmwareProperty, secureBootProperty = "hw_firmware_type", "os_secure_boot"

// withFirmware adds what the descriptor of an OVA asks for to the properties that the user chose.
func withFirmware(chosen map[string]string, disk *virtimage.Disk) map[string]string {
	if !disk.UEFI {
		return chosen
	}
	all := map[string]string{firmwareProperty: "uefi"}
	if disk.SecureBoot && cluster.ParseWord(chosen[firmwareProperty]) != "bios" {
		all[secureBootProperty] = "required"
	}
	maps.Copy(all, chosen)
	return all
}

// download saves a URL to a temporary file that has no name. It sends none of the cloud's credentials.
func download(ctx context.Context, address string, notes io.Writer) (*os.File, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(downloadStall, func() { cancel(fmt.Errorf("the server sent nothing for %s", downloadStall)) })
	defer stalled.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableCompression: true, DisableKeepAlives: true}}
	res, err := client.Do(req)
	if wrapped := (*url.Error)(nil); errors.As(err, &wrapped) {
		return nil, cmp.Or(context.Cause(ctx), wrapped.Err) // The wrapper repeats the whole URL.
	} else if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	tooLarge := fmt.Errorf("the file is larger than the limit of %s", bytesSize(virtimage.MaxUnpackedBytes))
	switch {
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the server returned %d %s", res.StatusCode, http.StatusText(res.StatusCode))
	case res.ContentLength > virtimage.MaxUnpackedBytes:
		return nil, tooLarge
	}
	f, err := os.CreateTemp("", "kilonova-*.tmp")
	if err != nil {
		return nil, err
	}
	var n int64
	if err = os.Remove(f.Name()); err == nil {
		shown := terminal.NewProgress(notes, "download", res.ContentLength)
		n, err = io.Copy(io.MultiWriter(f, shown, timerReset{stalled}), io.LimitReader(res.Body, virtimage.MaxUnpackedBytes+1))
		shown.Close()
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = fmt.Errorf("the download is truncated: the connection ended after %s", bytesSize(n))
	case err != nil:
		err = cmp.Or(context.Cause(ctx), err)
	case n > virtimage.MaxUnpackedBytes:
		err = tooLarge
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// timerReset postpones a timer whenever something is written to it.
type timerReset struct{ timer *time.Timer }

func (t timerReset) Write(b []byte) (int, error) {
	t.timer.Reset(downloadStall)
	return len(b), nil
}
