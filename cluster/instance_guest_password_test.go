package cluster

import (
	"strings"
	"testing"
)

// A guest posts a password. It can post another only after its owner has cleared it or rebuilt the
// server.
func TestSetGuestPassword_IsAcceptedOnce(t *testing.T) {
	w := newTestCluster(t)
	in := w.active("a")
	w.refuse(&SetGuestPassword{ID: "b", Password: "x"}, NotFound, "could not be found")
	w.refuse(&SetGuestPassword{ID: "a", Password: strings.Repeat("x", MaxGuestPassword+1)}, Invalid, "at most 1020 bytes")
	w.do(&SetGuestPassword{ID: "a", Password: "first"})
	w.refuse(&SetGuestPassword{ID: "a", Password: "second"}, Conflict, "already posted")
	if now := w.instance("a"); now.GuestPassword != "first" || now.Generation != in.Generation {
		t.Errorf("the password is %q, and the generation went from %d to %d", now.GuestPassword, in.Generation, now.Generation)
	}
	w.do(&SetGuestPassword{ID: "a"})
	w.do(&SetGuestPassword{ID: "a", Password: "second"})
	w.do(&RebuildInstance{ID: "a", By: operator, Image: in.Spec.Image})
	w.do(&SetGuestPassword{ID: "a", Password: "third"})
}
