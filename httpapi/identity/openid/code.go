package openid

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Authorization is the start of an authorization code flow. The browser opens URL, checks that the
// provider's answer has State, and returns Verifier with the code.
type Authorization struct {
	URL      string `json:"url"`
	State    string `json:"state"`
	Verifier string `json:"code_verifier"` // of PKCE, RFC 7636
}

// Answer is what the browser brings back from the provider.
type Answer struct {
	Code        string `json:"code"`
	Issuer      string `json:"iss"` // if the provider sent it, RFC 9207
	Verifier    string `json:"code_verifier"`
	RedirectURI string `json:"redirect_uri"`
}

// Begin starts an authorization code flow that returns to redirectURI.
func (c *Clients) Begin(ctx context.Context, p *cluster.IdentityProvider, redirectURI string) (Authorization, error) {
	a := Authorization{State: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	err := c.with(ctx, p, func(_ context.Context, c *call) error {
		if !allowedEndpoint(p.Issuer, c.Authorization) {
			return unavailable("read the discovery document", errors.New("its authorization_endpoint is not an https URL"))
		}
		a.URL = c.oauth(redirectURI).AuthCodeURL(a.State, oauth2.S256ChallengeOption(a.Verifier), oidc.Nonce(nonceOf(a.Verifier)))
		return nil
	})
	return a, err
}

// Finish exchanges the code, verifies the ID token and returns the user.
func (c *Clients) Finish(ctx context.Context, p *cluster.IdentityProvider, a Answer) (user User, err error) {
	err = c.with(ctx, p, func(ctx context.Context, c *call) error {
		if a.Issuer != p.Issuer && (a.Issuer != "" || c.NamesIssuer) {
			return refused("The authorization code is from another issuer.")
		}
		token, err := c.oauth(a.RedirectURI).Exchange(ctx, a.Code, oauth2.VerifierOption(a.Verifier))
		if err != nil {
			return exchangeError(err)
		}
		idToken, _ := token.Extra("id_token").(string)
		if idToken == "" {
			return unavailable("exchange the authorization code", errors.New("the reply has no ID token"))
		}
		stated, err := c.verifyJWT(ctx, idToken, []string{p.ClientID})
		if err != nil {
			return err
		}
		if stated.text("nonce") != nonceOf(a.Verifier) {
			return refused("The ID token belongs to another login: its nonce differs.")
		}
		user, err = c.user(ctx, stated, token.AccessToken)
		return err
	})
	return user, err
}

// nonceOf derives the nonce from the verifier, which only the browser that began the login has.
// This binds the ID token to that browser without any state on a node.
func nonceOf(verifier string) string {
	sum := sha256.Sum256([]byte("nonce " + verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (c *call) oauth(redirectURI string) *oauth2.Config {
	endpoint := c.provider.Endpoint()
	if c.config.ClientSecret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: c.config.ClientID, ClientSecret: c.config.ClientSecret, Endpoint: endpoint, RedirectURL: redirectURI, Scopes: c.scopes(),
	}
}

// scopes returns the configured scopes, or else the usual ones that the provider supports. Many
// providers refuse a request for a scope that they do not know.
func (c *call) scopes() []string {
	scopes := slices.Clone(c.config.Scopes)
	if len(scopes) == 0 {
		for _, scope := range []string{"profile", "email", "groups"} {
			if slices.Contains(c.Scopes, scope) || len(c.Scopes) == 0 && scope != "groups" {
				scopes = append(scopes, scope)
			}
		}
	}
	return append([]string{oidc.ScopeOpenID}, slices.DeleteFunc(scopes, func(s string) bool { return s == oidc.ScopeOpenID })...)
}

// errorCode matches the error codes of RFC 6749, section 5.2.
var errorCode = lazyregexp.New(`^(invalid|unauthorized|unsupported)_[a-z_]{1,20}$`)

// exchangeError keeps only the error code of a refusal. Some providers repeat the client secret or
// the authorization code in the description.
func exchangeError(err error) error {
	const action = "exchange the authorization code"
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		reason := fmt.Sprint("status ", refusal.Response.StatusCode)
		if errorCode.MatchString(refusal.ErrorCode) {
			reason = refusal.ErrorCode
		}
		if reason == "invalid_client" || reason == "unauthorized_client" {
			return refused("The identity provider refused the client ID or secret (%s). Ask an administrator to check them.", reason)
		}
		return refused("The identity provider refused the authorization code (%s).", reason)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return unavailable(action, failed)
	}
	return unavailable(action, errors.New("the reply is incomplete or malformed"))
}
