package importer

import (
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
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file reads the disks of another OpenStack cloud, which gives them out only as images.

const temporaryImagePrefix = "kilonova-import-"

// unwatchedLimit is the longest time around the end of a volume's upload in which nobody is taken to have attached,
// written and detached it. The volume is polled far more often, unless the source or this process hangs.
var unwatchedLimit = 20 * time.Second

// sourceDisk is a disk of another cloud. Its Version tells the last starts of its servers.
type sourceDisk struct {
	vmimport.Disk
	imageName string
	begin     func(ctx context.Context, from *sourceCloud, imageName string) (imageID string, err error)

	volume  string    // its ID, if it is one
	updated time.Time // Cinder's updated_at; zero after an upload whose end was missed
	beside  string    // the first volume of its server
}

// version differs whenever the content may. A guest writes only after a start. All else that leads to a write, such as
// an attachment or a revert, changes a volume's status and with it updated_at. So does an upload: see saveDisk.
func (d sourceDisk) version() string {
	return shortHash(diskVersion(d.Disk), d.updated.UTC().Format(time.RFC3339Nano))
}

func (s *sourceServer) rootDisk() sourceDisk {
	d := sourceDisk{Disk: vmimport.Disk{Name: "root", Origin: rootOrigin, Bytes: s.size("disk") << 30, Version: s.started}}
	d.begin = func(ctx context.Context, from *sourceCloud, name string) (string, error) {
		var made struct {
			ID string `json:"image_id"`
		}
		if err := from.awaitSnapshot(ctx, &s.server); err != nil {
			return "", err
		}
		body := attributes{"createImage": attributes{"name": name}}
		err := from.Compute().At("2.47").Call(ctx, http.MethodPost, "servers/"+s.server.ID+"/action", body, "", &made)
		return made.ID, err
	}
	return d.ofServer(s.server.ID)
}

func volumeDisk(v volumes.Volume, version string) sourceDisk {
	d := sourceDisk{volume: v.ID, updated: v.UpdatedAt}
	d.Disk = vmimport.Disk{Name: cmp.Or(v.Name, v.ID), Origin: "volume " + v.ID, Bytes: int64(v.Size) << 30, Version: version + v.ID}
	d.begin = func(ctx context.Context, from *sourceCloud, name string) (string, error) {
		var made struct {
			ID string `json:"image_id"`
		}
		body := attributes{"os-volume_upload_image": attributes{"image_name": name, "force": true, "disk_format": "qcow2"}}
		err := from.Volume().Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", body, "os-volume_upload_image", &made)
		if len(v.Attachments) > 0 && client.HasStatus(err, http.StatusBadRequest) { // Cinder's message does not name the setting.
			err = fmt.Errorf("%w; for an attached volume, the source needs enable_force_upload = true in cinder.conf", err)
		}
		return made.ID, err
	}
	return d.ofServer("")
}

// ofServer names the disk's temporary image after a server, so that a later run finds it.
func (d sourceDisk) ofServer(id string) sourceDisk {
	d.imageName = temporaryImagePrefix + shortHash(id, d.Origin)
	return d
}

// throughImage returns a disk that can be read.
func (s *sourceCloud) throughImage(d sourceDisk) vmimport.Disk {
	d.Open = func(ctx context.Context) (*vmimport.Content, error) {
		image, err := s.saveDisk(ctx, &d)
		defer s.removeImage(ctx, &image)
		if err != nil {
			return nil, err
		}
		return s.download(ctx, image, d.Disk)
	}
	return d.Disk
}

// sourceImage describes the data of an image.
type sourceImage struct {
	ID, Status string
	Size       int64
	Format     string `json:"disk_format"`
	Algorithm  string `json:"os_hash_algo"`
	Hash       string `json:"os_hash_value"`
}

// saveDisk saves a disk to a temporary image, which the caller removes even after an error. It sets d.updated to what
// the end of the upload has left, because no server can attach a volume before that.
func (s *sourceCloud) saveDisk(ctx context.Context, d *sourceDisk) (image sourceImage, err error) {
	left, err := readList[sourceImage](ctx, s.Image(), "images", "images", url.Values{"name": {d.imageName}}) // An interrupted run may have left one.
	for _, image := range left {
		err = errors.Join(err, s.Image().Delete(ctx, "images", image.ID))
	}
	if err == nil {
		err = s.awaitUpload(ctx, d, time.Now()) // of that run
	}
	if err != nil {
		return image, err
	}
	asked := time.Now()
	if image.ID, err = d.begin(ctx, s, d.imageName); err != nil {
		return image, client.Doing("save it to an image at the source", err)
	}
	if err = s.awaitUpload(ctx, d, asked); err == nil {
		err = s.awaitSourceImage(ctx, &image, d.Name)
	}
	return image, err
}

// awaitUpload waits until a volume is not being uploaded. seen is a time before the end of that.
func (s *sourceCloud) awaitUpload(ctx context.Context, d *sourceDisk, seen time.Time) error {
	if d.volume == "" {
		return nil
	}
	return s.Wait(ctx, "the source's volume "+d.Name, importWait, func(ctx context.Context) (string, bool, error) {
		var v volumes.Volume
		asked := time.Now()
		err := s.Volume().Get(ctx, "volumes/"+d.volume, "volume", &v)
		if v.Status == "uploading" {
			seen = asked
			return v.Status, false, err
		}
		d.updated = v.UpdatedAt
		if time.Since(seen.Round(0)) > unwatchedLimit { // The monotonic clock stops in a suspend.
			d.updated = time.Time{}
		}
		return "", true, err
	})
}

// awaitSnapshot waits until Nova has ended a server's snapshot. That of an interrupted run outlasts its deleted image.
func (s *sourceCloud) awaitSnapshot(ctx context.Context, server *servers.Server) error {
	return s.Wait(ctx, "the source's server "+server.Name, importWait, func(ctx context.Context) (string, bool, error) {
		var now struct {
			Task string `json:"OS-EXT-STS:task_state"`
		}
		err := s.Compute().Get(ctx, "servers/"+server.ID, "server", &now)
		if strings.HasPrefix(now.Task, "image_") {
			return "ending an earlier snapshot", false, err
		}
		return "", true, err
	})
}

func (s *sourceCloud) awaitSourceImage(ctx context.Context, image *sourceImage, name string) error {
	return s.Wait(ctx, "image of "+name, importWait, func(ctx context.Context) (string, bool, error) {
		err := s.Image().Get(ctx, "images/"+image.ID, "", image)
		if image.Status == "killed" || client.IsMissing(err) { // Nova and Cinder delete the image when they fail.
			err = errors.New("the source could not save the image, or has deleted it")
		}
		return image.Status, image.Status == "active", err
	})
}

// removeImage deletes a temporary image, unless that was done.
func (s *sourceCloud) removeImage(ctx context.Context, image *sourceImage) {
	if image.ID == "" {
		return
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	if err := client.UnlessMissing(s.Image().Delete(bounded, "images", image.ID)); err != nil {
		s.Note("Warning: the temporary image %s is left in the source cloud: %v", image.ID, err)
	}
	image.ID = ""
}

// download opens a temporary copy of a disk's image.
func (s *sourceCloud) download(ctx context.Context, image sourceImage, disk vmimport.Disk) (*vmimport.Content, error) {
	f, err := os.CreateTemp(s.tempDir, "kilonova-import-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())
	err = s.readImageData(ctx, image, "downloading "+disk.Name, func(data *imageReader) error {
		_, err := io.CopyBuffer(struct{ io.Writer }{f}, data, make([]byte, 1<<20)) // The file itself would use a small buffer.
		return err
	})
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	d, err := vmimport.OpenImage(f.Name(), image.Format)
	if err != nil || d.Bytes > disk.Bytes {
		return nil, errors.Join(err, fmt.Errorf("the image is not a disk of at most %d bytes", disk.Bytes))
	}
	if d.Bytes < disk.Bytes && disk.Origin != rootOrigin { // A flavor gives only the largest size of a root disk.
		return nil, fmt.Errorf("the image has a disk of %d bytes, but %s has %d", d.Bytes, disk.Origin, disk.Bytes)
	}
	return d.Open(ctx) // It keeps the file open.
}

// readImageData gives the data of an image to use, and shows the progress.
func (s *sourceCloud) readImageData(ctx context.Context, image sourceImage, label string, use func(*imageReader) error) error {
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
	image    sourceImage
	sum      hash.Hash
	bar      *terminal.Progress
	body     io.ReadCloser
	done     int64
	failures uint // since the last progress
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
	r.sum.Write(data[:n])
	if r.done+int64(n) == r.image.Size && r.image.Algorithm == "sha512" && r.image.Hash != "" && r.image.Hash != hex.EncodeToString(r.sum.Sum(nil)) {
		return 0, errors.New("the downloaded image does not match its checksum")
	}
	r.done += int64(n)
	r.bar.Add(int64(n))
	return n, nil
}

// request asks for the rest of the image. It returns how many bytes come before that, since not every store has ranges.
func (r *imageReader) request() (skip int64, err error) {
	images, err := r.source.Image().Client()
	if err != nil {
		return 0, err
	}
	opts := &gophercloud.RequestOpts{KeepResponseBody: true, OkCodes: []int{http.StatusOK, http.StatusPartialContent}}
	if r.done > 0 {
		opts.MoreHeaders = map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", r.done, r.image.Size-1)}
	}
	res, err := images.Request(r.ctx, http.MethodGet, images.ServiceURL("images", r.image.ID, "file"), opts)
	if err != nil {
		return 0, err
	}
	if r.body = res.Body; res.StatusCode == http.StatusOK {
		skip = r.done
	}
	return skip, nil
}
