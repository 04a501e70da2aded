package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/testlogin"
)

const (
	movedVolumeGiB = 2
	movedVolumeMiB = 512 // of random data
)

// projectImportRun moves projects that have only one volume from one cluster to another.
type projectImportRun struct {
	old, target *labCluster
	dir         string
}

// measureProjectImport downloads the image of a project's volume to a file, and then moves the project. With
// more volumes, the source would save some on the same cores while the first is copied.
func measureProjectImport(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp("/var/tmp", "kilonova-import-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, DiskMiB: 8192 + movedVolumeGiB<<10 + b.runs*movedVolumeMiB, Flags: []string{"--disk-ratio", "100"}}
	return b.withLabOptions(ctx, options, func(old *labCluster) error {
		return b.withLabOptions(ctx, options, func(target *labCluster) error {
			r := &projectImportRun{old, target, dir}
			if err := r.prepare(ctx); err != nil {
				return err
			}
			name := fmt.Sprintf("move of a raw volume of %d GiB with %d MiB of data, once its image exists, speed to a ", movedVolumeGiB, movedVolumeMiB)
			speed := figure{Name: name + "plain download", Unit: "times", Limit: 0.8, AtLeast: true}
			checked := figure{Name: name + "download with its checksum", Unit: "times"}
			for run := range b.runs {
				project := fmt.Sprint("shop", run)
				plain, summed, err := r.fillAndDownload(ctx, project)
				if err != nil {
					return err
				}
				took, err := r.move(ctx, project)
				if err != nil {
					return err
				}
				b.note("the download took %.1f s, with its checksum %.1f s, and the move %.1f s", plain.Seconds(), summed.Seconds(), took.Seconds())
				speed.Values, checked.Values = append(speed.Values, plain.Seconds()/took.Seconds()), append(checked.Values, summed.Seconds()/took.Seconds())
			}
			b.add(speed, checked)
			return nil
		})
	})
}

// move returns the time from the moment that the first image exists to the end of the move.
func (r *projectImportRun) move(ctx context.Context, project string) (time.Duration, error) {
	cmd := r.target.cloud.Nodes[0].KilonovaOutside(ctx, "import", "project", "openstack://old", project, "--yes", "--transfer-format", "raw")
	notes := &copyClock{}
	cmd.Env, cmd.Stderr = append(cmd.Env, "OS_CLIENT_CONFIG_FILE="+filepath.Join(r.dir, "clouds.yaml")), notes
	if err := cmd.Run(); err != nil || notes.began.IsZero() {
		return 0, fmt.Errorf("the move has failed, or has copied nothing: %v: %s", err, notes.text)
	}
	return time.Since(notes.began), nil
}

// copyClock takes a move's notes, and records when its first copy begins.
type copyClock struct {
	text  []byte
	began time.Time
}

func (c *copyClock) Write(note []byte) (int, error) {
	c.text = append(c.text, note...)
	if c.began.IsZero() && bytes.Contains(c.text, []byte("Copying volume")) {
		c.began = time.Now()
	}
	return len(note), nil
}

// prepare writes a clouds.yaml with both clusters, and gives the source the image of the volume.
func (r *projectImportRun) prepare(ctx context.Context) error {
	clouds := map[string]any{}
	for name, each := range map[string]*labCluster{"old": r.old, testlogin.CloudName: r.target} {
		var file struct{ Clouds map[string]any }
		text, err := os.ReadFile(each.cloud.CloudsFile())
		if err = errors.Join(err, yaml.Unmarshal(text, &file)); err != nil {
			return err
		}
		clouds[name] = file.Clouds[testlogin.CloudName]
	}
	data, path := make([]byte, movedVolumeMiB<<20), filepath.Join(r.dir, "data.raw")
	_, _ = rand.Read(data) // It never fails.
	text, err := yaml.Marshal(map[string]any{"clouds": clouds})
	if err = errors.Join(err, os.WriteFile(filepath.Join(r.dir, "clouds.yaml"), text, 0o600), os.WriteFile(path, data, 0o600)); err != nil {
		return err
	}
	return errors.Join(r.atSource(ctx, "image create data --disk-format raw --public --file %s", path), os.Remove(path))
}

func (r *projectImportRun) atSource(ctx context.Context, line string, args ...any) error {
	if out, err := r.old.cloud.Nodes[0].KilonovaOutside(ctx, strings.Fields(fmt.Sprintf(line, args...))...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return nil
}

// fillAndDownload creates a project with its volume. It times a download of that, and one that also computes
// Glance's checksum, as OpenStack's clients do.
func (r *projectImportRun) fillAndDownload(ctx context.Context, project string) (plain, summed time.Duration, err error) {
	err = errors.Join(r.atSource(ctx, "project create %s", project),
		r.atSource(ctx, "volume create %s --project %[1]s --image data --size %d --wait", project, movedVolumeGiB))
	var list struct{ Volumes []struct{ ID string } }
	if err = errors.Join(err, r.old.admin.get(ctx, "/volume/v3/volumes?all_tenants=1&name="+project, &list)); err != nil {
		return 0, 0, err
	}
	image, err := r.save(ctx, list.Volumes[0].ID)
	if err != nil {
		return 0, 0, err
	}
	plain, plainErr := r.download(ctx, image, io.Discard)
	summed, summedErr := r.download(ctx, image, sha512.New())
	return plain, summed, errors.Join(plainErr, summedErr, r.old.admin.delete(ctx, image))
}

// save makes an image of a volume, and returns its path.
func (r *projectImportRun) save(ctx context.Context, volume string) (path string, err error) {
	var made map[string]struct {
		ID string `json:"image_id"`
	}
	const action = "os-volume_upload_image"
	err = r.old.admin.post(ctx, "/volume/v3/volumes/"+volume+"/action", map[string]any{action: map[string]any{"image_name": "plain", "disk_format": "raw"}}, &made)
	path = "/image/v2/images/" + made[action].ID
	for image := (struct{ Status string }{}); err == nil && image.Status != "active"; { // An image that fails is deleted.
		time.Sleep(20 * time.Millisecond)
		err = r.old.admin.get(ctx, path, &image)
	}
	return path, err
}

// download times the copy of an image to a file and to sum.
func (r *projectImportRun) download(ctx context.Context, image string, sum io.Writer) (time.Duration, error) {
	began := time.Now()
	res, err := r.old.admin.open(ctx, http.MethodGet, image+"/file", nil)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	f, err := os.Create(filepath.Join(r.dir, "plain"))
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(io.MultiWriter(f, sum), res.Body)
	took := time.Since(began)
	if err == nil && n < movedVolumeMiB<<20 {
		err = fmt.Errorf("the download of %s ends after %d bytes with %s", image, n, res.Status)
	}
	return took, errors.Join(err, f.Close(), os.Remove(f.Name()))
}
