package disks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A plannedOperation is something that is done to the HA server x1 while no fault is present.
type plannedOperation struct {
	name   string
	create string   // the step that creates the server, if not createSmall
	before []string // the steps that lead to it, once the server has its data
	line   string
}

const (
	onlySwap = "kilonova server resize x1 --flavor unswapped --yes --wait"

	resize  = "kilonova server resize x1 --flavor large --yes --wait"
	addSwap = "kilonova server resize x1 --flavor swapping --yes --wait"
	enlarge = "kilonova server resize x1 --flavor roomy --yes --wait"
	migrate = "kilonova server migrate x1 --yes --wait"
	confirm = "kilonova server confirm x1 --wait"
	revert  = "kilonova server revert x1 --wait"
	live    = "kilonova server migrate x1 --live --wait"
	attach  = "kilonova volume attach x2 x1 --wait"
	detach  = "kilonova volume detach x2 x1 --wait"
	stop    = "kilonova server stop x1 --wait"
	pause   = "kilonova server pause x1 --wait"
	start   = "kilonova server start x1 --wait"

	createSmall  = "kilonova server create x1 --image os --flavor small --network none --ha --wait"
	createMedium = "status and create x1 with the disk of the flavor large"
)

// maxLapse is how long an operation may leave the server without protection, with large and slow disks.
const maxLapse = 5 * time.Second

var plannedOperations = []plannedOperation{
	{name: "resize-memory", create: createMedium, line: resize},
	{name: "confirm-memory", create: createMedium, before: []string{resize}, line: confirm},
	{name: "revert-memory", create: createMedium, before: []string{resize}, line: revert},
	{name: "resize-disk", line: resize},
	{name: "confirm-disk", before: []string{resize}, line: confirm},
	{name: "revert-disk", before: []string{resize}, line: revert},
	{name: "resize-swap", before: []string{detach, attach}, line: addSwap},
	{name: "revert-swap", before: []string{addSwap}, line: revert},
	{name: "resize-ephemeral", before: []string{addSwap, confirm}, line: enlarge},
	{name: "resize-swap-stopped", before: []string{stop}, line: addSwap},
	{name: "revert-swap-stopped", before: []string{addSwap, confirm, stop, onlySwap}, line: revert},
	{name: "start-after-resize", before: []string{stop, addSwap, confirm}, line: start},
	{name: "migrate", line: migrate},
	{name: "confirm-migration", before: []string{migrate}, line: confirm},
	{name: "revert-migration", before: []string{migrate}, line: revert},
	{name: "attach", before: []string{detach}, line: attach},
	{name: "detach", line: detach},
	{name: "attach-stopped", before: []string{detach, stop}, line: attach},
	{name: "attach-paused", before: []string{detach, pause}, line: attach},
	{name: "unpause-after-attach", before: []string{detach, pause, attach}, line: "kilonova server unpause x1 --wait"},
	{name: "start-after-attach", before: []string{detach, stop, attach}, line: start},
	{name: "start-after-detach", before: []string{stop, detach}, line: start},
	{name: "move-disks", line: "kilonova server move-disks x1 --pool fast --limit 200"},
	{name: "live", line: live},
	{name: "live-paused", before: []string{pause}, line: live},
	{name: "live-paused-third", before: []string{pause}, line: "kilonova server migrate x1 --live --host n3 --wait"},
	{name: "restart-daemons", line: "status and restart the daemons of x1"},
}

// script returns the steps that prepare the operation, and then the last one, which runs it.
func (o plannedOperation) script(large bool, last string) []string {
	steps := []string{cmp.Or(o.create, createSmall) + " !"}
	if o.line == detach || slices.Contains(o.before, detach) {
		steps = append(steps, "kilonova volume create x2 --size 1 --pool fast --property kilonova:replicas=2 --wait !", attach+" !")
	}
	steps = append(steps, "sleep 4s")
	if large {
		steps = append(steps, "status and enlarge the data of x1 !")
	}
	for _, line := range o.before {
		steps = append(steps, line+" !")
	}
	return slices.Concat(steps, []string{"fault slow-copies", last + " " + o.line + " !"})
}

// No operation leaves an HA server without protection for longer than maxLapse.
func TestPlanned_LapsesAreShort(t *testing.T) {
	testenv.OnlyLong(t)
	r := newRunner(t)
	for _, o := range plannedOperations {
		t.Run(o.name, func(t *testing.T) {
			t.Parallel()
			res := r.run(job{Script: o.script(true, "status and measure x1 during")})
			if res.Broken != nil {
				t.Fatal(res.Broken)
			}
			lapse := time.Duration(res.Counts[countLapse]) * time.Millisecond
			t.Logf("%s: %.1f s without protection, of %v allowed", o.name, lapse.Seconds(), maxLapse)
			if lapse > maxLapse {
				t.Error("the server was without protection for too long")
			}
		})
	}
}

// The host of an HA server, or that of its replica, is destroyed at each step of each operation. The server
// returns by itself with every flushed write, unless that host had its guest and the status had warned.
func TestPlanned_SurviveACutAtEachStep(t *testing.T) {
	testenv.OnlyLong(t)
	r := newRunner(t)
	for _, o := range plannedOperations {
		for _, role := range []string{"primary", "replica"} {
			t.Run(o.name+"/"+role, func(t *testing.T) {
				t.Parallel()
				const maxSteps = 50
				for number, last := 1, false; number <= maxSteps && !last; number++ {
					t.Run(fmt.Sprint(number), func(t *testing.T) {
						last = o.cut(t, r, role, number)
						if !last && number == maxSteps {
							t.Error("the operation has further steps")
						}
					})
				}
			})
		}
	}
}

// cut runs one case, and reports whether no later step can be reached.
func (o plannedOperation) cut(t *testing.T, r runner, role string, number int) (last bool) {
	script := o.script(false, fmt.Sprintf("status and cut the %s host of x1 at step %d of", role, number))
	res := r.run(job{Script: script})
	switch {
	case res.Broken == nil:
		t.Logf("it had to survive: %t, after %v", res.Counts[countSurvivedCuts] > 0, res.Virtual)
	default:
		t.Errorf("%v\nits steps are:\n%s", res.Broken, strings.Join(script, "\n"))
	}
	return res.Counts[countHeldCuts] == 0
}
