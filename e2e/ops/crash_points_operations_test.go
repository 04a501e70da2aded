package ops

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// operation is one thing that is asked of a volume, and what comes of it.
type operation struct {
	what string
	ask  cloud.Request
	into any // what the answer is read into; nil: it says nothing of interest
	done func() error
}

// run asks, again while a host that another trial's fault hit is not ready for it, and waits until it has come about. Whoever dies meanwhile, it does.
func (p *trial) run(volumeSteps ...operation) error {
	for _, e := range volumeSteps {
		began := time.Now()
		a, err := askAny(p.Guest.Cluster, p.Ctx, e.ask)
		for err == nil && a.Status == http.StatusConflict && time.Since(began) < trialLimit {
			time.Sleep(harness.PollEvery)
			a, err = askAny(p.Guest.Cluster, p.Ctx, e.ask)
		}
		if err == nil {
			err = a.Want(http.StatusOK, http.StatusAccepted, http.StatusNoContent)
		}
		if err == nil && e.into != nil {
			err = a.Into(e.into)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", e.what, err)
		}
		for ; ; time.Sleep(harness.PollEvery) {
			err := e.done()
			if err == nil {
				break
			}
			if time.Since(began) > trialLimit || p.Ctx.Err() != nil {
				return fmt.Errorf("%s: %w", e.what, err)
			}
		}
	}
	return nil
}

func postRequest(path string, body harness.Object) cloud.Request {
	return cloud.Request{Method: http.MethodPost, Path: path, Body: body}
}

func deleteRequest(path string) cloud.Request {
	return cloud.Request{Method: http.MethodDelete, Path: path}
}

func (p *trial) volumePath() string { return "/volume/v3/volumes/" + p.dataVolume }

func (p *trial) attachmentsPath() string {
	return "/compute/v2.1/servers/" + p.ID + "/os-volume_attachments"
}

// attachStep attaches the trial's volume, and waits until the guest writes more than it has by now.
func (p *trial) attachStep(sc *crashCluster) operation {
	unheard := sc.hearVolumes(p.Cluster, p.ID)
	written := sc.written(p.dataVolume)
	body := harness.Object{"volumeAttachment": harness.Object{"volumeId": p.dataVolume}}
	return operation{"attach it", postRequest(p.attachmentsPath(), body), nil, func() error {
		return errors.Join(unheard, p.dataVolumeIs("in-use", 0), sc.countsOn(p.Cluster, p.ID, p.dataVolume, written))
	}}
}

func (p *trial) detachStep() operation {
	return operation{"detach it", deleteRequest(p.attachmentsPath() + "/" + p.dataVolume), nil, func() error { return p.dataVolumeIs("available", 0) }}
}

func (p *trial) deleteStep(path string) operation {
	return operation{"delete " + path, deleteRequest(path), nil, func() error { return p.isGone(path) }}
}

// lifeOfVolume is all that a volume may go through beside a server: the guest gets it, and counts on it; it grows under the guest, and is saved; the guest gives it back, it goes to another
// node, and comes back to the guest, which finds all that it wrote. Given back again it gets a second copy, becomes an image, and is deleted.
func lifeOfVolume(sc *crashCluster, p *trial) error {
	volume, detach := p.volumePath(), p.detachStep()
	var saved struct{ Snapshot struct{ ID string } }
	away := p.Other(p.home).Name()
	err := p.run(p.attachStep(sc),
		operation{"extend it", postRequest(volume+"/action", harness.Object{"os-extend": harness.Object{"new_size": 2}}), nil, func() error { return p.dataVolumeIs("in-use", 2) }},
		operation{"save it", postRequest("/volume/v3/snapshots", harness.Object{"snapshot": harness.Object{"volume_id": p.dataVolume, "force": true}}), &saved, func() error {
			return p.is("/volume/v3/snapshots/"+saved.Snapshot.ID, "available")
		}})
	if err != nil {
		return err
	}
	snapshot := "/volume/v3/snapshots/" + saved.Snapshot.ID
	err = p.run(p.deleteStep(snapshot), detach,
		operation{"send it away", postRequest(volume+"/action", harness.Object{"os-migrate_volume": harness.Object{"host": away}}), nil, func() error { return p.dataVolumeOn(away) }})
	if err != nil {
		return err
	}
	var image struct {
		Upload struct {
			ID string `json:"image_id"`
		} `json:"os-volume_upload_image"`
	}
	err = p.run(p.attachStep(sc), detach,
		operation{"ask for a second copy", postRequest(volume+"/metadata", harness.Object{"metadata": harness.Object{cluster.KeyReplicas: "2"}}), nil, p.copiesMade},
		operation{"make an image of it", postRequest(volume+"/action", harness.Object{"os-volume_upload_image": harness.Object{"image_name": "of a volume", "disk_format": "qcow2"}}), &image, func() error {
			return p.is("/image/v2/images/"+image.Upload.ID, "active")
		}})
	if err != nil {
		return err
	}
	picture := "/image/v2/images/" + image.Upload.ID
	return p.run(operation{"delete the image", deleteRequest(picture), nil, func() error {
		return errors.Join(p.isGone(picture), p.dataVolumeIs("available", 0)) // as in Cinder, it is "uploading" a little longer than its image is "saving"
	}}, p.deleteStep(volume))
}

// state is how a volume, a snapshot or an image is shown.
type state struct {
	Status string
	Size   int
	Type   string `json:"volume_type"`
	Host   string `json:"os-vol-host-attr:host"`
}

// shown reads one.
func (p *trial) shown(path string) (state, error) {
	var got struct {
		state
		Volume, Snapshot *state
	}
	err := getAny(p.Guest.Cluster, p.Ctx, path, &got)
	for _, inner := range []*state{got.Volume, got.Snapshot} {
		if inner != nil {
			return *inner, err
		}
	}
	return got.state, err
}

func (p *trial) is(path, want string) error {
	now, err := p.shown(path)
	if err == nil && now.Status != want {
		err = fmt.Errorf("it is %s", now.Status)
	}
	return err
}

func (p *trial) isGone(path string) error {
	a, err := askAny(p.Guest.Cluster, p.Ctx, cloud.Request{Path: path})
	if err != nil {
		return err
	}
	return a.Want(http.StatusNotFound)
}

// dataVolumeIs checks the status of the trial's volume, and its size unless that is 0.
func (p *trial) dataVolumeIs(status string, size int) error {
	now, err := p.shown("/volume/v3/volumes/" + p.dataVolume)
	if err == nil && (now.Status != status || size > 0 && now.Size != size) {
		err = fmt.Errorf("it is %+v", now)
	}
	return err
}

// dataVolumeOn checks that the trial's volume is on a node and is not being moved.
func (p *trial) dataVolumeOn(node string) error {
	now, err := p.shown("/volume/v3/volumes/" + p.dataVolume)
	if host, _, _ := strings.Cut(now.Host, "@"); err == nil && (now.Status != "available" || host != node) {
		err = fmt.Errorf("it is %+v", now)
	}
	return err
}

// copiesMade tells whether all volumes have their second copy that ask for one.
func (p *trial) copiesMade() error {
	var got struct{ Volumes struct{ Asked, Copied int } }
	err := getAny(p.Guest.Cluster, p.Ctx, "/cluster/v1/check", &got)
	if v := got.Volumes; err == nil && (v.Asked == 0 || v.Copied < v.Asked) {
		err = fmt.Errorf("%d of %d volumes have a second copy", v.Copied, v.Asked)
	}
	return err
}

// sparingly leaves some of what can go wrong: of what is done to servers with a volume to boot from or a replica, which others do as well, the daemon dies where it comes by first, and by turns its libvirtd or
// the leader.
func sparingly(all []crashpoint.Case) []crashpoint.Case {
	var places []crashpoint.Case
	return slices.DeleteFunc(slices.Clone(all), func(c crashpoint.Case) bool {
		if op := serverOpNamed(c.Operation); !op.volumed && !op.replicated {
			return false
		}
		if c.Hit > 1 {
			return true
		}
		place := c
		place.Fault = crashpoint.None
		at := slices.Index(places, place)
		if at < 0 {
			at, places = len(places), append(places, place)
		}
		return c.Fault != daemon && c.Fault != faultKinds[1+at%2]
	})
}
