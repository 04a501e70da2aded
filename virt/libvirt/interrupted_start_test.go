package libvirt

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// statusFile returns the path of the file in which libvirtd records the active domain.
func (b *bench) statusFile() string {
	return filepath.Join(filepath.Dir(libvirtd(b.T).socket), "qemu", b.dom().Name+".xml")
}

// restartLibvirt kills libvirtd and waits until the driver is connected to the next one.
func (b *bench) restartLibvirt() {
	b.Helper()
	libvirtd(b.T).restart(b.T)
	b.eventually("the driver reconnects", func() bool {
		_, err := b.driver.Domains(b.ctx)
		return err == nil
	})
}

// The test writes the status file that libvirtd leaves when it is killed before QEMU runs.
func TestQEMU_InterruptedStartIsReportedAndItsRemedyWorks(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	file := b.statusFile()
	running, err := os.ReadFile(file)
	b.must("read the status file", err)
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	b.driver.crash.set(b.id, false) // As the interrupted Start did.
	starting := regexp.MustCompile(`<domstatus [^>]*>`).ReplaceAllLiteral(running,
		[]byte("<domstatus state='paused' reason='starting up' pid='0'>\n<job type='none' async='start' flags='0x0'/>"))
	b.must("write the status file", os.WriteFile(file, starting, 0o600))
	b.must("check a start of the current libvirtd", b.driver.checkInterruptedStart(b.dom()))

	b.restartLibvirt()
	if seen := b.seen(); seen.Power != virt.PowerCrashed || seen.Moving {
		t.Errorf("the domain is listed as %+v, want crashed and not migrating", seen)
	}
	for name, err := range map[string]error{
		"start":  b.driver.Start(b.ctx, b.id),
		"stop":   b.driver.Stop(b.ctx, b.id, virt.Destroy),
		"remove": b.driver.Remove(b.ctx, b.id),
	} {
		if !errors.Is(err, errInterruptedStart) || !strings.Contains(err.Error(), file) {
			t.Errorf("%s returned %v, want a refusal that names %s", name, err, file)
		}
	}

	b.must("delete the status file", os.Remove(file))
	b.restartLibvirt()
	b.start()
	if seen := b.seen(); seen.Power != virt.PowerRunning {
		t.Errorf("after the remedy the domain is listed as %+v, want running", seen)
	}
}

// libvirt calls a domain active from the beginning of its start, and refuses a second start after
// waiting for 30 seconds. Here QEMU waits for a connection before it answers libvirt.
func TestQEMU_StartFailsWhileAnEarlierStartIsInProgress(t *testing.T) {
	b := newBench(t, nil)
	dom, name := b.dom(), "hold-"+string(b.id)[:8]
	definition, err := b.driver.readDomain(b.ctx, dom, rpc.DomainXMLInactive)
	b.must("read the definition", err)
	definition.QEMUCommandline = &libvirtxml.DomainQEMUCommandline{Args: []libvirtxml.DomainQEMUCommandlineArg{
		{Value: "-chardev"}, {Value: "socket,id=hold,server=on,wait=on,path=/run/libvirt/" + name},
	}}
	text, err := definition.Marshal()
	b.must("write the definition", err)
	b.must("define", b.driver.define(b.ctx, text))

	first := make(chan error, 1)
	go func() {
		first <- b.driver.slowly(b.ctx, "create domain", func(l *rpc.Libvirt) error { return l.DomainCreate(dom) })
	}()
	socket := filepath.Join(filepath.Dir(libvirtd(t).socket), name)
	b.eventually("QEMU waits", func() bool {
		_, err := os.Stat(socket)
		return err == nil
	})
	b.is("start during the first start", b.driver.Start(b.ctx, b.id), virt.ErrUnavailable)

	conn, err := net.Dial("unix", socket)
	b.must("let QEMU continue", err)
	defer conn.Close()
	b.must("the first start", <-first)
	b.start()
}
