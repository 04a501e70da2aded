package usage

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// Details implements peer.GuestLoadStore.
func (r *Recorder) Details(id cluster.InstanceID, span string, from, to int64) (peer.UsageDetails, error) {
	i, err := spanNamed(span)
	if err != nil {
		return peer.UsageDetails{}, err
	}
	out := peer.UsageDetails{Neighbors: map[cluster.InstanceID]peer.GuestLoad{}}
	if all := r.fileSystems(id); len(all) > 0 {
		out.MountPoint = all[0].MountPoint
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for other, h := range r.histories {
		if other != id && other != "" {
			s := h[i].mean(from/spans[i].step, to/spans[i].step)
			out.Neighbors[other] = peer.GuestLoad{CPU: new(s[cpu]), Memory: int64(s[memory]), IOPS: new(s[readIOPS] + s[writeIOPS])}
		}
	}
	return out, nil
}

// mean averages the known values of the slots in [from, to). A series without any is 0.
func (t *timeline) mean(from, to int64) (means sample) {
	var counts sample
	for slot := max(from, t.first); slot < to && slot <= t.last(); slot++ {
		for series, v := range t.at(slot) {
			if v != unknown {
				counts[series]++
				means[series] += (v.float() - means[series]) / counts[series]
			}
		}
	}
	return means
}
