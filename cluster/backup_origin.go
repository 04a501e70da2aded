package cluster

// OriginOf returns the time of the saved data from which a disk was last restored, and the backup with that data
// if it is among some. The time is 0 for a disk that has no earlier timeline, as while its first restore runs.
func (v *View) OriginOf(d Disk, among []*Backup) (origin *Backup, saved Time) {
	timeline := tablesOf(v).timelineOf(d)
	for _, point := range timeline[1:] {
		for _, b := range among {
			if b.Saved != nil && b.Saved.sourceTimeline(b)[0] == point {
				return b, b.DataTime()
			}
		}
	}
	if len(timeline) > 1 {
		saved = timeline[1].Time
	}
	return nil, saved
}
