package slowness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// The thresholds of the causes. docs/reference/usage.md lists them.
const (
	noticeableShare    = 0.1  // of a step
	leastLoss          = 0.05 // of the period
	slowDiskLatency    = 20_000
	slowReplicaLatency = 10_000 // both in microseconds
	busyCPU            = 0.9
	nearlyFull         = 0.95
	full               = 0.99
)

const unitShare = "share"

// A step holds the known values of a history at one time, by series.
type step map[string]float64

func (s step) has(series string) bool {
	_, ok := s[series]
	return ok
}

// stepsOf returns the steps that begin in [from, to) and have rates.
func stepsOf(u History, from, to time.Time) (steps []step) {
	for i, began := range u.Times {
		if began < from.Unix() || began >= to.Unix() {
			continue
		}
		s := step{}
		for series, values := range u.Series {
			if i < len(values) && values[i] != nil {
				s[series] = *values[i]
			}
		}
		if s.has("cpu") || s.has("disk_read_iops") {
			steps = append(steps, s)
		}
	}
	return steps
}

// slowRequests returns the share of time spent on those kinds of requests that took at least some
// microseconds, and the latency of the kind that took most of it.
func (s step) slowRequests(atLeast float64, kinds ...string) (share, latency float64) {
	var most float64
	for _, kind := range kinds {
		each := s["disk_"+kind+"_latency"]
		if spent := s["disk_"+kind+"_iops"] * each / 1e6; each >= atLeast {
			if share += spent; spent > most {
				most, latency = spent, each
			}
		}
	}
	return min(share, 1), latency
}

// slowReplica blames the replica for slow writes if it owed an answer for at least half of their time.
func (s step) slowReplica() (loss, latency float64) {
	share, latency := s.slowRequests(slowReplicaLatency, "write", "flush")
	if s["replica_wait"] < share/2 {
		return 0, 0
	}
	return min(share, s["replica_wait"]) * (1 - s["disk_throttled"]), latency
}

// slowDisk leaves out what a limit, the replica or the wait for a CPU explains: QEMU's latency includes those.
func (s step) slowDisk() (loss, latency float64) {
	kinds := []string{"read", "write", "flush"}
	if loss, _ := s.slowReplica(); loss >= noticeableShare {
		kinds = kinds[:1]
	}
	share, latency := s.slowRequests(slowDiskLatency, kinds...)
	return share * (1 - s["disk_throttled"]) * (1 - s["cpu_wait"]), latency
}

// cpuWait leaves out the time at a CPU limit, which the kernel counts as waiting too.
func (s step) cpuWait() (loss, share float64) {
	return s["cpu_wait"] * (1 - s["cpu_throttled"]), s["cpu_wait"]
}

// cpuBusy counts little, because the server may just be doing its work.
func (s step) cpuBusy() (loss, share float64) {
	if s["cpu"] < busyCPU || s["cpu_throttled"] > 0 {
		return 0, 0
	}
	return 2 * noticeableShare, s["cpu"]
}

func shareOf(series string) func(step) (loss, share float64) {
	return func(s step) (float64, float64) { return s[series], s[series] }
}

// A causeRule finds one cause in the steps of a history.
type causeRule struct {
	code, unit string

	// measure returns roughly the share of a step that was lost to the cause, and the step's figure.
	measure func(step) (loss, figure float64)

	// message has {figure}, and may have {disk} and {network} for the rates. All are means over the affected steps.
	message string

	// A cure that has a memberCure is for administrators, as is its command.
	cure, command, memberCure string
}

const (
	migrateCommand = "kilonova server migrate --live {server}"
	askForMove     = "Ask an administrator to move it to a host with less load."
)

var causeRules = []causeRule{
	{"cpu_limit", unitShare, shareOf("cpu_throttled"), "Its vCPUs were at their limit {figure} of the time",
		"Resize it to a flavor with a higher CPU quota, or with none.", "", ""},
	{"disk_limit", unitShare, shareOf("disk_throttled"), "A disk was at its limit {figure} of the time, at {disk} in all",
		"Raise or lift the limit while it runs, or give its volume a type with a higher limit.",
		"kilonova server set {server} --limit NAME=NUMBER",
		"Ask an administrator to raise the limit, resize it to a flavor with a higher one, or give its volume a type with a higher limit."},
	{"network_limit", unitShare, shareOf("network_throttled"), "A NIC was at its bandwidth limit {figure} of the time, at {network} in all",
		"Raise or lift the limit while it runs, in its port's QoS policy or in the server.",
		"kilonova server set {server} --limit NAME=NUMBER",
		"Raise the limit in its port's QoS policy, ask an administrator to raise the server's, or resize it to a flavor with a higher one."},
	{"cpu_wait", unitShare, step.cpuWait, "Its vCPUs waited for a host CPU {figure} of the time",
		"Move it or a busy neighbour to another host.", migrateCommand, askForMove},
	{"slow_replica", "microseconds", step.slowReplica, "Its writes waited for its replica, and took {figure} each",
		"Check the disks of the replica's host, and the network to it.", "",
		"Ask an administrator to check the host of its replica, and the network to it."},
	{"slow_disk", "microseconds", step.slowDisk, "Its disks took {figure} for a request, at {disk}",
		"Move its disks to a faster pool, or move a busy neighbour away.", "", "Ask an administrator for faster or less busy storage."},
	{"memory_pressure", unitShare, shareOf("memory_pressure"), "Its host was short of memory, and processes waited for it {figure} of the time",
		"Move it or a large neighbour to another host.", migrateCommand, askForMove},
	{"cpu_busy", unitShare, step.cpuBusy, "It used {figure} of its own vCPUs",
		"Find the busy process in the guest, or resize it to more vCPUs.", "", ""},
}

// limitBehind names the limit that has the same symptom as a cause. Its rule comes first.
var limitBehind = map[string]string{"cpu_wait": "cpu_limit", "slow_disk": "disk_limit"}

func (q *Inquiry) hasLimit(code string) bool {
	flavor, _ := cluster.ReadTuning(q.in.Spec.Flavor.ExtraSpecs) // the API refused what is not understood
	disks := flavor.Disk
	for v := range q.view.VolumesOf(q.in.ID) {
		disks = cmp.Or(disks, q.view.VolumeTuning(v))
	}
	return code == "cpu_limit" && flavor.CPU.Quota > 0 || code == "disk_limit" && disks != cluster.DiskTuning{}
}

// measuredCauses returns the causes that the steps show.
func (q *Inquiry) measuredCauses() (causes []Cause) {
	for _, rule := range causeRules {
		c, found := q.apply(rule)
		if limit := limitBehind[c.Code]; found && q.hasLimit(limit) {
			c.Cure += " The server also has a limit, which delays short bursts in the same way."
		}
		// The samples in which throttling begins and ends stay below the limit, and show only its symptom.
		explains := func(limit Cause) bool { return limit.Code == limitBehind[c.Code] && 2*limit.weight >= c.weight }
		if found && !slices.ContainsFunc(causes, explains) {
			causes = append(causes, c)
		}
	}
	return append(causes, q.fullFileSystem()...)
}

func (q *Inquiry) apply(rule causeRule) (c Cause, found bool) {
	c = Cause{Code: rule.code, Unit: rule.unit, Cure: rule.cure, Command: strings.ReplaceAll(rule.command, "{server}", string(q.in.ID))}
	var affected, iops, disk, network float64
	for _, s := range q.steps {
		if loss, figure := rule.measure(s); loss >= noticeableShare {
			affected, c.Figure, c.weight = affected+1, c.Figure+figure, c.weight+loss/float64(len(q.steps))
			iops, disk = iops+s["disk_read_iops"]+s["disk_write_iops"], disk+s["disk_read"]+s["disk_write"]
			network += s["network_in"] + s["network_out"]
		}
	}
	if c.weight < leastLoss {
		return c, false
	}
	c.Figure /= affected
	figure := percentText(c.Figure)
	if rule.unit != unitShare {
		figure = fmt.Sprintf("%.0f ms", c.Figure/1000)
	}
	c.Message = strings.NewReplacer("{figure}", figure, "{disk}", fmt.Sprintf("%.0f IOPS and %.1f MiB/s", iops/affected, disk/affected/mib),
		"{network}", fmt.Sprintf("%.1f Mbit/s", network/affected*8/1e6)).Replace(rule.message)
	c.Message += ", for " + roughDuration(min(time.Duration(affected)*q.step, q.period.now.Sub(q.period.From))) + "."
	if !q.admin && rule.memberCure != "" {
		c.Cure, c.Command = rule.memberCure, ""
	} else if rule.code == "slow_replica" && q.in.Replica != nil {
		if n, ok := q.view.Node(q.in.Replica.Node); ok && q.admin {
			c.Cure += " The replica is now on " + n.Name + "."
		}
	}
	return c, true
}

// fullFileSystem judges the present by the latest figure, and an earlier hour by the highest.
func (q *Inquiry) fullFileSystem() []Cause {
	const series = "file_system_used"
	var used float64
	for _, s := range slices.Backward(q.steps) {
		if used = max(used, s[series]); q.period.present && s.has(series) {
			break
		}
	}
	c := Cause{
		Code: "file_system_full", Figure: used, Unit: unitShare, weight: noticeableShare,
		Message: "One of its file systems was " + percentText(used) + " full.",
		Cure:    "Delete files in the guest, or extend the disk and then grow the file system.",
	}
	if used < nearlyFull {
		return nil
	} else if used >= full {
		c.weight = 1 // Writes fail.
	}
	return []Cause{c}
}

func percentText(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

func roughDuration(d time.Duration) string {
	if d < 2*time.Minute {
		return fmt.Sprintf("%.0f s", max(d.Seconds(), 1))
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}
