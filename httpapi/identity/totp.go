package identity

import (
	"cmp"
	"net/http"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file decides who may change a second factor. In Keystone only administrators set a user's
// rules. The two routes here let users turn their own second factor on and off.

func (s *server) totpRoutes(r chi.Router) {
	r = r.With(s.refusing(func(c *claims) bool { return c.Trust != "" || c.Key != "" || c.Cred != "" },
		"A delegated token cannot change a second factor"))
	r.Post("/users/{user}/enable_totp", s.do(s.enableTOTP))
	r.Post("/users/{user}/disable_totp", s.do(s.disableTOTP))
	r.Get("/users/{user}/recovery_codes", s.do(s.countRecoveryCodes))
	r.Post("/users/{user}/recovery_codes", s.do(s.replaceRecoveryCodes))
}

// totpChange is the body of the routes, below the key "totp".
type totpChange struct {
	Password string `json:"password"`
	Passcode string `json:"passcode"`
	Secret   string `json:"secret"` // only to enable
	// RecoveryCodes asks for codes in the response to enabling.
	RecoveryCodes bool `json:"recovery_codes"`
}

// readTOTPChange reads a request about the caller's own second factor, and checks its password.
func (s *server) readTOTPChange(r *http.Request) (*cluster.View, *cluster.User, *totpChange, error) {
	id := chi.URLParam(r, "user")
	if string(rest.CallerFrom(r.Context()).User.ID) != id {
		return nil, nil, nil, cluster.Errorf(cluster.Forbidden, "Users can turn only their own second factor on or off.")
	}
	req, err := rest.Decode[struct {
		TOTP *totpChange `json:"totp"`
	}](r)
	if err != nil {
		return nil, nil, nil, err
	}
	if req.TOTP == nil || req.TOTP.Password == "" || req.TOTP.Passcode == "" {
		return nil, nil, nil, expecting("password and passcode", "totp")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, nil, err
	}
	u, err := s.provePassword(r, view, &userRef{ID: id, Password: req.TOTP.Password})
	return view, u, req.TOTP, asForbidden(err, "The password is wrong.")
}

// asForbidden replaces a 401, from which a client would conclude that its token has expired.
func asForbidden(err error, message string) error {
	if cluster.CodeOf(err) == cluster.Unauthorized {
		return cluster.Errorf(cluster.Forbidden, "%s", message)
	}
	return err
}

// enableTOTP stores a secret once a passcode shows that the user's device has it. That passcode is
// not used up, so the client can log in with it again at once.
func (s *server) enableTOTP(w http.ResponseWriter, r *http.Request) error {
	_, u, in, err := s.readTOTPChange(r)
	if err != nil {
		return err
	}
	key, err := decodeSecret("secret", in.Secret)
	switch {
	case err != nil:
		return err
	case len(u.AuthRules()) > 0:
		return cluster.Errorf(cluster.Conflict, "Your logins already have multi-factor rules. They must be turned off first.")
	case optionsIn(u.Options)[lockPassword] == true:
		return cluster.Errorf(cluster.Forbidden, "You cannot change how you log in, because the option %s is set. Ask an administrator.", lockPassword)
	case matchingStep(key, in.Passcode, time.Now()) == 0:
		return cluster.Errorf(cluster.Invalid, "The passcode is wrong. Check that the device has this secret and the right time.")
	}
	op := &cluster.EnableTOTP{User: u.ID, Revision: u.Revision, Credential: rest.NewHexID(), Secret: in.Secret}
	var codes []string
	if in.RecoveryCodes {
		codes, op.Recovery = newRecoveryCodes()
		r.Header.Del(rest.IdempotencyKeyHeader) // A repetition would show codes that were never stored.
	}
	if _, err = rest.Change(r, s.backend, op); err != nil || codes == nil {
		return s.replyDone(w, r, err)
	}
	replyRecoveryCodes(w, codes)
	return nil
}

func (s *server) disableTOTP(w http.ResponseWriter, r *http.Request) error {
	view, u, in, err := s.readTOTPChange(r)
	switch {
	case err != nil:
		return err
	case len(u.AuthRules()) == 0:
		return s.replyDone(w, r, nil)
	case !u.TOTP.Enrolled:
		return cluster.Errorf(cluster.Forbidden, "An administrator requires your second factor, so only an administrator can turn it off.")
	}
	if err := s.usePasscode(r.Context(), view, u, in.Passcode); err != nil {
		return asForbidden(err, "The passcode is wrong or was used before. Wait for the next one.")
	}
	_, err = rest.Change(r, s.backend, &cluster.DisableTOTP{User: u.ID, Revision: u.Revision})
	return s.replyDone(w, r, err)
}

// checkTOTPCredential checks a credential that is stored through /credentials, if it is a TOTP secret.
func checkTOTPCredential(r *http.Request, c *cluster.UserCredential) error {
	if c.Type != cluster.CredentialTOTP {
		return nil
	}
	if c.Trust != "" || c.Application != "" {
		return cluster.Errorf(cluster.Forbidden, "A delegated token cannot change the second factor of its user.")
	}
	_, err := decodeSecret("blob", c.Blob)
	return cmp.Or(checkMayChangeSecret(r, c), err)
}

// checkMayChangeSecret keeps a token alone from replacing or removing a second factor that is in
// use. A caller who is not an administrator is known to own the credential.
func checkMayChangeSecret(r *http.Request, c *cluster.UserCredential) error {
	caller := rest.CallerFrom(r.Context())
	if c.Type != cluster.CredentialTOTP || caller.Admin() || len(caller.User.AuthRules()) == 0 {
		return nil
	}
	return cluster.Errorf(cluster.Forbidden, "While your logins have multi-factor rules, only an administrator can change your TOTP credentials.")
}
