package openstacktest

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// imageData is the content of an active image.
type imageData struct {
	*io.SectionReader
	cut bool // A download was cut already.
}

// AddImage adds a public image of the project admin, and returns its ID. It cannot be downloaded.
func (c *Cloud) AddImage(name string, properties Object) (id string) {
	c.locked(func() {
		image := c.createImage(name, properties)
		maps.Copy(image, Object{"status": "active", "visibility": "public", "disk_format": "raw", "size": 1 << 20})
		id = text(image, "id")
	})
	return id
}

// createImage adds a queued image, which belongs to the token's project.
func (c *Cloud) createImage(name string, properties Object) Object {
	return c.add("images", Object{
		"name": name, "status": "queued", "owner": adminProject, "visibility": "shared", "os_hidden": false,
		"protected": false, "tags": []string{}, "min_disk": 0, "min_ram": 0, "size": nil, "disk_format": nil,
		"container_format": "bare", "checksum": nil, "os_hash_algo": nil, "os_hash_value": nil,
		"created_at": now(), "updated_at": now(),
	}, properties)
}

func (c *Cloud) glance() map[string]handler {
	return map[string]handler{
		"GET /image/{$}":                 versions("v2.15"),
		"GET /image/v2/images":           c.list("images", "name", "owner", "visibility", "os_hidden"),
		"GET /image/v2/images/{id}":      c.withImage(func(_ *request, image Object) (int, any) { return http.StatusOK, image }),
		"GET /image/v2/images/{id}/file": c.withImage(c.download),
		"DELETE /image/v2/images/{id}": c.withImage(func(r *request, _ Object) (int, any) {
			c.remove("images", r.id)
			return http.StatusNoContent, nil
		}),
	}
}

func (c *Cloud) withImage(h func(*request, Object) (int, any)) handler {
	return func(r *request) (int, any) {
		if image := c.find("images", r.id); image != nil {
			return h(r, image)
		}
		return fault(http.StatusNotFound, "No image found with ID %s", r.id)
	}
}

func (c *Cloud) allowsFormat(format string) bool {
	return c.config.DiskFormats == nil || slices.Contains(c.config.DiskFormats, format)
}

// upload stores a disk as an image's data in the background, and then calls done under the lock. It
// follows glance/location.py, _upload_to_store, which counts the bytes against image_size_cap and
// hashes them. An image that was deleted meanwhile fails, too.
func (c *Cloud) upload(image Object, disk Disk, format string, done func(stored bool)) {
	config := c.config
	image["status"] = "saving"
	c.jobs.Go(func() {
		data, err := disk.encode(format, c.dir)
		if err != nil {
			c.t.Errorf("the stand-in for OpenStack cannot make an image: %v", err)
		}
		fits := err == nil && data.Size() <= cmp.Or(config.ImageSizeCap, 1<<40)
		hashes := Object{}
		if fits && !config.SkipHashes {
			hashes = Object{"os_hash_algo": "sha512", "os_hash_value": hash(data)}
		}
		c.after(stepTime, func() {
			stored := fits && c.find("images", text(image, "id")) != nil
			if stored {
				c.activate(image, data, format)
				maps.Copy(image, hashes)
			}
			done(stored)
		})
	})
}

func (c *Cloud) activate(image Object, data *io.SectionReader, format string) {
	c.data[text(image, "id")] = &imageData{SectionReader: data}
	maps.Copy(image, Object{"status": "active", "size": data.Size(), "disk_format": format})
}

// download follows glance/api/v2/image_data.py, ResponseSerializer.download. The RBD store, like
// those for Swift and S3, lacks READ_RANDOM (glance_store/capabilities.py, check).
func (c *Cloud) download(r *request, _ Object) (int, any) {
	data := c.data[r.id]
	if data == nil {
		return http.StatusNoContent, nil
	}
	status, first, last := http.StatusOK, int64(0), data.Size()-1
	if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); n > 0 {
		if c.config.Ceph {
			return fault(http.StatusBadRequest,
				"Getting images randomly from this store is not supported. Offset: %d, length: %d", first, last-first+1)
		}
		status = http.StatusPartialContent
		r.sent.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, data.Size()))
	}
	length := last - first + 1
	r.sent.Set("Content-Type", "application/octet-stream")
	r.sent.Set("Content-Length", strconv.FormatInt(length, 10))
	if cut := c.config.CutDownloadsAt; cut > 0 && !data.cut {
		data.cut, length = true, min(length, cut) // net/http closes the connection after a short body.
	}
	return status, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		// The wrapper hides ReadFrom, which would use a small buffer.
		_, _ = io.CopyBuffer(struct{ io.Writer }{w}, io.NewSectionReader(data, first, length), make([]byte, 256<<10))
	})
}
