package libvirt

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// libvirt has no events of its own for the block jobs that this driver starts through QMP, but it passes QEMU's on.
// The protocol library subscribes to those only for one domain at a time, and taking such a subscription back can crash
// libvirtd (see subscribe). So the driver subscribes for all domains, and reads the events off the connection.

// From libvirt's qemu_protocol.x and libvirt-qemu.h.
const (
	qemuProgram      = 0x20008087
	qemuMonitorEvent = 6
	eventNameIsRegex = 1

	packetHeaderBytes = 28 // the length, program, version, procedure, type, serial and status
	maxPacketBytes    = 32<<20 + packetHeaderBytes
)

// recheckAfter is how long an answer holds although no event has come.
const recheckAfter = 5 * time.Minute

var _ virt.JobWatcher = (*Driver)(nil)

// jobEvents numbers the events of guests' block jobs.
type jobEvents struct {
	mu      sync.Mutex
	count   uint64
	since   uint64 // the count when the present connection began; 0: there is none
	last    map[cluster.InstanceID]uint64
	checked map[cluster.InstanceID]time.Time // when a guest had no disk errors, during the present connection
}

func (j *jobEvents) listen(on bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.count++
	j.since, j.last, j.checked = 0, map[cluster.InstanceID]uint64{}, map[cluster.InstanceID]time.Time{}
	if on {
		j.since = j.count
	}
}

func (j *jobEvents) note(id cluster.InstanceID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.since != 0 {
		j.count++
		j.last[id] = j.count
	}
}

// forget is for a domain whose QEMU has ended.
func (j *jobEvents) forget(id cluster.InstanceID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.last, id)
	delete(j.checked, id)
}

// checkDue reports whether an event about a guest's disk errors may have been lost since its last check.
// The caller calls passed if its own check finds none.
func (j *jobEvents) checkDue(id cluster.InstanceID) (due bool, passed func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	since := j.since
	return time.Since(j.checked[id]) >= recheckAfter, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		if since != 0 && since == j.since {
			j.checked[id] = time.Now()
		}
	}
}

// JobEvents implements virt.JobWatcher.
func (d *Driver) JobEvents(id cluster.InstanceID) uint64 {
	d.jobs.mu.Lock()
	defer d.jobs.mu.Unlock()
	return max(d.jobs.since, d.jobs.last[id])
}

// subscribeToJobs reports whether libvirt sends the events. Only its driver for QEMU has them.
func subscribeToJobs(ctx context.Context, k *link) bool {
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx)) // See subscribe.
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(subscribeGrace, cancel) })()
	_, err := ask(patient, k, "subscribe to block job events", func(l *rpc.Libvirt) (int32, error) {
		return l.QEMUConnectDomainMonitorEventRegister(nil, rpc.OptString{"JOB"}, eventNameIsRegex)
	})
	return err == nil
}

// eventTap passes on what libvirtd sends, and reports each of QEMU's events in it.
type eventTap struct {
	net.Conn
	heard  func(cluster.InstanceID)
	unread bytes.Buffer
}

// Read implements net.Conn.
func (t *eventTap) Read(p []byte) (int, error) {
	if t.unread.Len() == 0 {
		if _, err := io.CopyN(&t.unread, t.Conn, 4); err != nil {
			return 0, err
		}
		length := min(max(binary.BigEndian.Uint32(t.unread.Bytes()), 4), maxPacketBytes)
		if _, err := io.CopyN(&t.unread, t.Conn, int64(length-4)); err != nil {
			return 0, err
		}
		if id, ok := eventDomain(t.unread.Bytes()); ok {
			t.heard(id)
		}
	}
	return t.unread.Read(p)
}

// eventDomain reads the domain of a qemu_domain_monitor_event_msg, which begins with the ID of the subscription, the
// domain's name and its UUID.
func eventDomain(packet []byte) (cluster.InstanceID, bool) {
	const name = packetHeaderBytes + 8
	word := func(at int) uint32 { return binary.BigEndian.Uint32(packet[at:]) }
	if len(packet) < name || word(4) != qemuProgram || word(12) != qemuMonitorEvent {
		return "", false
	}
	var id rpc.UUID
	at := name + (int64(word(name-4))+3)&^3
	if int64(len(packet)) < at+int64(len(id)) {
		return "", false
	}
	copy(id[:], packet[at:])
	return instanceID(id), true
}
