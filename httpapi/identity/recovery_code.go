package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A recovery code is accepted once wherever a passcode is, so every client can send one.

const recoveryCodes = 10

// newRecoveryCodes returns codes of 80 bits, and what the state keeps of them.
func newRecoveryCodes() (codes []string, stored cluster.RecoveryCodes) {
	var hashes []string
	for range recoveryCodes {
		t := strings.ToLower(rand.Text()) // base32
		code := strings.Join([]string{t[:4], t[4:8], t[8:12], t[12:16]}, "-")
		codes, hashes = append(codes, code), append(hashes, recoveryHash(code))
	}
	return codes, cluster.RecoveryCodes(strings.Join(hashes, " "))
}

// recoveryHash ignores case, spaces and hyphens.
func recoveryHash(code string) string {
	plain := strings.Join(strings.Fields(strings.ReplaceAll(strings.ToLower(code), "-", " ")), "")
	return fmt.Sprintf("%x", sha256.Sum256([]byte(plain)))
}

func replyRecoveryCodes(w http.ResponseWriter, codes []string) {
	w.Header().Set("Cache-Control", "no-store")
	rest.Reply(w, http.StatusOK, object{"recovery_codes": codes})
}

func (s *server) countRecoveryCodes(w http.ResponseWriter, r *http.Request) error {
	id := cluster.UserID(chi.URLParam(r, "user"))
	if err := requireSelfOrRead(r, id, "get_user"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	u, ok := view.User(id)
	if !ok {
		return missing("user", string(id))
	}
	rest.Reply(w, http.StatusOK, object{"remaining": u.TOTP.Recovery.Count()})
	return nil
}

// replaceRecoveryCodes needs the password and a passcode or an old code, since a code is as good as the device.
func (s *server) replaceRecoveryCodes(w http.ResponseWriter, r *http.Request) error {
	view, u, in, err := s.readTOTPChange(r)
	switch {
	case err != nil:
		return err
	case len(u.AuthRules()) == 0:
		return cluster.Errorf(cluster.Conflict, "You have no second factor, so you need no recovery codes.")
	}
	if err := s.usePasscode(r.Context(), view, u, in.Passcode); err != nil {
		return asForbidden(err, "The passcode is wrong or was used before. Wait for the next one.")
	}
	codes, stored := newRecoveryCodes()
	r.Header.Del(rest.IdempotencyKeyHeader) // A repetition would show codes that were never stored.
	if _, err := rest.Change(r, s.backend, &cluster.SetRecoveryCodes{User: u.ID, Revision: u.Revision, Codes: stored}); err != nil {
		return err
	}
	replyRecoveryCodes(w, codes)
	return nil
}
