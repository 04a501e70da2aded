package machine

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
)

// migrateLive moves a Linux guest that writes to its local disk and to a volume on NFS, and reads
// each write back. It must keep running under KVM and lose no write.
func migrateLive(t *testing.T, from, to *host) {
	from.step(t, "there is an image of Linux", `kilonova image create --disk-format qcow2 --file /mnt/small.qcow2 --public small`)
	from.step(t, "a server starts", `kilonova server create --image small --flavor small --network lan --host `+from.name+
		` --property `+guest.VolumesKey+`=yes --property `+guest.SlowKey+`=yes $wait web`)
	id := from.value(t, "it has an ID", `id_of server web`)
	from.step(t, "it runs under KVM, confined", `accelerated `+id+`; confined `+id)
	from.step(t, "a shared volume is attached", `kilonova volume create --size 1 --type shared common; attach web common`)
	from.step(t, "QEMU has the volume open on NFS", `has_shared_file `+id)
	before := awaitProgress(t, from, nil)

	to.step(t, "the server migrates live", `kilonova server migrate web --live --host `+to.name+` $wait`)
	to.step(t, "it runs under KVM, confined, with the volume", `accelerated `+id+`; confined `+id+`; has_shared_file `+id)
	from.step(t, "its QEMU and its disks are gone", `await 300 empty pgrep -a qemu-system; await 300 test ! -e $data/instances/`+id)
	// The source has cleaned up by now, which must not take the volume from the destination.
	arrived := awaitProgress(t, to, &before)
	awaitProgress(t, to, &arrived)

	to.step(t, "the server and the volume are deleted", `
		kilonova server delete $wait web
		await 300 is volume common available
		kilonova volume delete common`)
}

// moveSeveralCores moves a Windows-type guest, which has two cores in one socket, from Debian 12 to 13.
// Their QEMUs report its CPU differently. It is also suspended and resumed on each.
func moveSeveralCores(t *testing.T, from, to *host) {
	from.step(t, "a server with two cores starts", `
		kilonova image create --disk-format raw --file /mnt/tiny.raw --property os_type=windows windows
		kilonova flavor create --vcpus 2 --ram 64 --disk 1 two-cores
		kilonova server create --image windows --flavor two-cores --network lan --host `+from.name+` $wait cores; counts cores
		grep -a 'cores=2' /proc/$(process $(id_of server cores))/cmdline >/dev/null`)
	const resume = `
		post /servers/$(id_of server cores)/action '{"suspend": null}'; await 900 is server cores SUSPENDED
		post /servers/$(id_of server cores)/action '{"resume": null}'; await 900 is server cores ACTIVE; counts cores`
	from.step(t, "it is suspended and resumed", resume)
	to.step(t, "it migrates live", `kilonova server migrate cores --live --host `+to.name+` $wait; accelerated $(id_of server cores); counts cores`)
	to.step(t, "it is suspended and resumed there", resume)
	to.step(t, "it is deleted", `kilonova server delete $wait cores`)
}

// progress is how far the guest has counted in memory, on its root disk and on its volume.
type progress struct {
	guest.Console
	volumeCount int
	volumeID    string // changes if the guest loses the volume and opens it again
}

var (
	volumeCountLine = regexp.MustCompile(`VOLUME \S+ count (\d+) ([0-9a-f]{8})`)
	volumeAlarmLine = regexp.MustCompile(`VOLUME \S+ (LOST|FOREIGN|UNREADABLE|GONE).*`)
)

func readProgress(console string) progress {
	p := progress{Console: guest.ReadConsole(console)}
	p.Alarms = append(p.Alarms, volumeAlarmLine.FindAllString(console, -1)...)
	for _, m := range volumeCountLine.FindAllStringSubmatch(console, -1) {
		p.volumeCount, _ = strconv.Atoi(m[1])
		p.volumeID = m[2]
	}
	return p
}

// follows returns an error unless the guest counts, and has done so without a break since before.
func (p progress) follows(before *progress) error {
	switch {
	case p.volumeCount == 0:
		return errors.New("the guest does not count on its volume")
	case before == nil:
		return nil
	case p.volumeID != before.volumeID || p.volumeCount <= before.volumeCount:
		return fmt.Errorf("the volume is at %d (%s), and was at %d (%s)", p.volumeCount, p.volumeID, before.volumeCount, before.volumeID)
	}
	return p.WentOn(before.Console)
}

// awaitProgress reads the console of the server web until the guest has got further than before.
func awaitProgress(t *testing.T, h *host, before *progress) progress {
	t.Helper()
	for deadline := time.Now().Add(commandLimit / 2); ; time.Sleep(10 * time.Second) {
		console, err := h.run(`kilonova server console-log web`, commandLimit)
		now := readProgress(console)
		if err == nil {
			err = now.follows(before)
		}
		switch {
		case len(now.Alarms) > 0:
			t.Fatalf("%s: the guest reports %q", h.name, now.Alarms)
		case err == nil:
			t.Logf("%s: ok boot %s has counted to %d on its disk and to %d on NFS", h.name, now.ID, now.Count, now.volumeCount)
			return now
		case time.Now().After(deadline):
			t.Fatalf("%s: %v; the console ends with:\n%s\n%s", h.name, err, console[max(0, len(console)-2000):], h.logs())
		}
	}
}
