package openid

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// User is what a provider states about a user.
type User struct {
	Subject string
	Name    string // the user name claim, or else the email address or the subject
	Email   string
	Groups  []string
	Stated  time.Time // when the provider stated Groups, in whole seconds

	// Unusable says why the groups claim gave no groups, if the provider sent one with a value.
	Unusable string
}

// claims is a JSON object: a token's payload, or a reply of the provider.
type claims map[string]any

// find returns the claim with that name, or else follows the name's dots into nested objects, as
// in "realm_access.roles". The name of such an object may have dots too, as a client ID does.
func (c claims) find(name string) any {
	if value, ok := c[name]; ok {
		return value
	}
	for dot := range len(name) {
		if nested, ok := c[name[:dot]].(map[string]any); ok && name[dot] == '.' {
			if value := claims(nested).find(name[dot+1:]); value != nil {
				return value
			}
		}
	}
	return nil
}

func (c claims) text(name string) string {
	text, _ := c.find(name).(string)
	return text
}

// texts returns a claim that is a string or a list of strings.
func (c claims) texts(name string) []string {
	var texts []string
	switch value := c.find(name).(type) {
	case string:
		texts = append(texts, value)
	case []any:
		for _, item := range value {
			if text, ok := item.(string); ok {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// groups returns the groups in a claim: a string, the strings of a list, or the keys of an object, as
// Zitadel sends its roles. If the claim has a value and no groups, unusable is a sentence that says why.
func (c claims) groups(name string) (groups []string, unusable string) {
	if c.unverified(name) {
		return nil, fmt.Sprintf("The provider has not verified the claim %q, so it is not used as a group.", name)
	}
	shape := ""
	switch value := c.find(name).(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if value[key] != false && value[key] != "false" && value[key] != nil {
				groups = append(groups, key)
			}
		}
		return groups, ""
	case []any:
		if groups = c.texts(name); len(groups) > 0 || len(value) == 0 {
			return groups, ""
		}
		shape = "a list of " + jsonType(value[0]) + "s"
	case string, nil:
		return c.texts(name), ""
	default:
		shape = "a " + jsonType(value)
	}
	return nil, fmt.Sprintf("The claim %q is %s, but groups must be a string, a list of strings or the keys of an object.", name, shape)
}

func jsonType(value any) string {
	switch value.(type) {
	case float64:
		return "number"
	case bool:
		return "boolean"
	case []any:
		return "list"
	case map[string]any:
		return "object"
	}
	return "null"
}

// verifiable are the claims that a user may set, and of which another claim says whether the provider
// has verified them (OpenID Connect Core, section 5.1).
var verifiable = map[string]string{"email": "email_verified", "phone_number": "phone_number_verified"}

// unverified reports whether the provider says that it has not verified a claim. Amazon Cognito says
// so in a string. Providers whose users cannot set the claim often say nothing.
func (c claims) unverified(name string) bool {
	flag, ok := verifiable[name]
	return ok && c[flag] != nil && c[flag] != true && c[flag] != "true"
}

// time returns the zero time if the claim is not a number.
func (c claims) time(name string) time.Time {
	if seconds, ok := c[name].(float64); ok {
		return time.Unix(int64(seconds), 0)
	}
	return time.Time{}
}

// checkRecipient refuses a token that is meant for another audience, or was issued to another
// client. The audience is not enough: Keycloak, for one, lists other clients in it.
func (c claims) checkRecipient(accepted []string) error {
	isAccepted := func(name string) bool { return slices.Contains(accepted, name) }
	audience := c.texts("aud")
	// The claims of OpenID Connect, RFC 9068, Okta and Microsoft Entra ID.
	client := cmp.Or(c.text("azp"), c.text("client_id"), c.text("cid"), c.text("appid"))
	switch {
	case client != "" && !isAccepted(client):
		return refused("The token was issued to the client %.80q, which is not accepted.", client)
	case len(audience) == 0 && client == "":
		return refused("The token names neither an audience nor a client.")
	case len(audience) > 0 && !slices.ContainsFunc(audience, isAccepted):
		return refused("The token is for the audience %.80q, which is not accepted.", strings.Join(audience, ", "))
	}
	return nil
}

// checkBearer refuses tokens that the provider issued for a purpose other than showing who the
// bearer is: refresh tokens, logout tokens, and tokens that are bound to a key (RFC 7800).
func (c claims) checkBearer() error {
	kind := strings.ToLower(c.text("typ") + c.text("token_type") + c.text("token_use"))
	if strings.Contains(kind, "refresh") || strings.Contains(kind, "offline") || c["events"] != nil || c["cnf"] != nil {
		return refused("The token is neither a bearer access token nor an ID token.")
	}
	return nil
}

// distributes reports whether the claim has to be fetched from another source (OpenID Connect Core,
// section 5.6.2).
func (c claims) distributes(name string) bool {
	names, _ := c["_claim_names"].(map[string]any)
	return names[name] != nil
}

// user reads the user from verified claims. It asks the UserInfo endpoint for a name or groups that
// they lack. It refuses the login if the groups cannot be read, because a login without groups takes
// all roles from the user.
func (c *call) user(ctx context.Context, stated claims, accessToken string) (User, error) {
	p := c.config
	u := User{
		Subject: stated.text("sub"), Name: stated.text(p.UserClaim), Email: stated.text("email"),
		Stated: stated.time("iat"),
	}
	u.Groups, u.Unusable = stated.groups(p.GroupsClaim)
	if u.Subject == "" {
		return User{}, refused("The token has no subject.")
	}
	now, hasGroups := time.Now().Truncate(time.Second), stated.find(p.GroupsClaim) != nil
	flag, needsFlag := verifiable[p.GroupsClaim]
	var info claims
	if c.UserInfo != "" && (u.Name == "" || !hasGroups || needsFlag && stated[flag] == nil) {
		var err error
		if info, err = c.userInfo(ctx, accessToken); err != nil {
			return User{}, err
		}
		if info != nil && info.text("sub") != u.Subject {
			return User{}, refused("The identity provider's UserInfo endpoint describes another user than the token.")
		}
		u.Name, u.Email = cmp.Or(u.Name, info.text(p.UserClaim)), cmp.Or(u.Email, info.text("email"))
		if info != nil && (!hasGroups && u.Unusable == "" || info.unverified(p.GroupsClaim)) {
			u.Groups, u.Unusable = info.groups(p.GroupsClaim)
			u.Stated = now
		}
	}
	if u.Stated.IsZero() || u.Stated.After(now) {
		u.Stated = now
	}
	u.Name, u.Email = cluster.OneLine(cmp.Or(u.Name, u.Email, u.Subject)), cluster.OneLine(u.Email)
	if len(u.Groups) == 0 && (stated.distributes(p.GroupsClaim) || info.distributes(p.GroupsClaim)) {
		return u, refused("The identity provider left the groups out of the token, usually because there are too many. " +
			"Ask an administrator to limit the groups that it sends.")
	}
	if !hasGroups && c.UserInfo != "" && info == nil {
		return u, refused("The user's groups could not be read: the token has no claim %q, and the identity provider's "+
			"UserInfo endpoint refused the token. Use an access token with the scope openid.", p.GroupsClaim)
	}
	return u, nil
}

// userInfo returns nil if the endpoint does not accept the token, which is usual for an ID token.
func (c *call) userInfo(ctx context.Context, accessToken string) (claims, error) {
	const action = "read the user's claims"
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.UserInfo, nil)
	if err != nil {
		return nil, unavailable(action, err)
	}
	r.Header.Set("Authorization", "Bearer "+accessToken)
	status, body, err := c.send(r)
	if err != nil {
		return nil, unavailable(action, err)
	}
	if status != http.StatusOK {
		return nil, nil
	}
	if signed := strings.TrimSpace(string(body)); algorithmOf(signed) != "" {
		if body, err = c.keys.VerifySignature(ctx, signed); err != nil {
			return nil, unavailable(action, err)
		}
	}
	var info claims
	if json.Unmarshal(body, &info) != nil || info == nil {
		return nil, unavailable(action, errors.New("the reply is not a JSON object"))
	}
	return info, nil
}
