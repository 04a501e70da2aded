package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// RecoveryCodes holds the SHA-256 hashes of a user's unused recovery codes, in hexadecimal and
// separated by spaces. A code has 80 random bits, so a slow hash would add nothing.
type RecoveryCodes string

// maxRecoveryCodes is how many codes a user can have.
const maxRecoveryCodes = 16

// Count returns the number of unused codes.
func (c RecoveryCodes) Count() int { return len(strings.Fields(string(c))) }

// Has reports whether one of the codes has the hash.
func (c RecoveryCodes) Has(hash string) bool { return slices.Contains(strings.Fields(string(c)), hash) }

func (c RecoveryCodes) check() *Error {
	return checkTexts("the recovery codes", strings.Fields(string(c)), maxRecoveryCodes, 2*len(Hash{}))
}

// SetRecoveryCodes replaces the recovery codes of a user. It is Stale unless Revision is the user's.
type SetRecoveryCodes struct {
	User     UserID        `json:"user"`
	Revision uint64        `json:"revision"`
	Codes    RecoveryCodes `json:"codes"`
}

// Kind implements Op.
func (*SetRecoveryCodes) Kind() Kind { return 834 }

func (s identityState) setRecoveryCodes(o *SetRecoveryCodes) ([]string, *Error) {
	u, err := s.userForTOTP(o.User, o.Revision)
	if err := firstOf(err, o.Codes.check()); err != nil {
		return nil, err
	}
	u.TOTP.Recovery = o.Codes
	s.putUser(u)
	return []string{string(u.ID)}, nil
}

// spendRecoveryCode accepts a code once. The caller stores u.
func (s identityState) spendRecoveryCode(u *User, hash string) *Error {
	if !u.TOTP.Recovery.Has(hash) {
		return Errorf(Conflict, "The recovery code was used before.")
	}
	left := slices.DeleteFunc(strings.Fields(string(u.TOTP.Recovery)), func(h string) bool { return h == hash })
	u.TOTP.Recovery, u.TOTP.Failures, u.TOTP.LockedUntil = RecoveryCodes(strings.Join(left, " ")), 0, 0
	s.event().announce(&LogEvent{
		Action: "user.recovery_code_used", Message: fmt.Sprintf("Recovery codes left: %d.", len(left)),
		ObjectType: "user", Object: string(u.ID), ObjectName: u.Name,
	})
	return nil
}

// dropRecoveryCodes deletes the codes of a user whose secret is deleted or replaced. The new revision
// refuses codes that were requested with a passcode of the old secret.
func (s identityState) dropRecoveryCodes(id UserID) {
	if old, ok := s.t.users.Get(id); ok && s.t.allKnow(commandSet17) {
		u := *old
		u.TOTP.Recovery, u.Revision = "", s.t.meta.Index
		s.putUser(&u)
	}
}

func (t *tables) hasTOTPSecret(id UserID) bool {
	return slices.ContainsFunc(collect(t.credentialsOfUser(id)), func(c *UserCredential) bool { return c.Type == CredentialTOTP })
}
