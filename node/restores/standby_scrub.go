package restores

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/delta"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt/nbd"
)

// This file scrubs the members of standbys. It compares their disks with the index of their backup, in short
// steps between which updates may run. It takes no lock on a disk, and Apply refuses a finding that an update or
// an activation may have caused.

const (
	scrubEvery      = 5 * time.Second
	scrubStep       = 256 * repository.ChunkSize
	unreadableFor   = 3                // steps in a row
	unreadablePause = 10 * time.Minute // between them, which outlasts a passing fault of the host or its storage
)

// memberScrub is the position of a scrub. It begins again when the daemon does.
type memberScrub struct {
	disk     int
	offset   int64
	failures int
	retryAt  time.Time
}

// localError is a failure to read a member's own disk, and not one of its target.
type localError struct {
	error
	missing bool
}

func isMissing(at nbd.Source) bool {
	_, err := os.Stat(at.Path)
	return !nbd.IsRBD(at.Path) && errors.Is(err, fs.ErrNotExist)
}

// scrub scrubs this node's members until ctx ends.
func (u *updater) scrub(ctx context.Context) {
	scrubs := map[string]*memberScrub{}
	for pause := scrubEvery; u.cfg.StandbyDir != "" && backoff.Sleep(ctx, pause); {
		view, _ := u.cfg.Cluster.Latest()
		before, stepped, hurry := scrubs, false, false
		scrubs, pause = map[string]*memberScrub{}, scrubEvery
		for sb := range view.Standbys() {
			for _, m := range view.StandbyMembers(sb.ID) {
				if m.Node != u.cfg.Node || !view.StandbyScrubDue(m, time.Now()) && !u.lacksFile(view, m) {
					continue
				}
				// The servers are off until an activation from a handover has had its last backups compared.
				urgent := sb.Activating() && sb.Activation.Handover != ""
				if hurry = hurry || urgent; urgent && !slices.Contains(sb.Handover.Backups, m.Backup) {
					continue
				}
				s := before[m.ID]
				if s == nil {
					s = &memberScrub{}
				}
				if scrubs[m.ID] = s; (urgent || !stepped) && view.StandbyAtRest(m) && !time.Now().Before(s.retryAt) {
					read := u.scrubStep(ctx, view, m, s)
					if urgent && s.failures > 0 {
						s.retryAt = time.Now().Add(scrubEvery)
					}
					if urgent {
						read = 0
					}
					stepped, pause = true, time.Duration(read)*time.Second/time.Duration(view.Settings().Scrubs.BytesPerSecond())
				}
			}
		}
		if hurry {
			pause = min(pause, activateEvery)
		}
	}
}

// lacksFile reports whether an update has failed for a member of which a file is missing.
func (u *updater) lacksFile(view *cluster.View, m *cluster.StandbyMember) bool {
	leader := m
	if m.Saved != nil && m.Saved.Server != nil {
		if server, ok := view.StandbyMember(string(m.Saved.Server.ID)); ok && server.Fault != "" {
			leader = server
		}
	}
	if leader.Fault == "" || !view.StandbyAtRest(m) {
		return false
	}
	for _, d := range disksOf(view, m) {
		if at, err := u.locate(view, m, d); err == nil && isMissing(at) {
			return true
		}
	}
	return false
}

// disksOf returns the disks of a member that its backup has written. A server's swap space may be left out.
func disksOf(view *cluster.View, m *cluster.StandbyMember) (all []standbyDisk) {
	if v, ok := view.Volume(cluster.VolumeID(m.ID)); ok && m.Kind == cluster.BackupOfVolume {
		return []standbyDisk{{Disk: delta.Disk{Name: m.ID}, volume: v}}
	}
	in, ok := view.Instance(cluster.InstanceID(m.ID))
	if !ok {
		return nil
	}
	names := []string{cluster.RootDiskID}
	for i := range in.Spec.LocalDisks(&in.Spec.Flavor).EphemeralGiB {
		names = append(names, cluster.EphemeralDiskID(i))
	}
	for _, name := range names {
		if !in.Spec.Boot.IsMoved(name) && (name != cluster.RootDiskID || !in.Spec.Boot.Volume) {
			all = append(all, standbyDisk{Disk: delta.Disk{Name: name}})
		}
	}
	return all
}

// scrubStep continues a scrub, and reports it if it has ended. It returns how much it has read.
func (u *updater) scrubStep(ctx context.Context, view *cluster.View, m *cluster.StandbyMember, s *memberScrub) (read int64) {
	report := &cluster.ReportStandbyScrub{ID: m.ID, Node: u.cfg.Node, Backup: m.Backup}
	if disks := disksOf(view, m); s.disk < len(disks) {
		found, err := u.compare(ctx, view, m, disks[s.disk], s.offset)
		local, isLocal := errors.AsType[localError](err)
		switch read = found.Read; {
		case isLocal:
			if s.failures++; s.failures < unreadableFor {
				if s.retryAt = time.Now().Add(unreadablePause); local.missing {
					s.retryAt = time.Now().Add(scrubEvery)
				}
				return read
			}
			report.Unreadable = local.missing || errors.Is(local.error, delta.ErrUnreadable) // Otherwise qemu-nbd may be at fault.
			report.Damage = printable.Text(fmt.Sprintf("Disk %s cannot be read (%v)", disks[s.disk].Name, err), maxErrorBytes)
		case err != nil: // The scan reports a target that cannot be read, and an update follows a backup that is gone.
			s.retryAt = time.Now().Add(time.Minute)
			return read
		case found.Differs:
			report.Damage = fmt.Sprintf("Disk %s differs from its backup at offset %d", disks[s.disk].Name, found.Next)
		default:
			if s.failures, s.offset = 0, found.Next; found.Done {
				s.disk, s.offset = s.disk+1, 0
			}
			return read
		}
	}
	switch err := loop.Propose(ctx, u.cfg.Cluster, report); {
	case err == nil:
		*s = memberScrub{}
	case !loop.Superseded(err) && ctx.Err() == nil:
		u.cfg.Log.Warn("failed to report the scrub of a standby, will retry", "member", m.ID, "err", err)
	}
	s.failures, s.retryAt = 0, time.Now().Add(scrubEvery)
	return read
}

func (u *updater) compare(ctx context.Context, view *cluster.View, m *cluster.StandbyMember, d standbyDisk, offset int64) (delta.Comparison, error) {
	repo, manifest, err := openBackup(ctx, view, m.Backup)
	if err != nil {
		return delta.Comparison{}, err
	}
	defer repo.Close()
	if _, saved := manifest.Disk(d.Name); !saved {
		return delta.Comparison{Done: true}, nil
	}
	index, err := repo.DiskIndex(manifest, d.Name)
	if err != nil {
		return delta.Comparison{}, err
	}
	at, err := u.locate(view, m, d)
	if err != nil { // A pool that is not available says nothing about its files.
		return delta.Comparison{}, err
	}
	local, err := openLocal(ctx, at.Unlocked(), false)
	if err != nil {
		return delta.Comparison{}, localError{err, isMissing(at)}
	}
	defer local.Close()
	found, err := delta.Compare(ctx, index, local, offset, scrubStep)
	if errors.Is(err, delta.ErrUnreadable) && ctx.Err() == nil {
		err = localError{err, false}
	}
	return found, err
}
