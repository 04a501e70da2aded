package chaos

import (
	"fmt"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// takeovers follows QEMU processes from one list to the next. It is safe for concurrent use.
type takeovers struct {
	mu sync.Mutex
	by map[qemuID]string // of each QEMU ever seen: the host that booted its instance while it was frozen, or ""
}

type qemuID struct {
	instance string
	pid      int
}

// observe lists the QEMUs that run again after a takeover, even if their successor has ended.
func (t *takeovers) observe(all []lab.QEMU) (violations []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.by == nil {
		t.by = map[qemuID]string{}
	}
	for _, q := range all {
		by, known := t.by[qemuID{q.UUID, q.PID}]
		if by != "" && !q.Frozen {
			violations = append(violations, fmt.Sprintf("instance %s resumed on %s after %s had taken it over", q.UUID, q.Host, by))
		}
		if t.by[qemuID{q.UUID, q.PID}] = by; known || q.Incoming {
			continue
		}
		for _, old := range all {
			if old.UUID == q.UUID && old.Host != q.Host && old.Frozen {
				t.by[qemuID{old.UUID, old.PID}] = q.Host
			}
		}
	}
	return violations
}

// took reports whether another host has booted the instance of a frozen QEMU.
func (t *takeovers) took(q qemuID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.by[q] != ""
}

// leftFrozen lists the frozen guests of simulated hosts.
func leftFrozen(hosts map[string]map[string]*audit.Held) (violations []string) {
	for host, guests := range hosts {
		for id, h := range guests {
			if h.Frozen {
				violations = append(violations, fmt.Sprintf("%s keeps %s frozen", host, id))
			}
		}
	}
	slices.Sort(violations)
	return violations
}
