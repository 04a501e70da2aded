package san

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// noPathRetry is for how many of multipathd's checks a LUN without a path queues requests. At the default of
// 5 s that is a minute, which outlasts a controller's takeover. A longer one only pauses guests.
const noPathRetry = 12

// Open is Find for a LUN that has a Device. It asks multipath for one, also over a single path, because
// multipath could not take that path later while volumes use it.
func (h Host) Open(ctx context.Context, text string) (*LUN, error) {
	l, err := h.Find(text)
	if err != nil || l.Device != "" {
		return l, err
	}
	path := l.Devices()[0]
	if _, err := run(ctx, Guard{}, "multipath", "-a", path); err != nil {
		return l, err
	}
	_, err = run(ctx, Guard{}, "multipath", path)
	for range 50 { // multipathd may create the map in its place.
		if now, _ := h.Find(text); now != nil && now.Device != "" {
			return now, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return l, errors.Join(fmt.Errorf("multipath has made no map of %s: check that multipathd runs, and its blacklist", path), err)
}

func (h Host) mapName(l *LUN) string { return h.attribute("block", filepath.Base(l.Device), "dm/name") }

// Suspend waits for the requests that a SCSI LUN's Device has sent to the array, and has all others wait
// until Resume. The paths' own devices stay usable.
func (h Host) Suspend(l *LUN) error {
	return h.setSuspended(l, unix.DM_SUSPEND_FLAG|unix.DM_NOFLUSH_FLAG)
}

// Resume ends Suspend. It does nothing to a LUN that is not suspended.
func (h Host) Resume(l *LUN) error { return h.setSuspended(l, 0) }

func (h Host) setSuspended(l *LUN, flags uint32) error {
	if _, err := (Mapper{}).call(unix.DM_DEV_SUSPEND, h.mapName(l), unix.DmIoctl{Flags: flags | unix.DM_SKIP_LOCKFS_FLAG}, nil); err != nil {
		return fmt.Errorf("suspend or resume the multipath map of %s: %w", l.WWID, err)
	}
	return nil
}

func (h Host) settingsOf(wwid string) string {
	return filepath.Join(cmp.Or(h.Etc, "/etc"), "multipath/conf.d", "kilonova-"+wwid+".conf")
}

// longQueueing is the time in seconds after which guests have run into their own timeouts.
const longQueueing = 120

// isLong reports whether a timeout of an NVMe controller is off, or too long.
func isLong(seconds string) bool {
	n, _ := strconv.Atoi(seconds)
	return seconds == "off" || n > longQueueing
}

// LimitQueueing makes the requests to a LUN fail some time after its last path has, or returns why they may not.
// multipath's defaults for many arrays queue them for ever, so guests would hang instead of pausing. A LUN that
// has a limit, or does not queue, keeps its settings.
func (h Host) LimitQueueing(ctx context.Context, l *LUN) error {
	if l.NVMe { // The settings belong to a controller, which other namespaces share.
		for _, p := range l.Paths {
			if isLong(h.attribute("class/nvme", p.Device, "ctrl_loss_tmo")) && isLong(h.attribute("class/nvme", p.Device, "fast_io_fail_tmo")) {
				return fmt.Errorf("%s holds requests for more than %d s while it reconnects: connect it with --fast_io_fail_tmo=60", p.Device, longQueueing)
			}
		}
		return nil
	}
	if endless, err := queuesForEver(ctx, l.WWID); err != nil || !endless {
		return err
	}
	file := h.settingsOf(l.WWID)
	text := fmt.Appendf(nil, "# Kilonova wrote this file, so that guests pause when the LUN has no path.\n"+
		"multipaths {\n\tmultipath {\n\t\twwid %s\n\t\tno_path_retry %d\n\t}\n}\n", l.WWID, noPathRetry)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, text, 0o644)); err != nil {
		return err
	}
	if _, err := run(ctx, Guard{}, "multipathd", "reconfigure"); err != nil {
		return err
	}
	for wait := 10 * time.Millisecond; wait < time.Second; wait *= 2 { // multipathd answers before it has read its files.
		if endless, err := queuesForEver(ctx, l.WWID); err == nil && !endless {
			return nil
		}
		time.Sleep(wait)
	}
	return fmt.Errorf("multipathd has not taken no_path_retry from %s", file)
}

func queuesForEver(ctx context.Context, wwid string) (bool, error) {
	out, err := run(ctx, Guard{}, "multipathd", "show", "maps", "raw", "format", "%w %Q")
	if err != nil {
		return false, fmt.Errorf("check that multipathd runs: %w", err)
	}
	for line := range strings.Lines(out) {
		if row := strings.Fields(line); len(row) > 1 && row[0] == wwid {
			return slices.Equal(row[1:], []string{"on"}), nil // A limit is shown as "12 chk" or "60 sec".
		}
	}
	return false, errors.New("multipathd does not watch the LUN's map")
}

// Forget removes what LimitQueueing has written. The limit lasts until multipathd reads its files again.
func (h Host) Forget(wwid string) error {
	if err := os.Remove(h.settingsOf(wwid)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
