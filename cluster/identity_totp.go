package cluster

import (
	"encoding/json"
	"slices"
	"time"
)

// This file has the second factor of users: time-based one-time passwords (TOTP). As in Keystone, a
// secret is a UserCredential, and a user's options say which methods a login must combine.

// CredentialTOTP is the type of the user credentials whose blob is a TOTP secret in base32.
const CredentialTOTP = "totp"

// Keystone's user options for multi-factor authentication.
const (
	OptionMFAEnabled = "multi_factor_auth_enabled"
	OptionMFARules   = "multi_factor_auth_rules"
)

// enrolledRules are the rules of a user who has enrolled. Programs cannot type a passcode, so
// application credentials keep working.
const enrolledRules = `[["password","totp"],["application_credential"]]`

// After freePasscodeFailures wrong passcodes in a row, no passcode is accepted for
// firstPasscodeDelay. Each further wrong one doubles the delay, up to a day.
const (
	freePasscodeFailures = 5
	firstPasscodeDelay   = time.Minute
)

// TOTPState is what Apply records about a user's passcodes. PutUser cannot set it.
type TOTPState struct {
	Enrolled    bool  `json:"enrolled,omitempty"` // the user chose the rules, and may remove them
	LastStep    int64 `json:"last_step,omitempty"`
	Failures    int   `json:"failures,omitempty"` // since the last right passcode or new password
	LockedUntil Time  `json:"locked_until,omitempty"`

	Recovery RecoveryCodes `json:"recovery,omitempty"`
}

// EnableTOTP replaces a user's TOTP secrets, requires a passcode with the password, and invalidates
// the user's tokens. It is Stale unless Revision is the user's.
type EnableTOTP struct {
	User       UserID `json:"user"`
	Revision   uint64 `json:"revision"`
	Credential string `json:"credential"` // the ID for the new credential
	Secret     string `json:"secret"`

	Recovery RecoveryCodes `json:"recovery,omitempty"`
}

// DisableTOTP removes a user's TOTP secrets and rules for logins. It is Stale if Revision is neither
// 0 nor the user's.
type DisableTOTP struct {
	User     UserID `json:"user"`
	Revision uint64 `json:"revision,omitempty"`
}

// TryPasscode records a passcode that was sent for a user. Right and wrong ones both go through the
// log, so the limit on guesses holds for concurrent requests on all nodes. It is Forbidden while the
// user is locked, and a Conflict unless a right passcode is newer than the last one.
type TryPasscode struct {
	User UserID `json:"user"`
	Step int64  `json:"step,omitempty"` // the time step of a right passcode; 0 for a wrong one

	Recovery string `json:"recovery,omitempty"` // the hash of a recovery code that was sent instead
}

// Kind implements Op.
func (*EnableTOTP) Kind() Kind  { return 308 }
func (*DisableTOTP) Kind() Kind { return 309 }
func (*TryPasscode) Kind() Kind { return 310 }

// AuthRules returns the rules for the user's logins, which must use all methods of one rule. Without
// rules, any method is enough. As in Keystone, rules apply unless OptionMFAEnabled is false.
func (u *User) AuthRules() [][]string {
	var options struct {
		Enabled *bool      `json:"multi_factor_auth_enabled"`
		Rules   [][]string `json:"multi_factor_auth_rules"`
	}
	if u.Options == "" || json.Unmarshal([]byte(u.Options), &options) != nil || options.Enabled != nil && !*options.Enabled {
		return nil
	}
	return options.Rules
}

// withAuthRules returns the options with the given rules, or without any if rules is empty.
func (a Attributes) withAuthRules(rules string) Attributes {
	options := map[string]json.RawMessage{}
	_ = json.Unmarshal([]byte(a), &options) // fails only for the empty text
	delete(options, OptionMFAEnabled)
	delete(options, OptionMFARules)
	if rules != "" {
		options[OptionMFAEnabled], options[OptionMFARules] = json.RawMessage("true"), json.RawMessage(rules)
	}
	if len(options) == 0 {
		return ""
	}
	text, _ := json.Marshal(options) // the values are valid JSON, and the keys are sorted
	return Attributes(text)
}

// keepTOTPState carries the state over to a changed user. Rules that an administrator has changed
// are no longer the user's own. A new password ends a lock, because guesses need the password.
func keepTOTPState(old, u *User) {
	u.TOTP = old.TOTP
	if u.TOTP.Enrolled && !slices.EqualFunc(old.AuthRules(), u.AuthRules(), slices.Equal) {
		u.TOTP.Enrolled = false
	}
	if u.PasswordHash != old.PasswordHash {
		u.TOTP.Failures, u.TOTP.LockedUntil = 0, 0
	}
}

// userForTOTP returns a copy of a user. A revision of 0 matches any.
func (s identityState) userForTOTP(id UserID, revision uint64) (*User, *Error) {
	u, ok := s.t.users.Get(id)
	switch {
	case !ok:
		return nil, missingUser(id)
	case revision != 0 && revision != u.Revision:
		return nil, Errorf(Stale, "The user %s was changed in the meantime.", u.Name)
	}
	return new(*u), nil
}

func (s identityState) enableTOTP(o *EnableTOTP) ([]string, *Error) {
	u, err := s.userForTOTP(o.User, o.Revision)
	if err != nil {
		return nil, err
	}
	u.Options = u.Options.withAuthRules(enrolledRules)
	if err := firstOf(checkOptions(u.Options), o.Recovery.check()); err != nil {
		return nil, err
	}
	secret := UserCredential{ID: o.Credential, User: u.ID, Type: CredentialTOTP, Blob: o.Secret}
	if _, err := s.saveUserCredential(&PutUserCredential{Credential: secret}); err != nil {
		return nil, err
	}
	s.dropUserCredentialsOf(u.ID, func(c *UserCredential) bool { return c.Type == CredentialTOTP && c.ID != secret.ID })
	u.TOTP, u.TokensFrom, u.Revision = TOTPState{Enrolled: true, Recovery: o.Recovery}, s.t.meta.Index, s.t.meta.Index
	s.putUser(u)
	return []string{string(u.ID)}, nil
}

func (s identityState) disableTOTP(o *DisableTOTP) ([]string, *Error) {
	u, err := s.userForTOTP(o.User, o.Revision)
	if err != nil {
		return nil, err
	}
	s.removeSecondFactor(u)
	u.Revision = s.t.meta.Index
	s.putUser(u)
	return []string{string(u.ID)}, nil
}

// removeSecondFactor lets a user log in with a password alone. The caller stores u.
func (s identityState) removeSecondFactor(u *User) {
	s.dropUserCredentialsOf(u.ID, func(c *UserCredential) bool { return c.Type == CredentialTOTP })
	u.Options, u.TOTP = u.Options.withAuthRules(""), TOTPState{}
}

func (s identityState) tryPasscode(o *TryPasscode) ([]string, *Error) {
	u, err := s.userForTOTP(o.User, 0)
	switch {
	case err != nil:
		return nil, err
	case s.t.meta.Time < u.TOTP.LockedUntil:
		return nil, Errorf(Forbidden, "Too many wrong passcodes were sent.")
	case o.Recovery != "":
		if err := s.spendRecoveryCode(u, o.Recovery); err != nil {
			return nil, err
		}
	case o.Step == 0:
		if u.TOTP.Failures++; u.TOTP.Failures >= freePasscodeFailures {
			const mostDoublings = 11 // more than a day
			delay := firstPasscodeDelay << min(u.TOTP.Failures-freePasscodeFailures, mostDoublings)
			u.TOTP.LockedUntil = s.t.meta.Time.Add(min(delay, Day))
		}
	case o.Step <= u.TOTP.LastStep:
		return nil, Errorf(Conflict, "The passcode was used before.")
	default:
		u.TOTP.LastStep, u.TOTP.Failures, u.TOTP.LockedUntil = o.Step, 0, 0
	}
	s.putUser(u)
	return []string{string(u.ID)}, nil
}
