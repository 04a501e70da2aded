package clusterapi

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// ReplicaBuild is the progress of a replica that is building.
type ReplicaBuild struct {
	QueuePosition  int   `json:"queue_position,omitempty"` // from 1; absent while it has its turn
	Percent        int   `json:"percent"`
	BytesLeft      int64 `json:"bytes_left"`
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
	SecondsLeft    int64 `json:"seconds_left,omitempty"` // absent unless it makes progress
}

// Remaining says in words what the build waits for or how long it will take, or returns "".
func (b *ReplicaBuild) Remaining() string {
	switch {
	case b.QueuePosition > 0:
		return fmt.Sprintf("number %d in the queue", b.QueuePosition)
	case b.SecondsLeft == 0:
		return ""
	}
	return "about " + spanInWords(b.SecondsLeft) + " left"
}

func spanInWords(seconds int64) string {
	switch minutes := (seconds + 30) / 60; {
	case seconds < 60:
		return fmt.Sprintf("%d s", seconds)
	case minutes < 60:
		return fmt.Sprintf("%d min", minutes)
	default:
		return fmt.Sprintf("%d h %d min", minutes/60, minutes%60)
	}
}

// replicaBuildOf returns nil unless the instance's replica is queued or has reported progress.
func replicaBuildOf(queue *cluster.BuildQueue, view *cluster.View, in *cluster.Instance) *ReplicaBuild {
	if in.Replica == nil || in.Replica.Build == (cluster.ReplicaBuild{}) {
		return nil
	}
	p := in.Replica.Build.Progress
	b := &ReplicaBuild{QueuePosition: queue.Place(view, in.ID), BytesLeft: p.Left}
	if p.Total == 0 && b.QueuePosition == 0 {
		return nil
	}
	if p.Total > 0 {
		b.Percent = min(99, int(100*float64(p.Total-p.Left)/float64(p.Total)))
	}
	if p.BytesPerSecond > 0 && b.QueuePosition == 0 && !view.DeclaredDead(in.Node) && !view.DeclaredDead(in.Replica.Node) {
		b.BytesPerSecond, b.SecondsLeft = p.BytesPerSecond, max(1, p.Left/p.BytesPerSecond)
	}
	return b
}

// changeReplicaBuilds returns the cluster's limits for builds with the requested change.
func (s *Settings) changeReplicaBuilds(v *cluster.View) (cluster.ReplicaBuildSettings, error) {
	next := v.Settings().ReplicaBuilds
	if n := s.ReplicaBuilds; n != nil && *n != next.Slots() {
		if next.PerNode = *n; *n < 1 || *n > cluster.MaxReplicaBuilds {
			return next, badSetting("replica_builds", "%d", "1 to %d", *n, cluster.MaxReplicaBuilds)
		}
	}
	if n := s.ReplicaBuildMiBps; n != nil && *n != next.BytesPerSecond()>>20 {
		next.MiBps = *n
		if *n < 0 || *n > cluster.MaxReplicaBuildMiBps {
			return next, badSetting("replica_build_mibps", "%d", "1 to %d, or 0 for no limit", *n, cluster.MaxReplicaBuildMiBps)
		}
	}
	return next, nil
}
