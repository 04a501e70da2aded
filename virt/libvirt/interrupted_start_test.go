package libvirt

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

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

// A libvirtd that finds the QEMU of an unfinished start ends it. Meanwhile libvirt 11.3 can report the
// domain as "in shutdown", which must not be taken for a guest that has started.
func TestQEMU_GuestOfAnInterruptedStartIsNeverReportedAsRunning(t *testing.T) {
	// Reads fail until the driver has reconnected.
	for name, read := range map[string]func(*bench, rpc.Domain) virt.Power{
		"listing": func(b *bench, dom rpc.Domain) virt.Power {
			list, _ := b.driver.states(b.ctx)
			for _, d := range list {
				if d.dom.UUID == dom.UUID {
					p, _ := power(d.state, d.reason)
					return p
				}
			}
			return virt.PowerUnknown
		},
		"one domain": func(b *bench, dom rpc.Domain) virt.Power {
			p, _ := b.driver.power(b.ctx, dom)
			return p
		},
	} {
		t.Run(name, func(t *testing.T) { watchInterruptedStart(t, read) })
	}
}

func watchInterruptedStart(t *testing.T, read func(*bench, rpc.Domain) virt.Power) {
	b := newBench(t, nil)
	b.start()
	dom := b.dom()
	b.must("pause", b.driver.Pause(b.ctx, b.id))
	paused, err := os.ReadFile(b.statusFile())
	b.must("read the status file", err)
	starting := regexp.MustCompile(`<domstatus state='paused' reason='[^']*'`).
		ReplaceAll(paused, []byte(`<domstatus state='paused' reason='starting up'`))
	b.must("write the status file", os.WriteFile(b.statusFile(), starting, 0o600))
	libvirtd(t).kill(t)

	// The state is seen by a request that waits while libvirtd ends QEMU, so many ask at once.
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Microsecond) {
				switch read(b, dom) {
				case virt.PowerRunning:
					t.Error("the guest is reported as running")
					return
				case virt.PowerOff:
					return
				}
			}
			t.Error("libvirtd did not end the guest")
		})
	}
	readers.Wait()
}
