package identity

import (
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file enforces the rules that say which methods a user's login must combine. A login that has
// only the password so far gets a receipt, with which it can send the passcode in a second request.

const (
	receiptHeader   = "Openstack-Auth-Receipt"
	receiptPrefix   = "kr1."
	receiptLifetime = 5 * time.Minute // Keystone's default
)

var errRulesNotMet = refuse("the methods meet none of the user's multi-factor rules")

// rulesAllow reports whether the methods are enough for the user to log in.
func rulesAllow(u *cluster.User, methods []string) bool {
	unused := func(method string) bool { return !slices.Contains(methods, method) }
	rules := u.AuthRules()
	return len(rules) == 0 || slices.ContainsFunc(rules, func(rule []string) bool { return !slices.ContainsFunc(rule, unused) })
}

// checkAuthRules checks the rules that a client sends. Keystone ignores unknown methods, with which
// a typing error would turn the second factor off.
func checkAuthRules(rules []any) error {
	for _, rule := range rules {
		methods, _ := rule.([]any)
		if len(methods) == 0 {
			return invalid("options", `'%s' must be a list of lists of methods, such as [["password", "totp"]]`, mfaRules)
		}
		for _, method := range methods {
			if name, _ := method.(string); !slices.Contains(loginMethods, name) {
				return invalid("options", "The methods in '%s' must be password, totp, token or application_credential", mfaRules)
			}
		}
		if slices.Contains(methods, any(methodTOTP)) && !slices.Contains(methods, any(methodPassword)) {
			return invalid("options", "A rule in '%s' that has totp must also have password", mfaRules)
		}
	}
	return nil
}

// checkMayHaveAuthRules refuses rules that some node or some login would not enforce.
func checkMayHaveAuthRules(view *cluster.View, u *cluster.User) error {
	rules, _ := optionsIn(u.Options)[mfaRules].([]any)
	switch {
	case len(rules) == 0:
	case federationOf(view, u.ID) != nil:
		return invalid("options", "This user logs in through an identity provider. Require a second factor there")
	}
	return nil
}

// askForMoreMethods answers a login whose methods are right but meet no rule.
func (s *server) askForMoreMethods(w http.ResponseWriter, r *http.Request, view *cluster.View, p *proof) error {
	if !p.password || r.Header.Get(receiptHeader) != "" { // A receipt must not renew itself.
		return errRulesNotMet
	}
	c := s.newClaims(view, p.user.ID, []string{methodPassword})
	c.Expires = wholeSecond(c.Issued.Add(receiptLifetime))
	if _, err := hold(view, c, c.Issued); err != nil {
		return err
	}
	receipt, err := s.tokens.signAs(receiptPrefix, view, c)
	if err != nil {
		return err
	}
	rest.ClaimUser(r, "", "") // This step of a login is not a failure, so it makes no event.
	w.Header().Set(receiptHeader, receipt)
	rest.Reply(w, http.StatusUnauthorized, object{
		"receipt": object{
			"methods": c.Methods, "issued_at": rest.Keystone(c.Issued), "expires_at": rest.Keystone(c.Expires),
			"user": object{"id": p.user.ID, "name": p.user.Name, "domain": refTo(view, p.user.Domain)},
		},
		"required_auth_methods": p.user.AuthRules(),
	})
	return nil
}

// proveReceipt adds the request's receipt, if it has one, to the proof.
func (s *server) proveReceipt(r *http.Request, view *cluster.View, p *proof) error {
	text := r.Header.Get(receiptHeader)
	if text == "" {
		return nil
	}
	receipt, err := s.tokens.verifyAs(receiptPrefix, view, text)
	if err != nil {
		return refuse("receipt is not valid")
	}
	h, err := hold(view, receipt.claims, now(view))
	if err != nil {
		return refuse("receipt is no longer valid")
	}
	p.user, p.password = h.User, true
	p.used(methodPassword)
	return nil
}

// requireFullLogin guards a request that has shown only the user's password. If that is not enough to
// log in, the request must also have a token from a login with the password that met the rules.
func (s *server) requireFullLogin(r *http.Request, view *cluster.View, u *cluster.User) error {
	if rulesAllow(u, []string{methodPassword}) {
		return nil
	}
	c, err := s.tokens.read(view, r.Header.Get(rest.TokenHeader))
	if err == nil {
		_, err = hold(view, c, now(view))
	}
	if err != nil || c.User != u.ID || c.Cred != "" || !rulesAllow(u, c.Methods) {
		return cluster.Errorf(cluster.Forbidden, "This user has a second factor, so the request also needs a token from a login with it.")
	}
	return nil
}
