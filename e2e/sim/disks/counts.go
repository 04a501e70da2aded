package disks

// An excuse is a reason why one check is not made for one disk. A run counts the disks to which each
// has applied, so that an excuse which hides too much shows in the summary.
type excuse string

const (
	excuseDestroyed  excuse = "faults or a discard have left no whole copy"
	excuseFlipped    excuse = "a fault has flipped a byte"
	excuseUnnoticed  excuse = "the loss of a replica may be unnoticed"
	excuseContested  excuse = "commands that replace it have overlapped"
	excuseUnknown    excuse = "a command has replaced it with unknown content"
	excuseChanging   excuse = "a command was changing it when the status was read"
	excuseNeverBuilt excuse = "the creation of its server has failed"
	excuseAwaitsPool excuse = "its server waits for a dead pool"
	excuseNoReplica  excuse = "a local multi-attach volume rules out a replica"
)

// These events are counted, so that a script or a summary can show that they happen.
const (
	countDiscards      = "discards"
	countBackupReads   = "reads from a backup by a guest"
	countCopiedVolumes = "data volumes of copied servers"
	countPruned        = "backups deleted by a schedule"
	countCollected     = "collected chunks"
	countDamaged       = "damaged backups"
	countAudited       = "forecasts compared with the files"
	countFailovers     = "disks that failed over as forecast"
	countZoneFailovers = "servers that failed over from a zone as forecast"
	countKept          = "disks that came back after the loss of a host, with the forecast " // and its outcome
	countRestored      = "disks that came back after the loss of the cluster"
	countEncrypted     = "encrypted volumes that were given to a guest"
	countSharedWrites  = "writes that follow those of another guest"
	countOffSite       = "off-site copies compared with the files"
	countStandby       = "disks of a standby compared with its age"
	countMirrored      = "servers whose loss had to keep a mirrored disk"
	countLostShown     = "lost disks that the status showed"
	countProtected     = "moves that had to keep a replica"
	countHeldCuts      = "hosts that were cut during an operation"
	countSurvivedCuts  = "cuts that a server had to survive"
	countLapse         = "milliseconds without protection"
	countUnsynced      = "files that lost unsynced writes"
)

type excusedDisk struct {
	disk *disk
	why  excuse
}

// excuse counts an excuse once for each disk. The lock is held.
func (m *model) excuse(d *disk, why excuse) {
	if !m.excused[excusedDisk{d, why}] {
		m.excused[excusedDisk{d, why}] = true
		m.counts["excused disks, as "+string(why)]++
	}
}

func (w *world) excuse(d *disk, why excuse) { w.model.update(func() { w.model.excuse(d, why) }) }

func (w *world) count(event string, n int) {
	if n > 0 {
		w.model.update(func() { w.model.counts[event] += n })
	}
}
