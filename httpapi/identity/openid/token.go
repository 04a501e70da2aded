package openid

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/kilonova/kilonova/cluster"
)

// algorithms are the accepted signature algorithms. All are asymmetric.
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

// Verify returns the user of a bearer token. It verifies a signed JWT with the provider's keys, and
// asks the provider about any other token (RFC 7662).
func (c *Clients) Verify(ctx context.Context, p *cluster.IdentityProvider, token string) (user User, err error) {
	err = c.with(ctx, p, func(ctx context.Context, c *call) error {
		verify := c.introspect
		if algorithmOf(token) != "" {
			verify = c.verifyJWT
		}
		stated, err := verify(ctx, token, append([]string{p.ClientID}, p.Audiences...))
		if err != nil {
			return err
		}
		if err := stated.checkBearer(); err != nil {
			return err
		}
		user, err = c.user(ctx, stated, token)
		return err
	})
	return user, err
}

// algorithmOf returns the algorithm in the header of a signed JWT, or "" for any other token.
func algorithmOf(token string) string {
	if strings.Count(token, ".") != 2 {
		return ""
	}
	first, _, _ := strings.Cut(token, ".")
	text, err := base64.RawURLEncoding.DecodeString(first)
	var header claims
	if err != nil || json.Unmarshal(text, &header) != nil {
		return ""
	}
	return header.text("alg")
}

// keySet remembers whether a verification failed because the keys could not be fetched. The
// verifier of go-oidc reduces that error to text.
type keySet struct {
	remote *oidc.RemoteKeySet
	err    error
}

func (k *keySet) VerifySignature(ctx context.Context, jwt string) ([]byte, error) {
	payload, err := k.remote.VerifySignature(ctx, jwt)
	k.err = err
	return payload, err
}

// verifyJWT checks the algorithm, signature, issuer, times, audience and client of a token.
func (c *call) verifyJWT(ctx context.Context, token string, accepted []string) (claims, error) {
	if algorithm := algorithmOf(token); !slices.Contains(algorithms, algorithm) {
		return nil, refused("The token's signature algorithm %.16q is not accepted.", algorithm)
	}
	keys := &keySet{remote: c.keys}
	verifier := oidc.NewVerifier(c.config.Issuer, keys, &oidc.Config{SupportedSigningAlgs: algorithms, SkipClientIDCheck: true})
	verified, err := verifier.Verify(ctx, token)
	_, expired := errors.AsType[*oidc.TokenExpiredError](err)
	switch {
	case errors.Unwrap(keys.err) != nil: // a wrong signature has no cause
		return nil, unavailable("read the keys", errors.Unwrap(keys.err))
	case keys.err != nil:
		return nil, refused("The token is not signed by any of the identity provider's keys.")
	case expired:
		return nil, refused("The token has expired.")
	case err != nil:
		return nil, refused("The token is not valid: %s", cluster.OneLine(err.Error()))
	}
	var stated claims
	if err := verified.Claims(&stated); err != nil {
		return nil, refused("The token's claims are malformed.")
	}
	if len(verified.Audience) == 0 {
		return nil, refused("The token has no audience.")
	}
	return stated, stated.checkRecipient(accepted)
}

// introspect asks the provider about an opaque token.
func (c *call) introspect(ctx context.Context, token string, accepted []string) (claims, error) {
	if c.Introspection == "" || c.config.ClientSecret == "" {
		return nil, refused("The token is not a signed JWT. Checking an opaque token needs a client secret and a provider with " +
			"an introspection endpoint. Use the ID token instead.")
	}
	form := url.Values{"token": {token}, "token_type_hint": {"access_token"}}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Introspection, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, unavailable("introspect the token", err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.SetBasicAuth(url.QueryEscape(c.config.ClientID), url.QueryEscape(c.config.ClientSecret)) // RFC 6749, section 2.3.1
	status, body, err := c.send(r)
	if err != nil {
		return nil, unavailable("introspect the token", err)
	}
	var stated claims
	if status != http.StatusOK || json.Unmarshal(body, &stated) != nil {
		return nil, unavailable("introspect the token", fmt.Errorf("unusable reply with status %d: check the client ID and secret", status))
	}
	switch expiry := stated.time("exp"); {
	case stated["active"] != true:
		return nil, refused("The identity provider does not know the token, or it has expired.")
	case !expiry.IsZero() && expiry.Before(time.Now()):
		return nil, refused("The token has expired.")
	case stated["iss"] != nil && stated.text("iss") != c.config.Issuer:
		return nil, refused("The token is from another issuer.")
	}
	return stated, stated.checkRecipient(accepted)
}

func (c *call) send(r *http.Request) (status int, body []byte, err error) {
	r.Header.Set("Accept", "application/json")
	res, err := c.http.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	body, err = io.ReadAll(res.Body)
	return res.StatusCode, body, err
}
