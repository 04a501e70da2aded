package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// Host is a machine with a libvirt and a node's data directory. The hosts of package lab are such.
type Host interface {
	Run(ctx context.Context, argv ...string) (string, error) // a program there, and gives what it printed
	Path(inside string) (string, error)                      // by which this machine reaches a file there
	DataDir() string                                         // as it is called there
}

// lookLimit bounds a look at one host whose libvirt is well, on a machine that is not.
const lookLimit = time.Minute

// Look fills in what a host holds: what its libvirt says, and what is on its disk.
func (a *Account) Look(ctx context.Context, name string, h Host) error {
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	dir, err := h.Path(h.DataDir())
	if err != nil {
		return err
	}
	held := holdings{}
	for _, look := range []func() error{
		func() error { return held.domains(ctx, h) },
		func() error { return held.volumes(ctx, h) },
		func() error { return held.disks(filepath.Join(dir, "instances")) },
	} {
		if err := look(); err != nil {
			return fmt.Errorf("look at %s: %w", name, err)
		}
	}
	if a.Hosts == nil {
		a.Hosts = map[string]map[string]*Held{}
	}
	a.Hosts[name] = held
	if a.Networking == nil {
		a.Networking = map[string][]string{}
	}
	if a.Networking[name], err = NetworkObjects(h); err != nil {
		return fmt.Errorf("look at %s: %w", name, err)
	}
	a.Left[name] = DataFiles(dir)
	a.LookAtKeptCopies(name, dir)
	for id := range held {
		half, err := filepath.Glob(filepath.Join(dir, "instances", id, "capture.*"))
		if err != nil {
			return err
		}
		a.Left[name] = append(a.Left[name], half...)
	}
	return nil
}

// holdings are what a host holds, by instance.
type holdings map[string]*Held

func (h holdings) of(id string) *Held {
	if h[id] == nil {
		h[id] = &Held{Power: virt.PowerOff}
	}
	return h[id]
}

// domains notes what libvirt knows.
func (h holdings) domains(ctx context.Context, host Host) error {
	for _, list := range []struct {
		which []string
		note  func(h *Held)
	}{
		{nil, func(h *Held) { h.Defined = true }},
		{[]string{"--state-running"}, func(h *Held) { h.Power = virt.PowerRunning }},
		{[]string{"--state-paused"}, func(h *Held) { h.Power = virt.PowerPaused }},
		{[]string{"--with-managed-save"}, func(h *Held) { h.Saved = true }},
	} {
		ids, err := host.Run(ctx, append([]string{"virsh", "list", "--all", "--uuid"}, list.which...)...)
		if err != nil {
			return err
		}
		for _, id := range strings.Fields(ids) {
			list.note(h.of(id))
		}
	}
	return nil
}

// volumes notes which volumes the domains have.
func (h holdings) volumes(ctx context.Context, host Host) error {
	said, err := host.Run(ctx, "virsh", "domstats", "--block")
	if err != nil {
		return err
	}
	var of *Held
	for line := range strings.Lines(said) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if name, ok := strings.CutPrefix(key, "Domain: 'instance-"); ok {
			of = h.of(strings.TrimSuffix(name, "'"))
		}
		folder := filepath.Dir(value)
		if of == nil || !strings.HasSuffix(key, ".path") || filepath.Base(filepath.Dir(folder)) != "volumes" {
			continue
		}
		of.Storage.Volumes = append(of.Storage.Volumes, struct {
			ID string `json:"id"`
		}{VolumeOf(filepath.Base(folder))})
	}
	return nil
}

// disks notes what there is in the folders of instances.
func (h holdings) disks(dir string) error {
	places, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, place := range places {
		if err := h.of(place.Name()).disksIn(filepath.Join(dir, place.Name())); err != nil {
			return err
		}
	}
	return nil
}

// disksIn notes the disks in an instance's folder. Those of the highest epoch are its own.
func (h *Held) disksIn(dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "disks-*", "disk.*"))
	if err != nil {
		return err
	}
	for _, f := range files {
		epoch, err := strconv.ParseUint(strings.TrimPrefix(filepath.Base(filepath.Dir(f)), "disks-"), 10, 64)
		if err != nil {
			return fmt.Errorf("read the epoch of %s: %w", f, err)
		}
		h.Storage.Files = append(h.Storage.Files, File{Epoch: epoch, ID: virt.DiskID(strings.TrimPrefix(filepath.Base(f), "disk."))})
		h.Storage.Epoch = max(h.Storage.Epoch, epoch)
	}
	return nil
}
