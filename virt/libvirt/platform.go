package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// hostCaps remembers what libvirt can do and how it starts QEMU, until libvirtd is replaced.
type hostCaps struct {
	mu      sync.Mutex
	caps    *libvirtxml.Caps
	sandbox *bool   // QEMU gets its seccomp sandbox
	offers  *offers // what guests can have

	revived sync.Once // said that libvirt-guests starts guests at boot
	kvm     kvmState
	saving  saveSpace
}

func (h *hostCaps) forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.caps, h.sandbox, h.offers = nil, nil, nil
}

// capabilities gives libvirt's description of the host.
func (d *Driver) capabilities(ctx context.Context) (*libvirtxml.Caps, error) {
	d.caps.mu.Lock()
	defer d.caps.mu.Unlock()
	if d.caps.caps != nil {
		return d.caps.caps, nil
	}
	text, err := ask(ctx, d.rpc, "get capabilities", func(l *rpc.Libvirt) (string, error) {
		return l.ConnectGetCapabilities()
	})
	if err != nil {
		return nil, err
	}
	var caps libvirtxml.Caps
	if err := xml.Unmarshal([]byte(text), &caps); err != nil {
		return nil, fmt.Errorf("read capabilities: %w", err)
	}
	if caps.Host.CPU == nil {
		return nil, errors.New("read capabilities: the host CPU is missing")
	}
	d.caps.caps = &caps
	return &caps, nil
}

// platform decides what kind of domain guests get here. See platformFor for their CPU.
func (d *Driver) platform(ctx context.Context) (platform, error) {
	caps, err := d.capabilities(ctx)
	if err != nil {
		return platform{}, err
	}
	p := platform{arch: caps.Host.CPU.Arch, cpuMode: d.cfg.CPUMode, cpuModel: d.cfg.CPUModel, diskCache: d.store.cacheOf, stablePages: needsStablePages,
		plainMirror: disk.OnPlainMirror}
	if d.cfg.mock() {
		p.domainType = mockDomain
		return p, nil
	}
	p.uefiVars, p.confinement = true, confinement(caps)
	accel, err := d.accelerator(ctx)
	if err != nil {
		return platform{}, err
	}
	p.domainType = string(accel)
	return p, nil
}

// platformWithVersion is platform with libvirt's version, on which a disk's element depends.
func (d *Driver) platformWithVersion(ctx context.Context) (platform, error) {
	p, err := d.platform(ctx)
	if err != nil || d.cfg.mock() || d.cfg.xen() {
		return p, err
	}
	o, err := d.offered(ctx, p)
	if err == nil {
		p.libvirt = o.libvirt
	}
	return p, err
}

// cacheOf gives the cache mode of a disk: none (direct I/O) where its file system allows that and does not need stable pages; else writeback, which is as safe,
// since guests' flushes are kept. A volume may lie on another file system than what the guest has of its own.
func (s store) cacheOf(file string) string {
	dir := filepath.Dir(file)
	if strings.HasPrefix(dir, s.root+"/") {
		dir = s.root
	}
	return cacheMode(dir)
}

func cacheMode(dir string) string {
	if needsStablePages(dir) || !disk.DirectIO(dir) {
		return "writeback"
	}
	return "none"
}

// needsStablePages is a variable for tests, whose kernel may have no such file system.
var needsStablePages = disk.NeedsStablePages

// needsStablePages reports whether a disk is a file in such a file system, which is always a local one.
func (l laidDisk) needsStablePages(p platform) bool {
	if l.SharedStorage || l.Block || l.RBD != nil {
		return l.Exported
	}
	return p.stablePages != nil && p.stablePages(l.path)
}

// forDisksOf returns the platform that decides the cache modes of a guest's disks.
func (p platform) forDisksOf(g virt.Guest) platform {
	if g.Replicated {
		p.plainMirror = nil
	}
	return p
}

// setCache changes the cache mode of a disk that is a file. The guest cannot see the difference.
func setCache(d *libvirtxml.DomainDisk, mode string) {
	if d.Driver.Cache, d.Driver.IO = mode, ""; mode == "none" {
		d.Driver.IO = "native"
	}
}

// avoidDirectIO corrects a stopped domain that was defined with direct I/O on a file system that needs
// stable pages: by an earlier release, or under another kernel.
func (d *Driver) avoidDirectIO(ctx context.Context, dom rpc.Domain, disks []diskView) error {
	var files []string
	err := abandon.On(ctx, func() error {
		for _, v := range disks {
			if v.Driver.Cache == "none" && v.Source.File != "" && needsStablePages(v.Source.File) {
				files = append(files, v.Source.File)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: the file system does not answer: %w", virt.ErrUnavailable, err)
	} else if len(files) == 0 {
		return nil
	}
	definition, err := d.readDomain(ctx, dom, rpc.DomainXMLInactive|rpc.DomainXMLSecure)
	if err != nil {
		return err
	}
	for i, one := range definition.Devices.Disks {
		if one.Source != nil && one.Source.File != nil && slices.Contains(files, one.Source.File.File) {
			setCache(&definition.Devices.Disks[i], "writeback")
		}
	}
	text, err := definition.Marshal()
	if err != nil {
		return err
	}
	defer d.views.forget(instanceID(dom.UUID))
	return d.define(ctx, text)
}
