package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file downloads the images of another OpenStack cloud.

// throughImage returns a disk that is read through a temporary image and a temporary file. check may
// refuse the image.
func (s *sourceCloud) throughImage(d sourceDisk, server string, check func(*glanceImage) error) vmimport.Disk {
	d.imageName = temporaryImagePrefix + shortHash(server, d.Origin)
	d.Open = func(ctx context.Context) (*vmimport.Content, error) {
		image, err := s.saveDisk(ctx, &d, formatsFor(d))
		if err != nil {
			return nil, err
		}
		defer s.removeImage(ctx, image.ID)
		if d.server != nil {
			if err := check(image); err != nil {
				return nil, err
			}
		}
		return s.download(ctx, image, d)
	}
	return d.Disk
}

// checkSize checks the size of the disk in an image. A flavor gives only the largest size of a root
// disk, and some of Cinder's drivers round a volume's size up.
func (d sourceDisk) checkSize(bytes int64) error {
	if bytes == 0 || d.server != nil && bytes > d.Bytes || d.server == nil && bytes < d.Bytes {
		return fmt.Errorf("the image has a disk of %d bytes, but %s has %d", bytes, d.Origin, d.Bytes)
	}
	return nil
}

// send copies the disk in an image to an empty target, and shows the progress. A raw image needs no
// file. Its checksum is known only at the end, so the target must be discarded after an error.
func (s *sourceCloud) send(ctx context.Context, image *glanceImage, d sourceDisk, to vmimport.Target) error {
	if image.Disk == "raw" {
		return s.readImageData(ctx, image, d.Name, func(data *imageReader) error { return streamDisk(ctx, data, d, to) })
	}
	content, err := s.download(ctx, image, d)
	if err != nil {
		return err
	}
	return sendContent(ctx, s.Notes, d.Name, content, 0, to)
}

// streamDisk sends the disk in a raw image. What the image has beyond the disk must be zeros.
func streamDisk(ctx context.Context, data *imageReader, d sourceDisk, to vmimport.Target) error {
	if err := d.checkSize(data.Size()); err != nil {
		return err
	}
	size := min(data.Size(), d.Bytes)
	if err := vmimport.SendStream(ctx, data, size, to); err != nil {
		return err
	}
	return vmimport.SendStream(ctx, data, data.Size()-size, vmimport.Target{Write: func(context.Context, []byte) error {
		return fmt.Errorf("the image has data beyond the %d bytes of %s", d.Bytes, d.Origin)
	}})
}

// tempFile returns a file without a name, so that even a killed process leaves nothing behind.
func (s *sourceCloud) tempFile() (*os.File, error) {
	f, err := os.CreateTemp(s.tempDir, temporaryImagePrefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (s *sourceCloud) freeTempBytes() (int64, error) {
	f, err := s.tempFile()
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var fs syscall.Statfs_t
	err = syscall.Fstatfs(int(f.Fd()), &fs)
	return int64(fs.Bavail) * fs.Bsize, err
}

// download opens a temporary copy of a disk's image. The file has holes in place of zeros.
func (s *sourceCloud) download(ctx context.Context, image *glanceImage, d sourceDisk) (_ *vmimport.Content, err error) {
	f, err := s.tempFile()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	size := image.Size
	toFile := vmimport.Target{Write: func(_ context.Context, stream []byte) error {
		return sparse.Read(bytes.NewReader(stream), size, func(data []byte, offset int64) error {
			_, err := f.WriteAt(data, offset)
			return err
		})
	}}
	err = s.readImageData(ctx, image, "downloading "+d.Name, func(data *imageReader) error {
		if image.Disk != "raw" {
			return vmimport.SendStream(ctx, data, size, toFile)
		}
		size = min(size, d.Bytes)
		return streamDisk(ctx, data, d, toFile)
	})
	if err = errors.Join(err, f.Truncate(size)); err != nil {
		return nil, err
	}
	disk, err := vmimport.OpenImage(fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()), image.Disk)
	if err = cmp.Or(err, d.checkSize(disk.Bytes)); err != nil {
		return nil, err
	}
	content, err := disk.Open(ctx)
	if err != nil {
		return nil, err
	}
	closeDisk := content.Close
	content.Close = func() error { return errors.Join(closeDisk(), f.Close()) }
	return content, nil
}

// readImageData gives the data of an image to use, and shows the progress.
func (s *sourceCloud) readImageData(ctx context.Context, image *glanceImage, label string, use func(*imageReader) error) error {
	ctx, cancel := context.WithCancel(ctx) // It also closes the response.
	defer cancel()
	r := &imageReader{ctx: ctx, source: s, image: image, sum: sha512.New(), bar: terminal.NewProgress(s.Notes, label, image.Size)}
	defer r.bar.Close()
	return use(r)
}

// imageReader downloads an image, and continues where a download has failed. It gives out the last bytes only if all
// match the checksum.
type imageReader struct {
	ctx      context.Context
	source   *sourceCloud
	image    *glanceImage
	bar      *terminal.Progress
	body     io.ReadCloser
	done     int64
	noRanges bool // The source has refused a range.
	failures uint // since the last progress

	sum           hash.Hash
	hashing       sync.WaitGroup // of the goroutine that adds hashed to sum
	hashed, spare []byte
}

// Size makes an upload announce its length, so that the receiver keeps no shorter one.
func (r *imageReader) Size() int64 { return r.image.Size }

// Close only keeps net/http from hiding Size.
func (r *imageReader) Close() error { return nil }

func (r *imageReader) Read(data []byte) (n int, err error) {
	if r.done == r.image.Size {
		return 0, io.EOF
	}
	for data = data[:min(int64(len(data)), r.image.Size-r.done)]; n == 0 && len(data) > 0; {
		var skip int64
		if r.body == nil {
			if skip, err = r.request(); err != nil { // It has had its own attempts.
				return 0, client.Doing("download the image", err)
			}
		}
		if _, err = io.CopyN(io.Discard, r.body, skip); err == nil {
			n, err = io.ReadFull(r.body, data)
		}
		if n > 0 {
			r.failures = 0
		}
		if err == nil {
			break
		}
		r.body.Close()
		r.body, r.failures = nil, r.failures+1
		// Whatever has ended a response early may pass.
		if r.source.pauseAfter(r.ctx, &net.OpError{Op: "read", Err: err}, r.failures) != nil {
			return 0, fmt.Errorf("%d of the image's %d bytes were downloaded: %w", r.done, r.image.Size, err)
		}
	}
	if err := r.check(data[:n]); err != nil {
		return 0, err
	}
	r.done += int64(n)
	r.bar.Add(int64(n))
	return n, nil
}

// check hashes the next data on another core, while the download goes on. It compares the checksum after the last.
func (r *imageReader) check(data []byte) error {
	if r.image.Algorithm != "sha512" || r.image.Hash == "" { // Nova's snapshots in Ceph have none.
		return nil
	}
	r.spare = append(r.spare[:0], data...)
	r.hashing.Wait()
	r.hashed, r.spare = r.spare, r.hashed
	r.hashing.Go(func() { r.sum.Write(r.hashed) })
	if r.done+int64(len(data)) < r.image.Size {
		return nil
	}
	r.hashing.Wait()
	if r.image.Hash != hex.EncodeToString(r.sum.Sum(nil)) {
		return errors.New("the downloaded image does not match its checksum")
	}
	return nil
}

// request asks for the rest of the image. It returns how many bytes come before that, since not every store has ranges.
func (r *imageReader) request() (skip int64, err error) {
	images, err := r.source.Image().Client()
	if err != nil {
		return 0, err
	}
	opts := &gophercloud.RequestOpts{KeepResponseBody: true, OkCodes: []int{http.StatusOK, http.StatusPartialContent}}
	if r.done > 0 && !r.noRanges {
		opts.MoreHeaders = map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", r.done, r.image.Size-1)}
	}
	res, err := images.Request(r.ctx, http.MethodGet, images.ServiceURL("images", r.image.ID, "file"), opts)
	if opts.MoreHeaders != nil && gophercloud.ResponseCodeIs(err, http.StatusBadRequest) { // Glance answers so for Ceph, Swift and S3.
		r.noRanges = true
		return r.request()
	}
	if err != nil {
		return 0, err
	}
	r.body = res.Body
	if res.StatusCode == http.StatusOK {
		skip = r.done
	}
	return skip, nil
}
