package main

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// volumesKey is VolumesKey of package guest.
const volumesKey = "count-on-volumes"

// tally is a volume without a file system, on which the guest counts as on its disk, from where the guest that had it last came to.
type tally struct {
	device string
	serial string
	ring   *ring
	now    record
}

func (t *tally) say(h *heart, format string, args ...any) {
	h.say("VOLUME "+t.serial+" "+format, args...)
}

// takeVolumes begins to count on volumes that have come, and forgets those that have gone.
func (h *heart) takeVolumes() {
	disks, _ := filepath.Glob("/sys/block/[vs]d*")
	present := map[string]string{}
	for _, d := range disks {
		if serial := fact(d + "/serial"); serial != "" {
			present["/dev/"+filepath.Base(d)] = serial
		}
	}
	for device, t := range h.tallies {
		if present[device] != t.serial {
			h.letGo(t)
		}
	}
	for device, serial := range present {
		parts, _ := filepath.Glob("/sys/block/" + filepath.Base(device) + "/*/partition")
		if h.tallies[device] != nil || len(parts) > 0 || labelOf(device) != "" {
			continue
		}
		if err := h.takeVolume(device, serial); err != nil {
			h.say("VOLUME %s UNREADABLE %v", serial, err)
		}
	}
}

func (h *heart) takeVolume(device, serial string) error {
	r, state, err := openRing(device, os.O_RDWR|syscall.O_DIRECT|syscall.O_SYNC)
	if err != nil {
		return err
	}
	var id [4]byte
	_, _ = rand.Read(id[:])
	t := &tally{device, serial, r, record{state.last.boot + 1, state.last.count, hex.EncodeToString(id[:])}}
	h.tallies[device] = t
	t.say(h, "BOOT boot=%d count=%d id=%s records=%d", t.now.boot, t.now.count, t.now.id, state.records)
	if state.lost != "" {
		t.say(h, "LOST %s", state.lost)
	}
	return nil
}

func (h *heart) letGo(t *tally) {
	_ = t.ring.file.Close()
	delete(h.tallies, t.device)
	t.say(h, "GONE")
}

// countOnVolumes writes the next number to each volume. One that neither takes it nor gives the last one back is being detached.
func (h *heart) countOnVolumes() {
	for _, t := range h.tallies {
		if t.ring.began {
			found, err := t.ring.read(t.now.count)
			if readFailed(err) {
				h.letGo(t)
				continue
			}
			if err != nil || found != t.now {
				t.say(h, "FOREIGN expected=%v found=%v %v", t.now, found, err)
			}
		}
		next := t.now
		next.count++
		if t.ring.write(next) != nil {
			h.letGo(t)
			continue
		}
		t.now = next
		h.line(fmt.Sprintf("KILONOVA-GUEST VOLUME %s count %d %s", t.serial, next.count, next.id))
	}
}
