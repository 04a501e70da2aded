package identity

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The ways to authenticate.
const (
	methodPassword   = "password"
	methodToken      = "token"
	methodCredential = "application_credential"
	methodTOTP       = "totp"
)

var loginMethods = []string{methodPassword, methodTOTP, methodToken, methodCredential}

// authRequest is the body of POST /auth/tokens.
type authRequest struct {
	Auth *struct {
		Identity *identityInput `json:"identity"`
		Scope    scopeInput     `json:"scope"`
	} `json:"auth"`
}

type identityInput struct {
	Methods  []string `json:"methods"`
	Password *struct {
		User userRef `json:"user"`
	} `json:"password"`
	Token *struct {
		ID string `json:"id"`
	} `json:"token"`
	Credential *credentialInput `json:"application_credential"`
	TOTP       *totpInput       `json:"totp"`
}

// userRef names a user by ID, or by name and domain, with a password where one is wanted.
type userRef struct {
	ID       string     `json:"id"`
	Name     string     `json:"name"`
	Domain   *domainRef `json:"domain"`
	Password string     `json:"password"`
}

type credentialInput struct {
	ID     string   `json:"id"`
	Name   string   `json:"name"`
	Secret string   `json:"secret"`
	User   *userRef `json:"user"`
}

// find finds the user that is meant.
func (u *userRef) find(view *cluster.View) *cluster.User {
	if u == nil {
		return nil
	}
	if u.ID != "" {
		found, _ := view.User(cluster.UserID(u.ID))
		return found
	}
	d, ok := u.Domain.find(view)
	if !ok {
		return nil
	}
	found, ok := view.UserIn(d, u.Name)
	if !ok {
		found, _ = userNames.find(view, d, u.Name)
	}
	return found
}

// account is what failures to log in as this user are counted under.
func (u *userRef) account(found *cluster.User) string {
	switch {
	case found != nil:
		return string(found.ID)
	case u.ID != "":
		return "unknown " + u.ID
	default:
		return "unknown " + strings.ToLower(u.Name)
	}
}

// scopeInput is where a token shall be valid.
type scopeInput struct {
	Unscoped bool            `json:"-"`        // said so
	Word     json.RawMessage `json:"unscoped"` // the same as a member, with any value
	Project  *struct {
		ID     string     `json:"id"`
		Name   string     `json:"name"`
		Domain *domainRef `json:"domain"`
	} `json:"project"`
	Domain *domainRef `json:"domain"`
	System *struct {
		All bool `json:"all"`
	} `json:"system"`
	Trust *struct {
		ID cluster.TrustID `json:"id"`
	} `json:"OS-TRUST:trust"`
}

// UnmarshalJSON reads an object, or the word "unscoped".
func (s *scopeInput) UnmarshalJSON(data []byte) error {
	var word string
	if json.Unmarshal(data, &word) == nil && string(data) != "null" {
		if word != "unscoped" {
			return cluster.Errorf(cluster.Invalid, "Invalid input for field 'scope': '%s' is not 'unscoped'", word)
		}
		s.Unscoped = true
		return nil
	}
	type plain scopeInput
	if err := json.Unmarshal(data, (*plain)(s)); err != nil {
		return err
	}
	s.Unscoped = s.Word != nil && string(s.Word) != "false" && string(s.Word) != "null"
	given := 0
	for _, is := range []bool{s.Project != nil, s.Domain != nil, s.System != nil, s.Trust != nil} {
		if is {
			given++
		}
	}
	if given > 1 {
		return cluster.Errorf(cluster.Invalid, "Invalid input for field 'scope': only one scope can be given")
	}
	return nil
}

func (s *scopeInput) given() bool {
	return s.Unscoped || s.Project != nil || s.Domain != nil || s.System != nil || s.Trust != nil
}

const malformed = "The server could not comply with the request since it is either malformed or otherwise incorrect. The client is assumed " +
	"to be in error."

func expecting(attribute, target string) error {
	return cluster.Errorf(cluster.Invalid, "Expecting to find %s in %s. %s", attribute, target, malformed)
}

// login gives a token for a password, a token or an application credential.
func (s *server) login(w http.ResponseWriter, r *http.Request) error {
	req, err := rest.Decode[authRequest](r)
	if err != nil {
		return err
	}
	if req.Auth == nil {
		return expecting("auth", "request body")
	}
	if req.Auth.Identity == nil {
		return expecting("identity", "auth")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return s.explainOutage(r, req.Auth.Identity, err)
	}
	who, err := s.identify(r, view, req.Auth.Identity)
	if err != nil {
		return err
	}
	if view, err = rest.View(r, s.backend); err != nil { // A directory's user may be new.
		return err
	}
	if !rulesAllow(who.user, who.methods) {
		return s.askForMoreMethods(w, r, view, who)
	}
	c, err := s.claim(view, who, &req.Auth.Scope)
	if err != nil {
		return err
	}
	if s.enter(r, view, c, who); who.password && who.parent == nil {
		c.beginSession(r)
	}
	h, err := hold(view, c, c.Issued)
	if err != nil {
		return err
	}
	if err := s.useTrust(r, c, h); err != nil {
		return err
	}
	token, err := s.tokens.sign(view, c)
	if err != nil {
		return err
	}
	auditLogin(r, view, c, who.methods, who.parent != nil)
	w.Header().Set(subjectHeader, token)
	rest.Reply(w, http.StatusCreated, map[string]any{"token": s.renderToken(r, view, c, h)})
	return nil
}

// proof is what the methods of a login showed together.
type proof struct {
	user    *cluster.User
	methods []string
	parent  *claims // the token that was shown
	cred    *cluster.Credential

	password bool // the request or its receipt has shown the password; a token does not count
}

// identify checks each method that the client names. All must hold, and for the same user.
func (s *server) identify(r *http.Request, view *cluster.View, in *identityInput) (*proof, error) {
	if len(in.Methods) == 0 {
		return nil, expecting("methods", "identity")
	}
	p := &proof{}
	if err := s.proveReceipt(r, view, p); err != nil {
		return nil, err
	}
	// In this order the passcode comes last, so it is checked only after the password.
	for _, method := range slices.Compact(slices.Sorted(slices.Values(in.Methods))) {
		user, err := s.prove(r, view, in, method, p)
		if err != nil {
			return nil, err
		}
		if p.user != nil && p.user.ID != user.ID {
			return nil, refuse("methods name different users")
		}
		p.user, p.password = user, p.password || method == methodPassword
		p.used(method)
	}
	return p, nil
}

// used notes methods, each once.
func (p *proof) used(methods ...string) {
	for _, m := range methods {
		if !slices.Contains(p.methods, m) {
			p.methods = append(p.methods, m)
		}
	}
}

// prove checks one method.
func (s *server) prove(r *http.Request, view *cluster.View, in *identityInput, method string, p *proof) (*cluster.User, error) {
	switch {
	case method == methodPassword && in.Password != nil:
		return s.provePassword(r, view, &in.Password.User)
	case method == methodToken && in.Token != nil:
		return s.proveToken(view, in.Token.ID, p)
	case method == methodCredential && in.Credential != nil:
		return s.proveCredential(r, view, in.Credential, p)
	case method == methodTOTP && in.TOTP != nil:
		return s.proveTOTP(r, view, in.TOTP, p)
	case slices.Contains(loginMethods, method):
		return nil, expecting(method, "identity")
	default:
		return nil, refuse("unsupported method")
	}
}

// provePassword costs the same whether the user exists or not.
func (s *server) provePassword(r *http.Request, view *cluster.View, ref *userRef) (*cluster.User, error) {
	u := ref.find(view)
	claimUser(r, u, cmp.Or(ref.Name, ref.ID))
	if p, ok := ref.directoryOf(view, u); ok {
		return s.proveInDirectory(r, view, p, ref)
	}
	who := clientOf(r, ref.account(u))
	if err := s.limiter.allow(who, time.Now()); err != nil {
		return nil, err
	}
	ok, err := s.gate.check(r.Context(), who, u, ref.Password)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		s.limiter.failed(who, time.Now())
		return nil, refuse("wrong password or unknown user")
	case u.Disabled || view.DomainOff(u.Domain):
		return nil, refuse("user is disabled")
	}
	s.limiter.passed(who)
	return u, nil
}

// proveToken takes a token for another one. As in Keystone one that is void is not found there, while whoever asks for something else with it is not let in.
func (s *server) proveToken(view *cluster.View, token string, p *proof) (*cluster.User, error) {
	c, err := s.tokens.read(view, token)
	var h *cluster.Access
	if err == nil {
		h, err = hold(view, c, now(view))
	}
	if cluster.CodeOf(err) == cluster.Unauthorized {
		return nil, cluster.Errorf(cluster.NotFound, "Could not find token: %v.", err)
	}
	if err != nil {
		return nil, err
	}
	if c.Trust != "" || c.Key != "" {
		return nil, cluster.Errorf(cluster.Forbidden, "A token of a trust or an EC2 credential cannot be exchanged for another token.")
	}
	p.parent, p.cred = c, h.Credential
	p.used(c.Methods...)
	return h.User, nil
}

func (s *server) proveCredential(r *http.Request, view *cluster.View, in *credentialInput, p *proof) (*cluster.User, error) {
	var cred *cluster.Credential
	if in.ID != "" {
		cred, _ = view.Credential(cluster.CredentialID(in.ID))
	} else if u := in.User.find(view); u != nil {
		cred, _ = view.CredentialNamed(u.ID, in.Name)
	}
	claimCredential(r, view, cred, in)
	account := "credential " + strings.TrimSpace(in.ID+" "+in.Name)
	if cred != nil {
		account = "credential " + string(cred.ID)
	}
	who := clientOf(r, account)
	if err := s.limiter.allow(who, time.Now()); err != nil {
		return nil, err
	}
	sum := sha256.Sum256([]byte(in.Secret))
	if cred == nil || subtle.ConstantTimeCompare(sum[:], cred.SecretHash[:]) != 1 {
		s.limiter.failed(who, time.Now())
		return nil, refuse("wrong secret or unknown application credential")
	}
	s.limiter.passed(who)
	u, ok := view.User(cred.User)
	if !ok {
		return nil, refuse("user of the application credential was deleted")
	}
	if p.cred != nil && p.cred.ID != cred.ID {
		return nil, refuse("methods name different application credentials")
	}
	p.cred = cred
	return u, nil
}
