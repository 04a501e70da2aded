package clusterapi

import (
	"net/http"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// The bounds of a join token.
const (
	defaultTokenLife = time.Hour
	maxTokenLife     = 30 * 24 * time.Hour
	maxTokenUses     = 1000
)

// Token is a join token without its secret.
type Token struct {
	ID      cluster.TokenID `json:"id"`
	Uses    int             `json:"uses"`
	Zone    string          `json:"zone,omitempty"`
	Created time.Time       `json:"created"`
	Expires time.Time       `json:"expires"`
	Text    string          `json:"token,omitempty"` // only in the answer to its making
}

func renderToken(t *cluster.JoinToken) Token {
	return Token{ID: t.ID, Uses: t.Uses, Zone: t.Zone, Created: t.Created.Std(), Expires: t.Expires.Std()}
}

// TokenRequest asks for a join token. The zero values mean one use and an hour.
type TokenRequest struct {
	Uses *int   `json:"uses"` // nil: one
	TTL  string `json:"ttl"`
	Zone string `json:"zone"`
}

var ListTokens = route("GET /tokens", forAdmins, classRead, (*call).listTokens,
	spec{reply: "tokens", summary: "List the join tokens", doc: "#join-tokens"})

func (c *call) listTokens() ([]Token, error) {
	out := []Token{}
	for t := range c.view.JoinTokens() {
		out = append(out, renderToken(t))
	}
	return out, nil
}

var CreateToken = bodyRoute("POST /tokens", forAdmins, classWrite, (*call).createToken,
	spec{status: http.StatusCreated, noBarrier: true, summary: "Create a join token", doc: "#join-tokens"})

func (c *call) createToken(req TokenRequest) (_ Token, err error) {
	life := defaultTokenLife
	if req.TTL != "" {
		if life, err = usertext.Duration(req.TTL); err != nil {
			return Token{}, cluster.Errorf(cluster.Invalid, "ttl %q is not a duration such as 30m or 24h.", req.TTL)
		}
	}
	uses := 1
	if req.Uses != nil {
		uses = *req.Uses
	}
	if uses < 1 || uses > maxTokenUses || life <= 0 || life > maxTokenLife {
		return Token{}, cluster.Errorf(cluster.Invalid, "A join token allows 1 to %d uses and is valid for at most %s.", maxTokenUses, maxTokenLife)
	}
	if err := rest.CheckZoneName(req.Zone); err != nil {
		return Token{}, err
	}
	text, token, err := c.Minter.Mint(c.r.Context(), uses, life, req.Zone)
	if err != nil {
		return Token{}, err
	}
	out := renderToken(&token)
	out.Text = text
	return out, nil
}

var DeleteToken = action("DELETE /tokens/{token}", forAdmins, classWrite, (*call).deleteToken,
	spec{noBarrier: true, summary: "Revoke a join token by its ID"})

func (c *call) deleteToken() error {
	_, err := rest.Change(c.r, c.Backend, &cluster.DeleteJoinToken{ID: cluster.TokenID(chi.URLParam(c.r, "token"))})
	return err
}
