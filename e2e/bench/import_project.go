package main

import (
	"context"
	"crypto/rand"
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
	movedVolumes   = 4
	movedVolumeMiB = 256 // of random data
)

// projectImportRun moves projects that have only volumes from one cluster to another.
type projectImportRun struct {
	old, target *labCluster
	dir         string
}

// measureProjectImport downloads the images of a project's volumes to a file, and then moves the project.
func measureProjectImport(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp("/var/tmp", "kilonova-import-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, DiskMiB: 8192 + b.runs*movedVolumes*movedVolumeMiB, Flags: []string{"--disk-ratio", "100"}}
	return b.withLabOptions(ctx, options, func(old *labCluster) error {
		return b.withLabOptions(ctx, options, func(target *labCluster) error {
			r := &projectImportRun{old, target, dir}
			if err := r.prepare(ctx); err != nil {
				return err
			}
			name := fmt.Sprintf("move of a project with %d volumes of %d MiB, speed to ", movedVolumes, movedVolumeMiB)
			speed := figure{Name: name + "a plain download of their images", Unit: "times", Limit: 0.8, AtLeast: true}
			whole := figure{Name: name + "making those images at the source and downloading them", Unit: "times"}
			for run := range b.runs {
				project := fmt.Sprint("shop", run)
				saving, download, err := r.fillAndDownload(ctx, project)
				if err != nil {
					return err
				}
				cmd := target.cloud.Nodes[0].KilonovaOutside(ctx, "import", "project", "openstack://old", project, "--yes", "--temp-dir", dir)
				cmd.Env = append(cmd.Env, "OS_CLIENT_CONFIG_FILE="+filepath.Join(dir, "clouds.yaml"))
				began := time.Now()
				if out, err := cmd.CombinedOutput(); err != nil {
					return fmt.Errorf("move the project: %w: %s", err, out)
				}
				took := time.Since(began).Seconds()
				b.note("making the images took %.1f s, their download %.1f s, and the move %.1f s", saving.Seconds(), download.Seconds(), took)
				speed.Values, whole.Values = append(speed.Values, download.Seconds()/took), append(whole.Values, (saving+download).Seconds()/took)
			}
			b.add(speed, whole)
			return nil
		})
	})
}

// prepare writes a clouds.yaml with both clusters, and gives the source the image of the volumes.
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

// fillAndDownload creates a project with its volumes, and times the plain way to get their data.
func (r *projectImportRun) fillAndDownload(ctx context.Context, project string) (saving, download time.Duration, err error) {
	err = r.atSource(ctx, "project create %s", project)
	for i := 0; i < movedVolumes && err == nil; i++ {
		err = r.atSource(ctx, "volume create %s-%d --project %[1]s --image data --size 1 --wait", project, i)
	}
	var list struct{ Volumes []struct{ ID, Name string } }
	if err = errors.Join(err, r.old.admin.get(ctx, "/volume/v3/volumes?all_tenants=1", &list)); err != nil {
		return 0, 0, err
	}
	for _, v := range list.Volumes {
		if !strings.HasPrefix(v.Name, project+"-") {
			continue
		}
		began := time.Now()
		image, err := r.save(ctx, v.ID)
		if err != nil {
			return 0, 0, err
		}
		saving, began = saving+time.Since(began), time.Now()
		err = r.download(ctx, image)
		download += time.Since(began)
		if err = errors.Join(err, os.Remove(filepath.Join(r.dir, "plain")), r.old.admin.delete(ctx, image)); err != nil {
			return 0, 0, err
		}
	}
	return saving, download, nil
}

// save makes an image of a volume, and returns its path.
func (r *projectImportRun) save(ctx context.Context, volume string) (path string, err error) {
	var made map[string]struct {
		ID string `json:"image_id"`
	}
	const action = "os-volume_upload_image"
	err = r.old.admin.post(ctx, "/volume/v3/volumes/"+volume+"/action", map[string]any{action: map[string]any{"image_name": "plain", "disk_format": "qcow2"}}, &made)
	path = "/image/v2/images/" + made[action].ID
	for image := (struct{ Status string }{}); err == nil && image.Status != "active"; { // An image that fails is deleted.
		time.Sleep(20 * time.Millisecond)
		err = r.old.admin.get(ctx, path, &image)
	}
	return path, err
}

func (r *projectImportRun) download(ctx context.Context, image string) error {
	res, err := r.old.admin.open(ctx, http.MethodGet, image+"/file", nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	f, err := os.Create(filepath.Join(r.dir, "plain"))
	if err != nil {
		return err
	}
	n, err := io.Copy(f, res.Body)
	if err == nil && n < movedVolumeMiB<<20 {
		err = fmt.Errorf("the download of %s ends after %d bytes with %s", image, n, res.Status)
	}
	return errors.Join(err, f.Close())
}
