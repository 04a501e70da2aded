package identity

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file checks passcodes as RFC 6238 defines them, with Keystone's parameters: HMAC-SHA-1, six
// digits and steps of 30 seconds.

const (
	stepSeconds    = 30
	minSecretBytes = 10
	maxSecretBytes = 128

	// passcodeTimeout limits the wait for the cluster to record a passcode.
	passcodeTimeout = 5 * time.Second
)

// totpInput is the method totp of a login.
type totpInput struct {
	User struct {
		userRef
		Passcode string `json:"passcode"`
	} `json:"user"`
}

// decodeSecret reads base32 in either case, with or without padding and spaces. Its error never
// repeats the secret.
func decodeSecret(field, text string) ([]byte, error) {
	text = strings.TrimRight(strings.ToUpper(strings.Join(strings.Fields(text), "")), "=")
	key, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(text)
	if err != nil || len(key) < minSecretBytes || len(key) > maxSecretBytes {
		return nil, invalid(field, "A TOTP secret must be %d to %d bytes in base32", minSecretBytes, maxSecretBytes)
	}
	return key, nil
}

// passcodeAt returns the passcode of a time step (RFC 4226, section 5.3).
func passcodeAt(key []byte, step int64) string {
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(step)))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0xf
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

// matchingStep returns the time step of a passcode, or 0 if it is wrong. It allows one step before
// and after the present one, for slow typing and for clocks that differ.
func matchingStep(key []byte, passcode string, at time.Time) (found int64) {
	passcode = strings.Join(strings.Fields(passcode), "") // Apps show "123 456".
	present := at.Unix() / stepSeconds
	for step := present - 1; step <= present+1; step++ {
		if subtle.ConstantTimeCompare([]byte(passcodeAt(key, step)), []byte(passcode)) == 1 {
			found = step
		}
	}
	return found
}

// proveTOTP checks the passcode of a login. It never does so without the password: a passcode alone
// is too easy to guess, and anyone could lock the user out with wrong ones.
func (s *server) proveTOTP(r *http.Request, view *cluster.View, in *totpInput, p *proof) (*cluster.User, error) {
	u := in.User.find(view)
	if p.password && in.User.ID == "" { // A directory knows its user by several spellings of the name.
		if _, ok := view.DirectoryOf(p.user.Domain); ok {
			u = p.user
		}
	}
	claimUser(r, u, cmp.Or(in.User.Name, in.User.ID))
	if !p.password || u == nil || u.ID != p.user.ID {
		return nil, refuse("passcode without the user's password")
	}
	return u, s.usePasscode(r.Context(), view, u, in.User.Passcode)
}

// usePasscode accepts a right passcode once, and counts a wrong one.
func (s *server) usePasscode(ctx context.Context, view *cluster.View, u *cluster.User, passcode string) error {
	if now(view) < u.TOTP.LockedUntil {
		return lockedError(u)
	}
	try := &cluster.TryPasscode{User: u.ID}
	for c := range view.UserCredentialsOf(u.ID) {
		if c.Type != cluster.CredentialTOTP || c.Trust != "" || c.Application != "" {
			continue
		}
		if key, err := decodeSecret("blob", c.Blob); err == nil {
			try.Step = max(try.Step, matchingStep(key, passcode, time.Now()))
		}
		if hash := recoveryHash(passcode); u.TOTP.Recovery.Has(hash) { // Without a secret, no code counts.
			try.Recovery = hash
		}
	}
	_, err := s.proposeUnaudited(ctx, try)
	switch code := cluster.CodeOf(err); {
	case code == cluster.Forbidden:
		return lockedError(u)
	case code == cluster.Conflict, code == cluster.NotFound:
		return refuse("passcode was used before")
	case err != nil:
		return err
	case try.Step == 0 && try.Recovery == "":
		return refuse("wrong passcode")
	}
	return nil
}

// proposeUnaudited commits a step of a login, and returns the ID in its result. rest.Change would answer
// a repeated Idempotency-Key with the first result, and so accept a passcode twice.
func (s *server) proposeUnaudited(ctx context.Context, op cluster.Op) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, passcodeTimeout)
	defer cancel()
	res, err := s.backend.Propose(ctx, cluster.Command{ID: cluster.RequestID(rest.NewUUID()), Time: cluster.At(time.Now()), Op: op})
	if res.Err != nil {
		return "", res.Err
	}
	return made(res, ""), err
}

func lockedError(u *cluster.User) error {
	when := "later"
	if wait := time.Until(u.TOTP.LockedUntil.Std()); wait > 0 {
		when = fmt.Sprintf("in %d min", wait/time.Minute+1)
	}
	return &rest.HTTPError{
		Status:  http.StatusTooManyRequests,
		Message: "Too many wrong passcodes. Try again " + when + ". If you did not send them, someone else knows your password.",
	}
}
