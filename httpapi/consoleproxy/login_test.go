package consoleproxy_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/crypto/argon2"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/consoleproxy"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// consoleCloud has real tokens, and a running server of the project demo. Every password is "pw".
type consoleCloud struct {
	*resttest.Cloud
	t       *testing.T
	handler http.Handler
	url     string
	server  cluster.InstanceID
}

func (*consoleCloud) DialConsole(context.Context, *cluster.Instance, cluster.ConsoleKind) (io.ReadWriteCloser, error) {
	guest, _ := net.Pipe()
	return guest, nil
}

func newConsoleCloud(t *testing.T) *consoleCloud {
	salt, b64 := []byte("saltsaltsaltsalt"), base64.RawStdEncoding.EncodeToString
	b := resttest.NewCloudWith(t, "$argon2id$v=19$m=64,t=1,p=1$"+b64(salt)+"$"+b64(argon2.IDKey([]byte("pw"), salt, 1, 64, 1, 32)))
	c := &consoleCloud{Cloud: b, t: t, server: cluster.InstanceID(rest.NewUUID())}
	image := cluster.ImageID(rest.NewUUID())
	c.Must(&cluster.PutImage{Image: cluster.Image{
		ID: image, Owner: c.Projs["admin"], Name: "tiny", Status: cluster.ImageActive, Visibility: cluster.Public,
		Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1, Nodes: []cluster.NodeID{c.Node.ID}},
	}})
	c.Must(&cluster.CreateInstances{
		Project: c.Projs["demo"], User: c.Users["demo"], Items: []cluster.NewInstance{{ID: c.server, Name: "a", Hostname: "a"}},
		Spec: cluster.Spec{Image: image, Flavor: cluster.Flavor{ID: "1", Name: "nano", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
	})
	in, _ := c.Local().Instance(c.server)
	c.Must(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: c.Node.ID})
	in, _ = c.Local().Instance(c.server)
	c.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
		{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: cluster.PowerRunning},
	}})
	quiet := slog.New(slog.DiscardHandler)
	tokens, proxy := identity.NewTokens(0), consoleproxy.New(consoleproxy.Config{Cluster: b, Dialer: c, Log: quiet})
	c.handler = httpapi.New(httpapi.Config{
		Identity: identity.Router(identity.Config{Backend: b, Tokens: tokens}), Console: proxy, Log: quiet,
		Compute: compute.Router(compute.Config{Backend: b, Verifier: tokens, Log: quiet, ConsoleURL: consoleproxy.URL}),
	})
	server := httptest.NewServer(c.handler)
	t.Cleanup(func() { proxy.Close(); server.Close() })
	c.url = server.URL
	return c
}

// call sends a request about the caller's own token, or one that ignores that header.
func (c *consoleCloud) call(status int, token, request, body string) *httptest.ResponseRecorder {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header = http.Header{rest.TokenHeader: {token}, "X-Subject-Token": {token}, "Content-Type": {"application/json"}, "Openstack-Api-Version": {"compute 2.31"}}
	if c.handler.ServeHTTP(w, r); w.Code != status {
		c.t.Fatalf("%s: %d %s, want %d", request, w.Code, w.Body, status)
	}
	return w
}

func (c *consoleCloud) issue(query, method, scope string) string {
	c.t.Helper()
	body := fmt.Sprintf(`{"auth":{"identity":%s,"scope":%s}}`, method, scope)
	return c.call(201, "", "POST /identity/v3/auth/tokens"+query, body).Header().Get("X-Subject-Token")
}

func (c *consoleCloud) passwordOf(user string) string {
	return fmt.Sprintf(`{"methods":["password"],"password":{"user":{"id":%q,"password":"pw"}}}`, c.Users[user])
}

func (c *consoleCloud) in(project string) string {
	return fmt.Sprintf(`{"project":{"id":%q}}`, c.Projs[project])
}

func byToken(token string) string { return `{"methods":["token"],"token":{"id":"` + token + `"}}` }

// link returns a new console token.
func (c *consoleCloud) link(token string) string {
	answer := c.call(200, token, "POST /compute/v2.1/servers/"+string(c.server)+"/remote-consoles", `{"remote_console":{"protocol":"serial","type":"serial"}}`)
	return regexp.MustCompile(`[0-9a-f-]{36}`).FindString(answer.Body.String())
}

func (c *consoleCloud) changeUser(name string, change func(*cluster.User)) {
	u, _ := c.Local().User(c.Users[name])
	changed := *u
	change(&changed)
	c.Must(&cluster.PutUser{User: changed})
}

// trustToken returns other's token for a trust of demo.
func (c *consoleCloud) trustToken() string {
	c.Must(&cluster.CreateTrust{Trust: cluster.Trust{
		ID: "t", Trustor: c.Users["demo"], Trustee: c.Users["other"], Project: c.Projs["demo"], Roles: []cluster.RoleID{c.Roles["member"]},
	}})
	return c.issue("", c.passwordOf("other"), `{"OS-TRUST:trust":{"id":"t"}}`)
}

// loginEnds has ways to get a token for the server's console, each with something that ends the token.
var loginEnds = map[string]func(c *consoleCloud) (token string, end func()){
	"logout of the token that it came from": func(c *consoleCloud) (string, func()) {
		first := c.issue("?session", c.passwordOf("demo"), `"unscoped"`)
		return c.issue("", byToken(c.issue("", byToken(first), `"unscoped"`)), c.in("demo")),
			func() { c.call(204, first, "DELETE /identity/v3/auth/tokens", "") }
	},
	"a second factor is turned on": func(c *consoleCloud) (string, func()) {
		return c.issue("", c.passwordOf("demo"), c.in("demo")),
			func() { c.Must(&cluster.EnableTOTP{User: c.Users["demo"], Credential: "totp", Secret: "secret"}) }
	},
	"the user is disabled and enabled again": func(c *consoleCloud) (string, func()) {
		return c.issue("", c.passwordOf("demo"), c.in("demo")), func() {
			c.changeUser("demo", func(u *cluster.User) { u.Disabled = true })
			c.changeUser("demo", func(u *cluster.User) { u.Disabled = false })
		}
	},
	"the trustee gets a new password": func(c *consoleCloud) (string, func()) {
		return c.trustToken(), func() { c.changeUser("other", func(u *cluster.User) { u.PasswordHash = "" }) }
	},
	"the trustor gets a new password": func(c *consoleCloud) (string, func()) {
		return c.trustToken(), func() { c.changeUser("demo", func(u *cluster.User) { u.PasswordHash = "" }) }
	},
	"an administrator who entered the project is one no longer": func(c *consoleCloud) (string, func()) {
		role := cluster.Assignment{User: c.Users["other"], Project: c.Projs["other"], Role: c.Roles["admin"]}
		c.Must(&cluster.PutAssignment{Assignment: role})
		return c.issue("?enter", c.passwordOf("other"), c.in("demo")), func() { c.Must(&cluster.DeleteAssignment{Assignment: role}) }
	},
	"an administrator who did not enter the project loses the role there": func(c *consoleCloud) (string, func()) {
		role := cluster.Assignment{User: c.Users["admin"], Project: c.Projs["demo"], Role: c.Roles["member"]}
		c.Must(&cluster.PutAssignment{Assignment: role})
		return c.issue("", c.passwordOf("admin"), c.in("demo")), func() { c.Must(&cluster.DeleteAssignment{Assignment: role}) }
	},
	"the grant of the server is removed": func(c *consoleCloud) (string, func()) {
		grant := cluster.ServerGrant{Server: c.server, User: c.Users["other"]}
		c.Must(&cluster.PutServerGrant{Grant: grant})
		return c.issue("", c.passwordOf("other"), c.in("demo")), func() { c.Must(&cluster.DeleteServerGrant{Grant: grant}) }
	},
}

// Whatever ends a token closes the console that it opened, and voids its unused link.
func TestConsole_EndsWithItsLogin(t *testing.T) {
	for name, begin := range loginEnds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := newConsoleCloud(t)
			token, end := begin(c)
			open, _, err := websocket.Dial(ctx, c.url+"/console/serial?token="+c.link(token), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer open.CloseNow()
			unused, admin := c.link(token), c.issue("", c.passwordOf("admin"), c.in("admin"))
			c.call(200, admin, "GET /compute/v2.1/os-console-auth-tokens/"+unused, "")

			end()
			c.call(401, token, "GET /compute/v2.1/servers", "")
			c.call(404, admin, "GET /compute/v2.1/os-console-auth-tokens/"+unused, "")
			if _, res, err := websocket.Dial(ctx, c.url+"/console/serial?token="+unused, nil); res == nil || res.StatusCode != http.StatusForbidden {
				t.Errorf("the unused link is not refused with 403: %v", err)
			}
			if _, _, err := open.Read(ctx); websocket.CloseStatus(err) != websocket.StatusPolicyViolation {
				t.Errorf("the open console ended with %v", err)
			}
		})
	}
}
