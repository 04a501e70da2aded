package lease

import "time"

// LapsedFor reports whether this host has had no lease for at least d, or none since it booted.
func (h *Holder) LapsedFor(d time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.until == 0 || h.Clock()-h.until >= d
}

// ProtectsNothing brings the watchdog up to date, and reports whether it would leave every guest
// running at the end of the lease.
func (h *Holder) ProtectsNothing() bool {
	err := h.post()
	h.mu.Lock()
	defer h.mu.Unlock()
	return err == nil && len(h.posted) == 0
}
