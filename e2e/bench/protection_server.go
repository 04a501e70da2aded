package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// haServer is the server of replica/gaps. It has at most one volume attached.
type haServer struct {
	*replicated
	dataGiB int
	pools   string // holds the directories of the second pool and of the backup target

	volume             string // the one that was created last
	hasPool, encrypted bool
	attached, full     bool // describe that volume

	shown struct { // by the last awaitStatus
		testServer
		Flavor struct{ RAM, Disk int }
	}
}

// newHAServer boots an HA server with that much data.
func (t *labCluster) newHAServer(ctx context.Context, dataGiB int, pools string) (*haServer, error) {
	r, err := t.newFilled(ctx, "protected", dataGiB<<10)
	if err != nil {
		return nil, err
	}
	s := &haServer{replicated: r, dataGiB: dataGiB, pools: pools}
	_, err = r.run(ctx, "fsfreeze --freeze /disk") // The first build is faster beside an idle guest.
	err = errors.Join(err, r.protect(ctx))
	_, thawErr := r.run(ctx, "fsfreeze --unfreeze /disk")
	return s, errors.Join(err, thawErr, r.enableHA(ctx), s.awaitStatus(ctx, "ACTIVE"))
}

// pollUntil calls reached until it returns true or an error.
func pollUntil(ctx context.Context, what string, reached func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		ok, err := reached()
		if ok && err == nil {
			return nil
		}
		if err := errors.Join(err, sleep(ctx, 2*protectionPoll)); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}

// awaitStatus waits until the server has a status and no task, and updates its node.
func (s *haServer) awaitStatus(ctx context.Context, status string) error {
	return pollUntil(ctx, "the server is "+status, func() (reached bool, err error) {
		if err := s.admin.get(ctx, "/compute/v2.1/servers/"+s.id, &struct{ Server any }{&s.shown}); err != nil {
			return false, err
		}
		if s.shown.Status == "ERROR" {
			return false, errors.New(s.shown.Fault.Message)
		}
		s.home, err = s.node(s.shown.Host)
		return s.shown.Status == status && s.shown.Task == nil, err
	})
}

// awaitWrites waits until the guest reports another synced write.
func (s *haServer) awaitWrites(ctx context.Context) error {
	before, err := heard(s.home, s.id)
	if err != nil {
		return err
	}
	return pollUntil(ctx, "the guest writes", func() (bool, error) {
		now, err := heard(s.home, s.id)
		return now.Count != before.Count, err
	})
}

// third returns the node that has neither the server nor its replica.
func (s *haServer) third() *cloud.Node {
	return s.cloud.Nodes[slices.IndexFunc(s.cloud.Nodes, func(n *cloud.Node) bool { return n != s.home && n != s.replica })]
}

// newVolume detaches the present volume, and creates an empty one.
func (s *haServer) newVolume(ctx context.Context) error {
	return s.replaceVolume(ctx, map[string]any{"size": s.dataGiB})
}

// newEncryptedVolume is newVolume for an encrypted one of 1 GiB.
// attachEncrypted attaches an encrypted volume, unless the previous operation has.
func (s *haServer) attachEncrypted(ctx context.Context) error {
	if s.encrypted {
		return nil
	}
	s.encrypted = true
	return inOrder((*haServer).newEncryptedVolume, (*haServer).attach)(s, ctx)
}

func (s *haServer) newEncryptedVolume(ctx context.Context) error {
	var made struct {
		Type struct{ ID string } `json:"volume_type"`
	}
	err := errors.Join(s.admin.put(ctx, "/cluster/v1/settings", map[string]any{"settings": map[string]any{"plain_volume_keys": "allow"}}),
		s.admin.post(ctx, "/volume/v3/types", map[string]any{"volume_type": map[string]any{"name": "encrypted"}}, &made))
	if err == nil {
		luks := map[string]any{"provider": "luks", "control_location": "front-end"}
		err = s.admin.post(ctx, "/volume/v3/types/"+made.Type.ID+"/encryption", map[string]any{"encryption": luks}, nil)
	}
	if err != nil {
		return err
	}
	return s.replaceVolume(ctx, map[string]any{"size": 1, "volume_type": made.Type.ID})
}

func (s *haServer) replaceVolume(ctx context.Context, volume map[string]any) error {
	if err := s.detach(ctx); err != nil {
		return err
	}
	var made struct{ Volume struct{ ID string } }
	if err := s.admin.post(ctx, "/volume/v3/volumes", map[string]any{"volume": volume}, &made); err != nil {
		return err
	}
	s.volume, s.full = made.Volume.ID, false
	return s.awaitVolume(ctx, "available")
}

// attachFull attaches a volume that is full of data. The guest fills a new one from its root disk.
// With direct I/O, its emulated CPU does not touch the data.
func (s *haServer) attachFull(ctx context.Context) error {
	if s.full {
		return s.attach(ctx)
	}
	err := inOrder((*haServer).newVolume, (*haServer).attach)(s, ctx)
	if err == nil {
		err = s.awaitCurrent(ctx)
	}
	const pieceMiB = 256
	for at := 0; at < s.dataGiB<<10 && err == nil; at += pieceMiB {
		_, err = s.run(ctx, fmt.Sprintf("until [ -b /dev/vdb ]; do sleep 1; done; "+
			"dd if=/dev/vda of=/dev/vdb bs=1M skip=%d seek=%d count=%d iflag=direct oflag=direct conv=fsync", 1024+at, at, pieceMiB))
	}
	s.full = err == nil
	return err
}

func (s *haServer) attach(ctx context.Context) error {
	if s.attached {
		return nil
	}
	body := map[string]any{"volumeAttachment": map[string]any{"volumeId": s.volume}}
	if err := s.admin.post(ctx, "/compute/v2.1/servers/"+s.id+"/os-volume_attachments", body, nil); err != nil {
		return err
	}
	s.attached = true
	return s.awaitVolume(ctx, "in-use")
}

func (s *haServer) detach(ctx context.Context) error {
	if !s.attached {
		return nil
	}
	if err := s.admin.delete(ctx, "/compute/v2.1/servers/"+s.id+"/os-volume_attachments/"+s.volume); err != nil {
		return err
	}
	s.attached = false
	return s.awaitVolume(ctx, "available")
}

func (s *haServer) awaitVolume(ctx context.Context, status string) error {
	return pollUntil(ctx, "the volume is "+status, func() (bool, error) {
		var shown struct{ Volume struct{ Status string } }
		err := s.admin.get(ctx, "/volume/v3/volumes/"+s.volume, &shown)
		return shown.Volume.Status == status, err
	})
}
