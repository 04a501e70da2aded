package libvirt

import (
	"context"
	"encoding/xml"
	"os"
	"path/filepath"

	rpc "github.com/digitalocean/go-libvirt"
)

// statusFile returns the path of the file in which libvirtd records an active domain.
func (d *Driver) statusFile(dom rpc.Domain) string {
	return filepath.Join(filepath.Dir(d.cfg.Socket), "qemu", dom.Name+".xml")
}

// busyView reads the definition of an active domain from libvirt's status file, if a job holds the
// domain. In all other cases it returns false, and the caller asks libvirt.
//
// libvirt 11.3 waits up to 30 s for a domain's job before it returns the XML, unlike 9.0. One hung
// QEMU would thus make every list of the host's domains time out.
func (d *Driver) busyView(ctx context.Context, dom rpc.Domain) (domainView, bool) {
	state, err := d.controlState(ctx, dom)
	if err != nil || state == rpc.DomainControlOk {
		return domainView{}, false
	}
	var status struct {
		Domain *domainView `xml:"domain"`
	}
	text, err := os.ReadFile(d.statusFile(dom))
	if err != nil || xml.Unmarshal(text, &status) != nil || status.Domain == nil {
		return domainView{}, false
	}
	return status.Domain.withMoves(), true
}

// controlState tells what libvirt is doing with an active domain. It waits for no job.
func (d *Driver) controlState(ctx context.Context, dom rpc.Domain) (rpc.DomainControlState, error) {
	return ask(ctx, d.rpc, "read control state of domain "+dom.Name, func(l *rpc.Libvirt) (rpc.DomainControlState, error) {
		state, _, _, err := l.DomainGetControlInfo(dom, 0)
		return rpc.DomainControlState(state), err
	})
}
