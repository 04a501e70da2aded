package node

import (
	"encoding/json"
	"os"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/lease"
)

// simClockFile keeps when the kernel below a simulated host booted, as the wall clock had it when the first daemon since then began.
const simClockFile = "sim.clock"

// simZero is what the file holds.
type simZero struct {
	Kernel string    `json:"kernel"` // its boot ID
	Boot   time.Time `json:"boot"`   // when up was 0
}

// simClock is the clock of a simulated host's guests. Between two boots of the kernel it goes on steadily, whatever becomes of the wall clock: real guests do not
// notice that either. wall and up are the two clocks that there are. A host that is a container may boot again on the same kernel, and up goes on. A file that is of
// another boot, or that a power cut left unreadable, is begun anew.
func (d *dataDir) simClock(incarnation string, wall func() time.Time, up lease.Clock) (func() time.Time, error) {
	kernel, _, _ := strings.Cut(incarnation, " ")
	var zero simZero
	text, err := os.ReadFile(d.file(simClockFile))
	if err != nil || json.Unmarshal(text, &zero) != nil || zero.Kernel != kernel || kernel == "" {
		zero = simZero{Kernel: kernel, Boot: wall().Round(0).Add(-up())}
		if text, err = json.Marshal(zero); err != nil {
			return nil, err
		}
		if err := durable.Replace(d.file(simClockFile), text); err != nil {
			return nil, err
		}
	}
	return func() time.Time { return zero.Boot.Add(up()) }, nil
}
