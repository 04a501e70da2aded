package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirtxml"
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
	p := platform{arch: caps.Host.CPU.Arch, cpuMode: d.cfg.CPUMode, cpuModel: d.cfg.CPUModel, diskCache: d.store.cacheOf}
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

// cacheOf gives the cache mode of a disk: none (direct I/O) where its file system allows that, as tmpfs and some others do not; else writeback, which is as safe,
// since guests' flushes are kept. A volume may lie on another file system than what the guest has of its own.
func (s store) cacheOf(file string) string {
	dir := filepath.Dir(file)
	if strings.HasPrefix(dir, s.root+"/") {
		dir = s.root
	}
	return cacheMode(dir)
}

func cacheMode(dir string) string {
	probe := filepath.Join(dir, ".direct-io")
	f, err := os.OpenFile(probe, os.O_CREATE|os.O_WRONLY|unix.O_DIRECT, 0o600)
	if err != nil {
		os.Remove(probe)
		return "writeback"
	}
	defer os.Remove(probe)
	defer f.Close()
	block, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return "writeback"
	}
	defer unix.Munmap(block)
	if _, err := f.Write(block); err != nil && !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EDQUOT) {
		return "writeback"
	}
	return "none"
}
