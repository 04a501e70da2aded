package libvirt

import (
	"context"
	"syscall"
	"testing"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// beforeJobTimeout is a little less than the 30 s for which libvirt waits for a domain's job.
const beforeJobTimeout = 25 * time.Second

// listAfresh returns what a driver lists of the guest, without its cache.
func (b *bench) listAfresh(d *Driver) virt.Domain {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, beforeJobTimeout)
	defer cancel()
	d.views.forget("")
	all, err := d.Domains(ctx)
	b.must("list", err)
	for _, dom := range all {
		if dom.ID == b.id {
			return dom
		}
	}
	b.Fatal("the domain is not listed")
	return virt.Domain{}
}

// QEMU hangs while libvirt waits for its answer. The domain is still listed as before, and can be removed.
func TestQEMU_HungGuestIsListedAndRemoved(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	dom, before := b.dom(), b.listAfresh(b.driver)
	b.must("stop QEMU", syscall.Kill(qemuProcess(t, string(b.id)), syscall.SIGSTOP))
	answered := make(chan error, 1)
	go func() {
		answered <- b.driver.slowly(b.ctx, "query QEMU", func(l *rpc.Libvirt) error {
			_, err := l.QEMUDomainMonitorCommand(dom, `{"execute":"query-status"}`, 0)
			return err
		})
	}()
	b.eventually("libvirt waits for QEMU", func() bool {
		state, err := b.driver.controlState(b.ctx, dom)
		return err == nil && state == rpc.DomainControlOccupied
	})
	if during := b.listAfresh(b.driver); during != before || before.Stamp.Epoch == 0 {
		t.Errorf("the hung guest is listed as %+v, want %+v", during, before)
	}
	ctx, cancel := context.WithTimeout(b.ctx, beforeJobTimeout)
	defer cancel()
	b.must("remove", b.driver.Remove(ctx, b.id))
	<-answered
}
