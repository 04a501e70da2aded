package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file has another OpenStack cloud save its disks to images, which is how it gives them out.

const temporaryImagePrefix = "kilonova-import-"

// defaultImageCap is the default of Glance's image_size_cap, which no API shows.
const defaultImageCap = 1 << 40

// unwatchedLimit is the longest time around the end of a volume's upload in which nobody is taken to have attached,
// written and detached it. The volume is polled far more often, unless the source or this process hangs.
var unwatchedLimit = 20 * time.Second

// sourceDisk is a disk of another cloud. Its Version tells the last starts of its servers.
type sourceDisk struct {
	vmimport.Disk
	imageName string

	server *servers.Server // whose root disk it is; nil for a volume

	volume     string // its ID, if it is one
	volumeType string
	attached   bool
	updated    time.Time // Cinder's updated_at; zero after an upload whose end was missed
	beside     string    // the first volume of its server
}

// version differs whenever the content may. A guest writes only after a start. All else that leads to a write, such as
// an attachment or a revert, changes a volume's status and with it updated_at. So does an upload: see saveDisk.
func (d sourceDisk) version() string {
	return shortHash(diskVersion(d.Disk), d.updated.UTC().Format(time.RFC3339Nano))
}

func (s *sourceServer) rootDisk() sourceDisk {
	return sourceDisk{
		Disk: vmimport.Disk{Name: "root", Origin: "the server's root disk", Bytes: s.size("disk") << 30, Version: s.started}, server: &s.server,
	}
}

func volumeDisk(v volumes.Volume, version string) sourceDisk {
	return sourceDisk{
		Disk:   vmimport.Disk{Name: cmp.Or(v.Name, v.ID), Origin: "volume " + v.ID, Bytes: int64(v.Size) << 30, Version: version + v.ID},
		volume: v.ID, volumeType: v.VolumeType, attached: len(v.Attachments) > 0, updated: v.UpdatedAt,
	}
}

// errNotSaved means that the source has accepted a request for an image, and has then failed.
var errNotSaved = errors.New("the source could not save the image, or has deleted it")

// formatsFor returns the formats in which a volume is requested, the preferred one first. Cinder
// streams only raw, and several of its releases and settings allow nothing else. qcow2 leaves out
// the zeros, which gets a large volume below Glance's cap.
func formatsFor(d sourceDisk) []string {
	if d.Bytes > defaultImageCap {
		return []string{"qcow2", "raw"}
	}
	return []string{"raw", "qcow2"}
}

// saveDisk saves a disk to a temporary image, which the caller removes. A volume is requested in
// one format after the other, and Nova chooses that of a root disk.
func (s *sourceCloud) saveDisk(ctx context.Context, d *sourceDisk, formats []string) (image *glanceImage, err error) {
	if d.server != nil {
		return s.saveAs(ctx, d, "")
	}
	var failures []string
	accepted := false
	for _, format := range formats {
		image, err = s.saveAs(ctx, d, format)
		switch {
		case errors.Is(err, errNotSaved):
			accepted, err = true, fmt.Errorf("%w%s", err, s.VolumeMessage(ctx, d.volume))
		case !client.HasStatus(err, http.StatusBadRequest):
			return image, err
		}
		failures = append(failures, fmt.Sprintf("as %s: %s", format, strings.TrimSuffix(err.Error(), ".")))
	}
	if d.attached && !accepted { // Cinder's message does not name the setting.
		failures = append(failures, "Cinder saves an attached volume only with enable_force_upload = true in cinder.conf")
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

// saveAs sets d.updated to what the end of the upload has left, because no server can attach a
// volume before that.
func (s *sourceCloud) saveAs(ctx context.Context, d *sourceDisk, format string) (*glanceImage, error) {
	isOwn := func(name string) bool { return name == d.imageName }
	if err := s.removeImages(ctx, url.Values{"name": {d.imageName}}, isOwn); err != nil { // An interrupted run may have left one.
		return nil, err
	}
	if err := s.awaitUpload(ctx, d, time.Now()); err != nil { // of that run
		return nil, err
	}
	s.renewToken(ctx)
	asked := time.Now()
	id, err := s.requestImage(ctx, d, format)
	if err != nil {
		return nil, client.Doing("save it to an image at the source", err)
	}
	var image *glanceImage
	if err = s.awaitUpload(ctx, d, asked); err == nil {
		image, err = s.awaitImage(ctx, id, d.Name, d.server == nil)
	}
	if err != nil {
		s.removeImage(ctx, id)
	}
	return image, err
}

func (s *sourceCloud) requestImage(ctx context.Context, d *sourceDisk, format string) (id string, err error) {
	var made struct {
		ID string `json:"image_id"`
	}
	if d.server == nil {
		const action = "os-volume_upload_image"
		body := attributes{action: attributes{"image_name": d.imageName, "force": true, "disk_format": format}}
		err = s.Volume().Call(ctx, http.MethodPost, "volumes/"+d.volume+"/action", body, action, &made)
	} else if err = s.awaitSnapshot(ctx, d.server); err == nil {
		body := attributes{"createImage": attributes{"name": d.imageName}}
		err = s.Compute().At("2.47").Call(ctx, http.MethodPost, "servers/"+d.server.ID+"/action", body, "", &made)
	}
	return made.ID, err
}

// renewToken gets a new token unless the present one is fresh. Cinder and Nova may pass it on to
// Glance hours later, and by default have none of their own.
func (s *sourceCloud) renewToken(ctx context.Context) {
	const fresh = time.Minute
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.loggedIn) > fresh && s.Provider.Reauthenticate(ctx, "") == nil { // After a failure, the old one may still do.
		s.loggedIn = time.Now()
	}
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

// awaitImage waits until an image has its data. Nova and Cinder delete the image when they fail,
// but it stays queued if their token has expired. uploaded says that the upload has ended.
func (s *sourceCloud) awaitImage(ctx context.Context, id, name string, uploaded bool) (image *glanceImage, _ error) {
	err := s.Wait(ctx, "image of "+name, importWait, func(ctx context.Context) (_ string, _ bool, err error) {
		if image, err = s.readImage(ctx, id); err != nil {
			return "", false, err
		}
		if image == nil || image.Status == "killed" || uploaded && image.Status == "queued" {
			return "", false, errNotSaved
		}
		return image.Status, image.Status == "active", nil
	})
	return image, err
}

// removeImage deletes a temporary image, also after an interruption.
func (s *sourceCloud) removeImage(ctx context.Context, id string) {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	if err := client.UnlessMissing(s.Image().Delete(bounded, "images", id)); err != nil {
		s.Note("Warning: the temporary image %s is left in the source cloud: %v", id, err)
	}
}

// removeImages deletes the temporary images that a query lists. It does not rely on the source's filter.
func (s *sourceCloud) removeImages(ctx context.Context, query url.Values, isOwn func(name string) bool) error {
	listed, err := readList[glanceImage](ctx, s.Image(), "images", "images", query)
	for _, image := range listed {
		if isOwn(image.Name) {
			err = errors.Join(err, client.Doing("delete image "+image.ID, client.UnlessMissing(s.Image().Delete(ctx, "images", image.ID))))
		}
	}
	return err
}
