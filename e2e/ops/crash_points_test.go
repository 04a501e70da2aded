package ops

import (
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
)

var (
	onlyPlaces = flag.String("places", "", "TestOperations_AtEveryPlace: run only the cases whose printed names match this regular expression")
	fewPlaces  = flag.Bool("few-places", false, "TestOperations_AtEveryPlace: run one case of each operation")
	placesSeed = flag.Uint64("places-seed", 1, "TestOperations_AtEveryPlace: seed that selects the cases and groups them into waves")

	placesClusters = flag.Int("places-clusters", 1, "TestOperations_AtEveryPlace: number of clusters that run waves at the same time; each needs two cores")
)

const (
	castSize    = 6 // guests with a disk of their own, and so trials with them at the same time
	volumedSize = 3 // guests that boot from a volume, beside them
	mostInAir   = 2 // live migrations that are run at the same time
	placesLimit = 6 * time.Hour
	hostDisk    = 32 << 10 // MiB: for the volumes of all guests, wherever they are, and those that are made of them

	volumedName = "volumed" // begins the names of those that boot from a volume
)

// retrySizes are the wave sizes of the rounds that repeat the cases whose crash point was not
// reached. The usual reason is that another case's fault ended the operation early, so the last
// round runs each case alone.
var retrySizes = []int{3, 3, 1}

// unmetPlaces are those that none of the operations comes by that are run here, each with its reason. Package e2e/crash comes by most of them, with simulated
// guests.
var unmetPlaces = map[string]string{
	"operate/asking/confirmed":       "only an evacuation asks a destination for the guest",
	"operate/asking/advanced":        "as before it",
	"operate/landing/before-arrival": "only a migration that failed asks what became of its guest",
	"operate/swap/closed":            "none of the guests has a replica; e2e/ha kills daemons there",
	"operate/swap/tracked":           "as before it",
	"reconcile/unpause/before":       "none of the operations lets a guest go on that was paused",
	"reconcile/unpause/after":        "as before it",
	"reconcile/pause/before":         "none of them pauses a guest",
	"reconcile/pause/after":          "as before it",
	"volumes/retype-volume/before":   "none of them changes a volume's type",
	"volumes/retype-volume/after":    "as before it",
	"volumes/revert-volume/before":   "none of them reverts a volume",
	"volumes/revert-volume/after":    "as before it",
	"volumes/take-snapshot/before":   "only a drain moves a snapshot to another node",
	"volumes/take-snapshot/after":    "as before it",
	"snapshots/opened":               "e2e/backups kills the daemon there",
	"snapshots/written":              "as before it",
	"restores/snapshot/written":      "none of them rolls a server back",
}

// Nine guests live on three nodes. Each counts on its disk and on a second one, which is a volume; three of them boot from a volume, too. First each of them goes through one operation
// unharmed: suspend, resume, snapshot, rebuild, resize, cold and live migration, their confirming and reverting, and all that a volume may go through beside a server; the
// traces of the failpoints tell which places these come by, at the guest's node and elsewhere. Then everything is done again and again, and held at one of these
// places each time, while somebody dies: the daemon that came by, the libvirtd of its node, or the leader. Whatever it is, the operation is finished or undone
// by itself and its actions say which; the guest has one QEMU, and its memory or its disk is whole, and its volume always; an image boots with all that was acknowledged;
// and the cluster, libvirt and the disks of all nodes agree, with nothing left over.
//
// It takes an hour or more, so only "make test-failpoints" and "make test-operations" run it. A part of it: -args -few-places, or -places REGEX.
func TestOperations_AtEveryPlace(t *testing.T) {
	testenv.OnlyLong(t)
	harness.NeedHosts(t)
	var all []crashpoint.Case
	if !onNewCluster(t, "all goes well once", func(sc *crashCluster, s *harness.Cluster) { all = sc.dryRun(s) }) {
		return
	}
	part := all
	switch {
	case *onlyPlaces != "":
		chosen := regexp.MustCompile(*onlyPlaces)
		part = slices.DeleteFunc(slices.Clone(all), func(c crashpoint.Case) bool { return !chosen.MatchString(c.String()) })
	case *fewPlaces:
		part = oneOfEachOp(all, *placesSeed)
	}
	t.Logf("%d of %d are played", len(part), len(all))
	missed := runWaves(t, part, castSize)
	for _, size := range retrySizes {
		if len(missed) > 0 && !*fewPlaces {
			missed = runWaves(t, missed, size)
		}
	}
	switch {
	case len(missed) == len(part):
		t.Error("no fault was injected")
	case !*fewPlaces:
		for _, c := range missed {
			if dependsOnTiming(c) {
				t.Logf("%s: only the dry run reached this point", c)
				continue
			}
			t.Errorf("%s: the point was never reached, so the fault was not injected", c)
		}
	}
}

// dependsOnTiming reports whether an operation can succeed without reaching the case's crash point.
// A point is reached a second time when a step is retried. After a live migration libvirt removes
// the source domain itself, and the reconciler does so too only if its listing still shows it.
func dependsOnTiming(c crashpoint.Case) bool {
	return c.Hit > 1 || c.Operation == liveMigrate && strings.HasPrefix(c.Point, "reconcile/remove/")
}

// dryRun runs each operation without a fault, and returns every case at the crash points that they
// reach. A point that none reaches must be listed in unmetPlaces.
func (sc *crashCluster) dryRun(s *harness.Cluster) []crashpoint.Case {
	var cases []crashpoint.Case
	for _, d := range serverOps() {
		cases = append(cases, crashpoint.Case{Operation: d.name})
	}
	var heard []crashpoint.Case
	for _, group := range waves(cases, castSize, *placesSeed) {
		heard = append(heard, sc.runWave(s, group)...)
	}
	met := map[string]bool{}
	for _, c := range heard {
		met[c.Point] = true
	}
	for _, point := range slices.Concat(operate.Points(), reconcile.Points(), node.Points()) {
		if !met[point] && unmetPlaces[point] == "" {
			s.T.Errorf("nothing comes by %s, and it is not in the list of such places", point)
		}
	}
	return sparingly(crashpoint.All(heard, faultKinds...))
}

// Who dies while an operation is held at a place, beside the leader.
const (
	daemon   crashpoint.Fault = "daemon"   // that comes by
	libvirtd crashpoint.Fault = "libvirtd" // of the node that comes by
)

// faultKinds lists every kind of fault.
var faultKinds = []crashpoint.Fault{daemon, libvirtd, crashpoint.Leader}

// oneOfEachOp keeps one case of each operation, taking the faults in turn. The choice depends only
// on the seed.
func oneOfEachOp(all []crashpoint.Case, seed uint64) []crashpoint.Case {
	order := crashpoint.Shuffled(all, seed)
	var part []crashpoint.Case
	for i, d := range serverOps() {
		h := faultKinds[i%len(faultKinds)]
		if at := slices.IndexFunc(order, func(c crashpoint.Case) bool { return c.Operation == d.name && c.Fault == h && c.Hit == 1 }); at >= 0 {
			part = append(part, order[at])
		}
	}
	return part
}

// waves deals cases into groups of at most size that are run at the same time.
func waves(all []crashpoint.Case, size int, seed uint64) [][]crashpoint.Case {
	rest := crashpoint.Shuffled(all, seed)
	var groups [][]crashpoint.Case
	for len(rest) > 0 {
		var group, later []crashpoint.Case
		for _, c := range rest {
			if joins(c, group, size) {
				group = append(group, c)
			} else {
				later = append(later, c)
			}
		}
		groups, rest = append(groups, group), later
	}
	return groups
}

// joins tells whether something can be run at the same time as a group: there is a guest left for it, and a node lets it fly.
func joins(c crashpoint.Case, group []crashpoint.Case, size int) bool {
	room, air := size, mostInAir
	volumed := serverOpNamed(c.Operation).volumed
	if volumed {
		room = min(size, volumedSize)
	}
	for _, o := range group {
		if serverOpNamed(o.Operation).volumed == volumed {
			room--
		}
		if o.Operation == liveMigrate {
			air--
		}
	}
	return room > 0 && (air > 0 || c.Operation != liveMigrate)
}
