package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// recordFormat is the format of the records that are written.
const recordFormat = 1

// record is all that is known of a domain and its disks. It is a value: whoever changes it puts back a copy, and
// changes no slice in place. It holds nothing secret: neither user data nor passwords.
type record struct {
	Format  int        `json:"format,omitempty"`
	Defined bool       `json:"defined,omitempty"`
	Stamp   virt.Stamp `json:"stamp"`
	Domain  string     `json:"domain"` // the hypervisor's name for it
	Machine machine    `json:"machine"`
	NICs    []nic      `json:"nics,omitempty"`
	Storage storage    `json:"storage,omitzero"`

	Power  virt.Power `json:"power"`
	Reason string     `json:"reason,omitempty"`
	Saved  bool       `json:"saved,omitempty"`  // off, and the last boot goes on with the next start
	Frozen bool       `json:"frozen,omitempty"` // see SignalGuests
	Halted bool       `json:"halted,omitempty"` // paused because a file system is full
	Failed bool       `json:"failed,omitempty"` // a disk has had an I/O error since the last start
	Boots  []boot     `json:"boots,omitempty"`  // the latest last

	// Due is when the guest will bring itself to DuePower, for DueReason. Zero: it has no such plan, or
	// DueLeft says how much longer it has to run before.
	Due       time.Time     `json:"due,omitzero"`
	DueLeft   time.Duration `json:"due_left,omitempty"`
	DuePower  virt.Power    `json:"due_power,omitempty"`
	DueReason string        `json:"due_reason,omitempty"`

	Mirrors []mirroring `json:"mirrors,omitempty"` // of its disks, those that are mirrored

	Platform platformState `json:"platform,omitzero"`

	Move       diskMove `json:"move,omitzero"`
	NeedsBuild bool     `json:"needs_build,omitempty"` // a disk has pivoted since the last Build

	migrationState

	boot string // the host's boot under which it was recorded; not part of the record's own JSON
}

// migrationState is what live migrations leave in a record.
type migrationState struct {
	Arriving *virt.Stamp `json:"arriving,omitempty"` // it is to come here, with this stamp
	Leaving  virt.Power  `json:"leaving,omitempty"`  // it was handed over, and this is what it was before; PowerUnknown: it was not
	Half     bool        `json:"half,omitempty"`     // it came here and goes on, and the rest of its memory follows
	Torn     bool        `json:"torn,omitempty"`     // see virt.Domain; of a source, from the moment that it goes on there
}

// machine is what the guest is given besides disks and cards.
type machine struct {
	Name      string `json:"name"`
	VCPUs     int    `json:"vcpus"`
	MemoryMiB int64  `json:"memory_mib"`
	Agent     bool   `json:"agent,omitempty"` // the guest runs an agent

	Dedicated []string `json:"dedicated,omitempty"` // see Driver.Dedicated
}

// mirroring is where a disk of a guest is mirrored to.
type mirroring struct {
	Disk   virt.DiskID `json:"disk,omitempty"`
	Socket string      `json:"socket"`
	Synced bool        `json:"synced,omitempty"` // the other side had all once: the guest's writes wait for it
}

// synced tells whether the other side of a disk's mirror had all once.
func (r *record) synced(disk virt.DiskID) bool {
	return slices.ContainsFunc(r.Mirrors, func(m mirroring) bool { return m.Disk == disk && m.Synced })
}

type nic struct {
	MAC  string         `json:"mac"`
	Tap  string         `json:"tap,omitempty"`
	Port cluster.PortID `json:"port,omitempty"`
}

// checkFormat refuses a record of a later release.
func (r *record) checkFormat() error {
	if r.Format > recordFormat || r.Format < 0 {
		return fmt.Errorf("the record has format %d, and this version reads formats up to %d", r.Format, recordFormat)
	}
	return nil
}

func (r *record) up() bool { return r.Power == virt.PowerRunning || r.Power == virt.PowerPaused }

// domain describes the record as the contract does.
func (r *record) domain(id cluster.InstanceID) virt.Domain {
	var disks, cards []string
	for _, v := range r.Storage.Volumes {
		disks = append(disks, string(v.ID))
	}
	for _, n := range r.NICs {
		cards = append(cards, n.MAC)
	}
	slices.Sort(disks)
	slices.Sort(cards)
	return r.withMove(virt.Domain{ID: id, Name: r.Domain, Stamp: r.Stamp, Power: r.Power, Reason: r.Reason, Saved: r.Saved, Moving: r.Leaving != virt.PowerUnknown || r.Half, Torn: r.Torn, Halted: r.Halted,
		Disks: strings.Join(disks, ","), NICs: strings.Join(cards, ",")})
}

func (r *record) define(g virt.Guest) error {
	store, err := r.Storage.built(g)
	if err != nil {
		return err
	}
	r.Format, r.Storage, r.Arriving = recordFormat, store, nil
	r.Defined, r.Stamp, r.NeedsBuild = true, g.Stamp, false
	r.Domain = string(g.Stamp.Instance)
	r.Machine = machine{Name: g.Name, VCPUs: g.VCPUs, MemoryMiB: g.MemoryMiB, Agent: g.Properties[agentProperty] == "yes"}
	r.Machine.Dedicated = dedicated(g.Claim)
	r.Platform.Defined = definedPlatform{Platform: g.Platform, Requested: cluster.ExplicitMachineType(g.Properties)}
	r.NICs = nil
	for _, n := range g.NICs {
		r.NICs = append(r.NICs, card(n))
	}
	if r.Power == virt.PowerUnknown {
		r.Power, r.Reason = virt.PowerOff, "never started"
	}
	return nil
}

// The reasons for a power state on which the disks depend.
const (
	startedPaused = "started so"
	killed        = "killed"
	lostPower     = "the host went down"
)

// agentProperty of an image says that its guests run an agent, as for Nova's libvirt driver.
const agentProperty = "hw_qemu_guest_agent"

func card(n virt.NIC) nic {
	return nic{MAC: n.MAC, Tap: n.Tap, Port: n.Port}
}

// powerOn boots the guest.
func (r *record) powerOn(now time.Time) {
	r.Power, r.Reason, r.Saved, r.Torn = virt.PowerRunning, "booted", false, false
	kept := r.Boots
	if len(kept) >= keptBoots {
		kept = kept[len(kept)-keptBoots+1:]
	}
	r.Boots = append(append([]boot(nil), kept...), boot{On: now, Since: now, Count: r.Storage.countBoot()})
	r.plan(now, 0, virt.PowerUnknown, "")
}

// halt stops the processors; goOn lets them run again. What the guest was about to do waits meanwhile.
func (r *record) halt(now time.Time) {
	if b := r.lastBoot(); b != nil {
		b.freeze(now)
	}
	if !r.Due.IsZero() {
		r.DueLeft, r.Due = max(r.Due.Sub(now), 1), time.Time{}
	}
}

func (r *record) goOn(now time.Time) {
	if b := r.lastBoot(); b != nil && b.Since.IsZero() {
		b.Since = now
	}
	if r.DueLeft > 0 {
		r.Due, r.DueLeft = now.Add(r.DueLeft), 0
	}
}

func (r *record) powerOff(reason string, now time.Time) { r.end(virt.PowerOff, reason, now) }

func (r *record) crash(reason string, now time.Time) { r.end(virt.PowerCrashed, reason, now) }

// end finishes the present boot, if there is one.
func (r *record) end(p virt.Power, reason string, now time.Time) {
	if b := r.lastBoot(); b != nil && (r.up() || r.Saved) {
		b.freeze(now)
		b.Off, b.Reason = now, reason
	}
	if r.Power != virt.PowerOff || r.Saved {
		r.Power, r.Reason = p, reason
	}
	r.Saved, r.Leaving, r.Half = false, virt.PowerUnknown, false
	r.Mirrors, r.Frozen, r.Move.Mirrored = nil, false, false
	r.plan(now, 0, virt.PowerUnknown, "")
}

// lastBoot gives the last boot for changing, in a slice that no other record has.
func (r *record) lastBoot() *boot {
	if len(r.Boots) == 0 {
		return nil
	}
	r.Boots = slices.Clone(r.Boots)
	return &r.Boots[len(r.Boots)-1]
}

// say lets the guest print a line now.
func (r *record) say(now time.Time, format string, args ...any) {
	if b := r.lastBoot(); b != nil && b.Off.IsZero() {
		b.say(b.uptime(now), fmt.Sprintf(format, args...))
	}
}

// plan says what the guest will do in a while; 0: nothing.
func (r *record) plan(now time.Time, in time.Duration, p virt.Power, reason string) {
	r.Due, r.DueLeft, r.DuePower, r.DueReason = time.Time{}, 0, p, reason
	if in > 0 {
		r.Due = now.Add(in)
	}
}

func powerName(p virt.Power) string {
	switch p {
	case virt.PowerOff:
		return "off"
	case virt.PowerRunning:
		return "running"
	case virt.PowerPaused:
		return "paused"
	case virt.PowerCrashed:
		return "crashed"
	}
	return "in an unknown state"
}
