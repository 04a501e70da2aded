package guest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// WriteLog is the combined record of one guest's writes, from its consoles on every host that it
// ran on. The zero value is an empty log.
type WriteLog struct {
	boots  map[string]*heard // by the name of the boot
	order  []*heard          // as they were first heard
	alarms map[string]bool   // false if it was expected

	rollbacks   []*Rollback
	writeErrors bool // they are expected at present
}

// heard is what is known of one boot.
type heard struct {
	Boot
	count  int            // the last number that it wrote to its disk
	where  string         // the host whose console told of it first
	told   map[int]string // the host on which it counted a number
	behind string         // the alarm that it finds less than its own console showed before
	twice  bool           // it counted one on two
}

// Hear takes in a console log, or its end, as it is now. The same one may be heard again and again while it grows.
func (t *WriteLog) Hear(host, text string) {
	if t.boots == nil {
		t.boots, t.alarms = map[string]*heard{}, map[string]bool{}
	}
	for line := range strings.Lines(text) { // Boots are noted in order, also those without a beginning.
		line = strings.Trim(line, "\r\n\x00")
		_, fact, _ := strings.Cut(line, "KILONOVA-GUEST ")
		if m := countLine.FindStringSubmatch(line); m != nil {
			t.count(host, m[2], number(m[1]))
		} else if m := bootLine.FindStringSubmatch(fact); m != nil {
			t.boot(m[3], host)
		}
	}
	c := ReadConsole(text)
	for _, b := range c.Boots {
		one := t.boot(b.ID, host)
		one.Boot = b
		if i := slices.IndexFunc(c.Alarms, func(a string) bool { return strings.HasPrefix(a, "boot "+b.ID+" finds ") }); i >= 0 {
			one.behind = host + ": " + c.Alarms[i]
			c.Alarms = slices.Delete(c.Alarms, i, i+1)
		}
	}
	for _, a := range c.Alarms {
		if _, known := t.alarms[host+": "+a]; !known {
			t.alarms[host+": "+a] = !t.writeErrors || !strings.HasPrefix(a, "UNWRITTEN")
		}
	}
}

// count notes that a boot has counted a number. One that moves with its memory counts on where it is, and never again what it has counted.
func (t *WriteLog) count(host, id string, n int) {
	one := t.boot(id, host)
	one.count = max(one.count, n)
	if there := one.told[n]; there == "" {
		one.told[n] = host
	} else if there != host && !one.twice {
		one.twice = true
		t.alarms[fmt.Sprintf("boot %s has counted %d on %s and on %s", id, n, there, host)] = true
	}
}

func (t *WriteLog) boot(id, host string) *heard {
	if t.boots[id] == nil {
		t.boots[id] = &heard{where: host, told: map[int]string{}}
		t.order = append(t.order, t.boots[id])
	}
	return t.boots[id]
}

// SerialOf is the serial number that a volume has in its guest: the first 20 characters of its ID.
func SerialOf(volume string) string { return volume[:min(len(volume), 20)] }

// OfVolumes gives what a console log tells of volumes, by their serial numbers: each as the console of a guest that had no other disk.
func OfVolumes(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(text) {
		_, fact, ok := strings.Cut(strings.Trim(line, "\r\n\x00"), "KILONOVA-GUEST VOLUME ")
		serial, fact, whole := strings.Cut(fact, " ")
		if !ok || !whole {
			continue
		}
		if !strings.HasPrefix(fact, "count ") {
			fact = "KILONOVA-GUEST " + fact
		}
		all[serial] += fact + "\n"
	}
	return all
}

// Last is the last number that was counted by any boot since the last rollback.
func (t *WriteLog) Last() int { return t.replay().present().last }

// Violations lists what cannot happen to a guest that has one disk and runs once at a time. Each
// boot must find what earlier boots wrote, because they printed it only after it was on the disk.
// Two boots with the same boot number started from the same state of the disk.
func (t *WriteLog) Violations() []string {
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(t.alarms)), func(a string) bool { return !t.alarms[a] })
	h := t.replay()
	for _, b := range h.timelines[0].boots { // Later, a console may show records that were rolled back.
		if b.behind != "" {
			all = append(all, b.behind)
		}
	}
	for _, line := range h.timelines {
		all = append(all, line.violations()...)
	}
	return append(all, h.ineffective()...)
}

func (t *timeline) violations() (all []string) {
	inRow := slices.SortedFunc(slices.Values(t.boots), func(a, b *heard) int { return cmp.Or(a.Number-b.Number, cmp.Compare(a.ID, b.ID)) })
	for i, later := range inRow {
		if later.Number > 0 && later.Found < t.floor {
			all = append(all, fmt.Sprintf("boot %s on %s finds %d on its disk, which was rolled back to at least %d", later.ID, later.where, later.Found, t.floor))
		}
		for _, earlier := range inRow[:i] {
			switch {
			case earlier.Number == 0 || earlier.count == 0: // its beginning was not heard, or it wrote nothing
			case earlier.Number == later.Number && later.count > 0:
				all = append(all, fmt.Sprintf("boots %s on %s and %s on %s are both number %d, and wrote up to %d and %d",
					earlier.ID, earlier.where, later.ID, later.where, later.Number, earlier.count, later.count))
			case earlier.Number < later.Number && later.Found < earlier.count:
				all = append(all, fmt.Sprintf("boot %s on %s finds %d on its disk, and boot %s on %s has written %d",
					later.ID, later.where, later.Found, earlier.ID, earlier.where, earlier.count))
			}
		}
	}
	return all
}
