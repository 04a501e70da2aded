package restores

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// standbyScanEvery is the time between two scans of a target that a standby follows.
const standbyScanEvery = 10 * time.Second

// standbysOn returns a text that changes when the standbys of a target need a scan at once. It is empty if none
// follows the target.
func standbysOn(view *cluster.View, target string) (text string) {
	for sb := range view.Standbys() {
		if sb.Target == target && sb.Follows() {
			if text += fmt.Sprint(sb.ID, sb.MaxAge, sb.Handover.Code, sb.Handover.State); sb.Activating() {
				text += fmt.Sprint(sb.Activation.Number)
			}
		}
	}
	return text
}

// describeStandbys reports a scan that has just ended to the standbys of its target, with the project in their newest
// backups. began is the view before the scan. read has the backup that was last read for each standby.
// unread is about a backup that the scan has skipped. The standbys say so, and follow the other backups.
func (s *scanner) describeStandbys(ctx context.Context, began *cluster.View, target string, failure, unread error, read map[string]cluster.BackupID) {
	view, _ := s.cfg.Cluster.Latest()
	for sb := range began.Standbys() {
		now, ok := view.Standby(sb.ID)
		if !ok || sb.Target != target || !sb.Follows() {
			continue
		}
		op, before, err := &cluster.DescribeStandby{ID: sb.ID}, cluster.Time(0), cmp.Or(failure, s.renewals.check(sb))
		if sb.Activating() && !sb.Activation.Scanned {
			op.Activation, before = sb.Activation.Number, sb.Activation.Before
		}
		var newest cluster.BackupID
		if b := cluster.LatestOf(view.StandbyBackups(now, before)).Last(); err == nil && b != nil {
			if newest, op.Data = b.ID, b.Times.Data; newest != read[sb.ID] || before != 0 {
				op.Saved, err = savedProject(ctx, view, b)
			}
			op.Cluster = b.Saved.Cluster
		} else if err == nil && now.Saved != nil && before == 0 {
			err = errors.New("it has no backup of the project")
		}
		if before == 0 && op.Saved != nil && (now.IsDescribedAfter(op.Cluster, op.Data) || sameJSON(op.Saved, now.Saved)) {
			op.Saved = nil
		}
		if err == nil && unread != nil {
			if text := printable.Text(fmt.Sprintf("The standby may lack newer data: %v", unread), maxErrorBytes); !sb.Activating() {
				op.Fault = text
			} else if op.Activation != 0 { // A fault would keep the activation from using the other backups.
				note := &cluster.ReportStandby{ID: sb.ID, Activation: op.Activation, Problems: now.Problems, Notes: []string{text}}
				if err = loop.Commit(ctx, s.cfg.Cluster, note); loop.Superseded(err) {
					continue
				}
			}
		}
		if err == nil && (op.Saved != nil || op.Activation != 0 || (now.Fault == "") != (op.Fault == "")) {
			if err = loop.Commit(ctx, s.cfg.Cluster, op); loop.Superseded(err) {
				continue
			}
		}
		if ctx.Err() != nil {
			return
		} else if err == nil {
			read[sb.ID] = newest
			continue
		}
		op.Saved, op.Fault = nil, printable.Text(fmt.Sprintf("The standby cannot follow its target: %v", err), maxErrorBytes)
		if now.Fault == "" || op.Activation != 0 {
			_ = loop.Commit(ctx, s.cfg.Cluster, op) // The next scan reports it again.
		}
	}
}

func savedProject(ctx context.Context, view *cluster.View, b *cluster.Backup) (*cluster.SavedProject, error) {
	saved, err := backups.Targets{}.SavedProject(ctx, view, b)
	if err == nil && saved == nil {
		err = errors.New("the project's newest backup does not describe its networks, as those of version 0.2.0 do not")
	}
	if saved != nil {
		saved.Replaced = nil // A standby only leaves them out.
		if !view.AllKnow(cluster.CommandSet20) {
			saved.Version, saved.MovedDisks, saved.Trunks, saved.Omitted, saved.Complete = 0, nil, nil, nil, false
		}
	}
	return saved, err
}

func sameJSON(a, b any) bool {
	one, err := json.Marshal(a)
	other, otherErr := json.Marshal(b)
	return err == nil && otherErr == nil && bytes.Equal(one, other)
}
