package ops

import (
	"flag"
	"slices"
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
	placesSeed = flag.Uint64("places-seed", crashpoint.DefaultSeed(), "TestOperations_AtEveryPlace: seed that selects the cases and groups them into waves")

	fixedPlaces    = flag.Bool("fixed-places", false, "TestOperations_AtEveryPlace: run the fixed cases of the release check, without a dry run")
	placesSample   = flag.Duration("places-sample", 0, "TestOperations_AtEveryPlace: draw operations and cases from the seed, and start no wave after this time")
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

// unreachableCases are those that an operation reaches only with a certain timing. They are tried like
// all others, but a miss does not fail the test.
var unreachableCases = []crashpoint.Unreachable{
	{Pattern: ` [2-4]\*`, Reason: "with real guests, the number of reports and of repeated steps varies"},
	{Pattern: `^live-migrate.*\*reconcile/remove/`, Reason: "libvirt removes the source domain, and the node does so only if its listing is older"},
}

// unmetPlaces are those that none of the operations comes by that are run here, each with its reason. Package e2e/crash comes by most of them, with simulated
// guests.
var unmetPlaces = map[string]string{
	"operate/asking/confirmed":       "only an evacuation asks a destination for the guest",
	"operate/asking/advanced":        "as before it",
	"operate/landing/before-arrival": "only a migration that failed asks what became of its guest",
	"reconcile/unpause/before":       "none of the operations lets a guest go on that was paused",
	"reconcile/unpause/after":        "as before it",
	"reconcile/pause/before":         "none of them pauses a guest",
	"reconcile/pause/after":          "as before it",
	"snapshots/opened":               "e2e/backups kills the daemon there",
	"snapshots/written":              "as before it",
	"restores/instant/created":       "none of them runs from a backup; e2e/crash and e2e/backups interrupt that",
	"restores/instant/started":       "as before it",
	"restores/instant/copied":        "as before it",
	"restores/instant/merged":        "as before it",
	"restores/snapshot/written":      "none of them rolls a server back",
	"set-aside/recovered":            "none of them recovers a volume",
	"set-aside/proved":               "a copy is deleted apart from the operation that released it; make crash covers that",
	"disk-move/begun":                "none of them moves a disk to another pool",
	"disk-move/created":              "as before it",
	"disk-move/copied":               "as before it",
	"disk-move/switching":            "as before it",
	"disk-move/pivoted":              "as before it",
	"disk-move/committed":            "as before it",
	"disk-move/ended":                "as before it",
	"disk-move/cleaned":              "as before it",
	"imports/written":                "an import involves no guest",
	"imports/synced":                 "as before it",
	"imports/sealed":                 "as before it",
	"roll/step/decided":              "a roll affects guests only through their migrations",
	"roll/hook/recorded":             "as before it",
	"roll/hook/started":              "as before it",
	"roll/hook/ended":                "as before it",
}

// Ten guests live on three nodes. Each counts on its disk and on a second one, which is a volume; three of them boot from a volume, too, and one has a replica. First each of them goes through one operation
// unharmed: suspend, resume, snapshot, rebuild, resize, cold and live migration, their confirming and reverting, and all that a volume may go through beside a server; the
// traces of the failpoints tell which places these come by, at the guest's node and elsewhere. Then everything is done again and again, and held at one of these
// places each time, while somebody dies: the daemon that came by, the libvirtd of its node, or the leader. Whatever it is, the operation is finished or undone
// by itself and its actions say which; the guest has one QEMU, and its memory or its disk is whole, and its volume always; an image boots with all that was acknowledged;
// and the cluster, libvirt and the disks of all nodes agree, with nothing left over.
//
// It takes an hour or more, so only "make test-failpoints" and "make test-operations" run it. A part of it: -args -few-places,
// -fixed-places, -places REGEX or -places-sample DURATION. The last two can be combined. KILONOVA_SEED sets the seed.
func TestOperations_AtEveryPlace(t *testing.T) {
	testenv.OnlyLong(t)
	harness.NeedHosts(t)
	t.Logf("KILONOVA_SEED=%d", *placesSeed)
	schedule := &crashpoint.Schedule{Joins: joins, Unreachable: unreachableCases}
	if *placesSample > 0 {
		schedule.Deadline = time.Now().Add(*placesSample)
	}
	runSchedule(t, schedule)
	summary, err := schedule.Result()
	t.Log(summary)
	if err != nil {
		t.Error(err)
	}
}

// chooseCases returns the cases that the flags select, in the order in which they are to run.
func (sc *crashCluster) chooseCases(s *harness.Cluster) (cases []crashpoint.Case) {
	if *fixedPlaces {
		return crashpoint.Matching(fixedCases(), *onlyPlaces)
	}
	s.Run("all goes well once", func(s *harness.Cluster) { cases = crashpoint.Matching(sc.dryRun(s), *onlyPlaces) })
	if *fewPlaces && *onlyPlaces == "" {
		cases = oneOfEachOp(cases, *placesSeed)
	}
	return crashpoint.Shuffled(cases, *placesSeed)
}

// dryRun runs each operation without a fault, and returns every case at the crash points that they
// reach. A point that none reaches must be listed in unmetPlaces. A sample has time for only one
// full wave of operations.
func (sc *crashCluster) dryRun(s *harness.Cluster) []crashpoint.Case {
	var cases []crashpoint.Case
	for _, d := range serverOps() {
		cases = append(cases, crashpoint.Case{Operation: d.name})
	}
	var heard []crashpoint.Case
	for _, group := range crashpoint.Waves(crashpoint.Shuffled(cases, *placesSeed), joins) {
		heard = append(heard, sc.runWave(s, group)...)
		if *placesSample > 0 && len(group) > 1 {
			break
		}
	}
	met := map[string]bool{}
	for _, c := range heard {
		met[c.Point] = true
	}
	for _, point := range slices.Concat(operate.Points(), reconcile.Points(), node.Points()) {
		if *placesSample == 0 && !met[point] && unmetPlaces[point] == "" {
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

// joins tells whether a case can run beside a wave: a guest is left for it, no node is drained, and
// the nodes allow another live migration.
func joins(c crashpoint.Case, wave []crashpoint.Case) bool {
	op := serverOpNamed(c.Operation)
	guests, migrations := castSize, mostInAir
	if op.volumed {
		guests = volumedSize
	} else if op.replicated {
		guests = 1
	}
	for _, o := range wave {
		other := serverOpNamed(o.Operation)
		if op.drains || other.drains {
			return false
		}
		if other.volumed == op.volumed && other.replicated == op.replicated {
			guests--
		}
		if other.migratesLive() {
			migrations--
		}
	}
	return guests > 0 && (migrations > 0 || !op.migratesLive())
}
