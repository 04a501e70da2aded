package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Op names a method of the driver.
type Op string

// The operations that can be made to fail.
const (
	OpHost        Op = "host"
	OpDomains     Op = "domains"
	OpBuild       Op = "build"
	OpStart       Op = "start"
	OpStop        Op = "stop"
	OpRemove      Op = "remove"
	OpRemoveDisks Op = "remove-disks"
	OpConsole     Op = "console"

	OpStamp      Op = "stamp"
	OpPause      Op = "pause"
	OpUnpause    Op = "unpause"
	OpSave       Op = "save"
	OpAttachDisk Op = "attach-disk"
	OpDetachDisk Op = "detach-disk"
	OpResizeDisk Op = "resize-disk"
	OpAttachNIC  Op = "attach-nic"
	OpDetachNIC  Op = "detach-nic"

	OpCapture Op = "capture"
	OpExport  Op = "export"
	OpImport  Op = "import"

	OpDial        Op = "dial"
	OpDiagnostics Op = "diagnostics"
	OpSetPassword Op = "set-password"
	OpCrash       Op = "crash"

	OpMirror       Op = "mirror"
	OpMirrored     Op = "mirrored"
	OpEndMirror    Op = "end-mirror"
	OpMakeReplica  Op = "make-replica"
	OpServeReplica Op = "serve-replica"
	OpDiscard      Op = "discard"
	OpRefuse       Op = "refuse"
	OpCatchUp      Op = "catch-up"
	OpWriteReplica Op = "write-replica" // each write that comes over what ServeReplica gave; one that fails breaks the stream

	OpReceive      Op = "receive"
	OpMigrate      Op = "migrate"
	OpAbortMigrate Op = "abort-migrate"
	OpForceMigrate Op = "force-migrate"
	OpLand         Op = "land" // the destination's part in a Migrate, when the guest's last memory has come
)

// ErrInjected is wrapped by every failure that a Fault asked for and that took no effect.
var ErrInjected = errors.New("injected fault")

// Fault describes the faults to inject into one operation. They combine in the order of the fields.
type Fault struct {
	Slow     time.Duration // each call waits this long first
	Hang     bool          // each call waits until its context ends, and takes no effect
	Fail     int           // as many of the next calls fail and take no effect
	FailRate float64       // share of the further calls that do so, 0 to 1
	Lose     int           // as many of the next calls take effect and still return virt.ErrUnavailable

	// At is the progress, in percent, at which Hang, Fail or FailRate takes effect in a long
	// operation. Slow is then spread evenly over the operation. It applies to OpCapture, OpImport
	// and OpMigrate.
	At int

	// Restless keeps a migration from converging beyond At percent until it is forced or aborted,
	// as if the guest changed its memory faster than it is sent. It applies to OpMigrate.
	Restless bool

	// GuestCrash, if not 0, crashes every guest this long after it starts. It applies to OpStart.
	GuestCrash time.Duration

	// Hold keeps running guests from releasing a device until the caller's context is done. It
	// applies to OpDetachDisk and OpDetachNIC.
	Hold bool
}

// SetFault sets the fault of an operation. The zero Fault clears it.
func (d *Driver) SetFault(op Op, f Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults[op] = &f
}

// SetDown makes the hypervisor unreachable, as if libvirtd were stopped, or reachable again. While
// it is down, guests keep running and every call returns virt.ErrUnavailable.
func (d *Driver) SetDown(down bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.down == down || d.closed {
		return
	}
	d.down = down
	d.hint("")
}

// PowerCut simulates a power loss of the host, which turns every domain off at once. The Driver
// stays usable, like a host that has rebooted. Local disks lose what GuestWriteAt has written since
// their last flush, and replicas what they have not synced.
func (d *Driver) PowerCut() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, r := range d.records {
		for _, o := range d.open[id] {
			err = errors.Join(err, o.losePower())
		}
		if r.up() {
			r.powerOff(lostPower, d.cfg.Now())
			err = errors.Join(err, d.put(id, r))
		}
	}
	for s := range d.replicas {
		s.cancel()
		err = errors.Join(err, s.file.losePower())
	}
	d.recent.Close()
	d.openRecords()
	return err
}

// CrashGuest lets the guest of a running domain crash now.
func (d *Driver) CrashGuest(id cluster.InstanceID) error {
	return d.guestDoes(id, func(r *record) error { r.crash("panicked", d.cfg.Now()); return nil })
}

// PowerOffGuest lets the guest of a running domain power itself off now.
func (d *Driver) PowerOffGuest(id cluster.InstanceID) error {
	return d.guestDoes(id, func(r *record) error { r.powerOff("shutdown", d.cfg.Now()); return nil })
}

// GuestWrite simulates a running guest that appends a line to its boot disk. The line survives
// every kind of stop, and is in captures and moved disks. While the disk is mirrored, GuestWrite
// returns when the target has the line or the mirror has ended.
func (d *Driver) GuestWrite(id cluster.InstanceID, text string) error {
	release, err := d.holdWrites(context.Background(), id)
	if err != nil {
		return err
	}
	err = d.guestDoes(id, func(r *record) error { return r.write(text) })
	if release(); err != nil {
		return err
	}
	return d.awaitMirrors(id)
}

// PauseGuest stops the processors of a running domain, as a failing disk does.
func (d *Driver) PauseGuest(id cluster.InstanceID) error {
	return d.guestDoes(id, func(r *record) error {
		if r.Power == virt.PowerRunning {
			r.halt(d.cfg.Now())
		}
		r.Power, r.Reason = virt.PowerPaused, "ioerror"
		return nil
	})
}

// Plant defines a domain without going through Build, as an administrator would with virsh. It
// replaces any domain with the same ID.
func (d *Driver) Plant(dom virt.Domain) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.cfg.Now()
	r := record{Format: recordFormat, Defined: true, Stamp: dom.Stamp, Domain: dom.Name, Power: virt.PowerOff,
		Machine: machine{Name: dom.Name, VCPUs: 1, MemoryMiB: 1},
		Storage: storage{Files: []file{{ID: virt.DiskRoot, Format: formatRaw}}}}
	if dom.Power == virt.PowerRunning || dom.Power == virt.PowerPaused {
		r.powerOn(now)
	}
	if dom.Power == virt.PowerPaused {
		r.halt(now)
	}
	r.Power, r.Reason = dom.Power, dom.Reason
	return d.put(dom.ID, r)
}

func (d *Driver) guestDoes(id cluster.InstanceID, f func(*record) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.records[id]
	if !ok || !r.up() {
		return fmt.Errorf("guest %s is not running", id)
	}
	if err := f(&r); err != nil {
		return fmt.Errorf("guest %s: %w", id, err)
	}
	return d.put(id, r)
}
