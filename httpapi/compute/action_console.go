package compute

import (
	"crypto/sha256"
	"encoding/json"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// maxConsole is how much of a console log is shown at most, in bytes: Nova's MAX_CONSOLE_BYTES.
const maxConsole = 100 << 10

// DefaultConsoleLife is how long a console token can open a session: Nova's [consoleauth] token_ttl.
const DefaultConsoleLife = 10 * time.Minute

var consoleActions = map[string]serverAction{
	"os-getConsoleOutput": {rule: "os-console-output", who: operator, guards: slowDespiteLock, body: consoleSchema, do: showConsole},
	"os-getVNCConsole":    {rule: "os-remote-consoles", who: operator, guards: despiteLock, until: 5, body: consoleTypes("novnc", "xvpvnc"), do: getConsole},
	"os-getSPICEConsole":  {rule: "os-remote-consoles", who: operator, guards: despiteLock, until: 5, body: consoleTypes("spice-html5"), do: getConsole},
	"os-getRDPConsole":    {rule: "os-remote-consoles", who: operator, guards: despiteLock, until: 5, body: consoleTypes("rdp-html5"), do: getConsole},
	"os-getSerialConsole": {rule: "os-remote-consoles", who: operator, guards: despiteLock, until: 5, body: consoleTypes("serial"), do: getConsole},
	"os-getMKSConsole":    {rule: "os-remote-consoles", who: operator, guards: despiteLock, until: 5, body: consoleTypes("webmks"), do: getConsole},
}

func consoleTypes(types ...any) *schema.Schema {
	return schema.Record(map[string]*schema.Schema{"type": {Enum: types}}, "type")
}

func showConsole(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Length *osapi.OptionalInt `json:"length"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	lines := -1
	if body.Length != nil {
		lines = int(*body.Length)
	}
	switch {
	case c.Console == nil:
		return unsupported("console output")
	case in.Node == "" || in.Status.VM == cluster.VMBuilding && in.Times.Launched == 0 && in.Status.Power == cluster.PowerNoState:
		return conflict("Instance %s is not ready", in.ID)
	}
	text, err := c.Console.Console(c.R.Context(), in, lines)
	switch {
	case cluster.CodeOf(err) == cluster.NotFound:
		return conflict("Instance %s is not ready", in.ID)
	case err != nil:
		c.Log.Warn("failed to read console log, returning an error to the client", "instance", in.ID, "node", in.Node, "request_id", c.Caller.RequestID, "err", err)
		return err
	}
	var j writer
	j.open('{').field("output", printable(text)).close('}')
	return c.send(http.StatusOK, &j)
}

// printable drops what XML could not hold, as Nova does, and what exceeds the limit from the beginning.
func printable(s string) string {
	if len(s) > maxConsole {
		s = s[len(s)-maxConsole:]
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\t' || r == '\n' || r == '\r':
		case r < ' ', r >= 0xd800 && r <= 0xdfff, r == 0xfffe || r == 0xffff, r == 0xfffd:
			return -1
		}
		return r
	}, s)
}

// getConsole is how a console is asked for before 2.6.
func getConsole(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Type string `json:"type"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	url, err := c.openConsole(in, body.Type)
	if err != nil {
		return err
	}
	var j writer
	j.open('{').key("console").open('{').field("type", body.Type).field("url", url).close('}').close('}')
	return c.sendSecret(http.StatusOK, &j)
}

// createRemoteConsole is the same since 2.6.
func (c *call) createRemoteConsole() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Console struct {
			Protocol string `json:"protocol"`
			Type     string `json:"type"`
		} `json:"remote_console"`
	}](c.R, remoteConsoleSchema)
	if err != nil {
		return err
	}
	if want := protocols[body.Console.Type]; want != body.Console.Protocol {
		return bad("Unavailable console type %s.", body.Console.Type)
	}
	url, err := c.openConsole(in, body.Console.Type)
	if err != nil {
		return err
	}
	var j writer
	j.open('{').key("remote_console").open('{').field("protocol", body.Console.Protocol).field("type", body.Console.Type)
	j.field("url", url).close('}').close('}')
	return c.sendSecret(http.StatusOK, &j)
}

// protocols are the protocols of the console types that are offered.
var protocols = map[string]string{string(cluster.ConsoleNoVNC): "vnc", string(cluster.ConsoleSerial): "serial"}

// consoleWords are what refusals call the request for a console.
var consoleWords = map[string]string{string(cluster.ConsoleNoVNC): "get_vnc_console", string(cluster.ConsoleSerial): "get_serial_console"}

// openConsole makes a token for a console, and gives the URL that it opens it at, on this node.
func (c *call) openConsole(in *cluster.Instance, kind string) (string, error) {
	switch {
	case protocols[kind] == "" || c.ConsoleURL == nil:
		return "", bad("Unavailable console type %s.", kind)
	case in.Node == "" || in.Status.Power != cluster.PowerRunning && in.Status.Power != cluster.PowerPaused:
		return "", conflict("Instance %s is not ready", in.ID)
	}
	if task := in.Status.Task; task == cluster.TaskDeleting || task == cluster.TaskMigrating {
		return "", cluster.Busy(consoleWords[kind], in.ID, task)
	}
	secret := rest.NewUUID()
	// Not through change: a repetition under the same Idempotency-Key needs a token of its own, since the first is kept nowhere.
	_, err := c.Backend.Propose(c.R.Context(), cluster.Command{
		ID: cluster.RequestID(rest.NewUUID()), Time: cluster.At(time.Now()),
		Op: &cluster.AddConsoleToken{Life: c.ConsoleLife, Token: cluster.ConsoleToken{
			Hash: consoleHash(secret), Instance: in.ID, Kind: cluster.ConsoleKind(kind),
			Project: c.Caller.ProjectID(), Domain: c.Caller.Domain, User: c.Caller.User.ID, Asked: c.Caller.TokenID,
			Trust: c.Caller.Trust, Credential: c.Caller.Credential, Login: c.Caller.Login,
		}},
	})
	if err != nil {
		return "", err
	}
	return c.ConsoleURL(rest.BaseURL(c.R), cluster.ConsoleKind(kind), secret), nil
}

// consoleHash is what the state keeps of a console token.
func consoleHash(secret string) cluster.Hash { return sha256.Sum256([]byte(secret)) }

// sendSecret is send for what nobody on the way may keep.
func (c *call) sendSecret(status int, j *writer) error {
	c.W.Header().Set("Cache-Control", "no-store")
	return c.send(status, j)
}

// anyConsole is the first microversion in which connection details of all types of consoles are shown.
const anyConsole = 31

// showConsoleToken tells where a token that nobody has used leads. It does not use it up.
func (c *call) showConsoleToken() error {
	token, ok := c.View.ConsoleToken(consoleHash(c.Param("token")))
	if !ok || token.Used {
		return notFound("Token not found")
	}
	if err := c.View.ConsoleSessionAllowed(token, cluster.At(time.Now())); err != nil && err.Code == cluster.Forbidden {
		return notFound("Token not found")
	}
	if c.Version < anyConsole {
		return &rest.HTTPError{Status: http.StatusUnauthorized, Code: cluster.Unauthorized,
			Message: "The requested console type details are not accessible"}
	}
	in, ok := c.View.Instance(token.Instance)
	if !ok {
		return notFound("Token not found")
	}
	n, ok := c.View.Node(in.Node)
	if !ok {
		return notFound("Token not found")
	}
	var j writer
	j.open('{').key("console").open('{').field("instance_uuid", string(token.Instance)).field("host", n.Address)
	j.fieldNum("port", apiPort(c.R)).key("internal_access_path").null().close('}').close('}')
	return c.sendSecret(http.StatusOK, &j)
}

// apiPort is the port that the client reached this node at. Consoles are behind the same one on every node.
func apiPort(r *http.Request) int64 {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		if n, err := strconv.ParseUint(port, 10, 16); err == nil {
			return int64(n)
		}
	}
	if rest.Scheme(r) == "https" {
		return 443
	}
	return 80
}

var remoteConsoleSchema = schema.Wrap("remote_console", schema.Record(map[string]*schema.Schema{
	"protocol": {Enum: []any{"vnc", "spice", "rdp", "serial", "mks"}},
	"type":     {Enum: []any{"novnc", "xvpvnc", "spice-html5", "rdp-html5", "serial", "webmks"}},
}, "protocol", "type"))
