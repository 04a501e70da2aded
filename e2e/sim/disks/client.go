package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cli"
	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/testlogin"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node"
)

// commandTimeout is how long a user lets a command wait.
const commandTimeout = 4 * time.Minute

var tokenPattern = regexp.MustCompile(`kn1\S+`)

// singleUse opens a connection for each request, so that none outlives a fault.
var singleUse = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// adminClient runs the real command line as an administrator, through a node that is up.
type adminClient struct {
	w     *world
	token string
	only  *host // the host of another cluster, or nil

	mu        sync.Mutex
	committed map[string]bool
	unrefused map[string]int // by kind, the proposals that were committed or may yet be
}

func newClient(w *world) *adminClient {
	return &adminClient{w: w, committed: map[string]bool{}, unrefused: map[string]int{}}
}

// getToken gets one token for the whole run, because checking a password costs more than most commands.
func (c *adminClient) getToken(cloudsFile string) {
	settings, err := testlogin.Read(cloudsFile)
	c.w.must(err)
	login, err := testlogin.At(context.Background(), singleUse, c.entryURL(), *settings)
	c.w.must(err)
	c.token = login.Provider.Token()
}

// logIn makes the administrator available under the name of each host.
func (c *adminClient) logIn(cloudsFile string) {
	c.getToken(cloudsFile)
	text := "clouds:\n"
	for _, h := range c.w.hosts {
		text += fmt.Sprintf("  %s: {auth_type: token, auth: {auth_url: 'http://%s:%d/identity/v3', token: '%s'}}\n",
			h.name, h.address, node.APIPort, c.token)
	}
	path := filepath.Join(scratchDir, "clouds.yaml")
	c.w.must(os.WriteFile(path, []byte(text), 0o600), os.Setenv("OS_CLIENT_CONFIG_FILE", path))
}

// addCloud makes the administrator of another cluster available under the name of its host.
func (c *adminClient) addCloud(h *host, cloudsFile string) {
	path := filepath.Join(scratchDir, "clouds.yaml")
	ours, oursErr := os.ReadFile(path)
	theirs, err := testlogin.Read(cloudsFile)
	c.w.must(oursErr, err)
	ours = fmt.Appendf(ours, "  %s: {auth: {auth_url: 'http://%s:%d/identity/v3', username: admin, password: '%s', project_name: admin, "+
		"user_domain_id: default, project_domain_id: default}}\n", h.name, h.address, node.APIPort, theirs.Auth.Password)
	c.w.must(os.WriteFile(path+".new", ours, 0o600), os.Rename(path+".new", path))
}

func (c *adminClient) entry() *host {
	if c.only != nil {
		return c.only
	}
	if h := c.w.hostWhere(func(h *host) bool { return h.stopDaemon != nil && !c.w.net.isIsolated(h) }); h != nil {
		return h
	}
	return c.w.hosts[0]
}

func (c *adminClient) entryURL() string {
	return fmt.Sprintf("http://%s:%d", c.entry().address, node.APIPort)
}

// run runs "kilonova LINE", and returns what it printed, with its error.
func (c *adminClient) run(line string) (string, error) {
	args := strings.Fields(line)
	if !slices.Contains(args, "--data-dir") && !slices.Contains(args, "--os-cloud") {
		args = append(args, "--os-cloud", c.entry().name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var out bytes.Buffer
	err := cli.Run(ctx, args, &out)
	if err != nil {
		out.WriteString(err.Error())
	}
	return out.String(), err
}

// insist repeats a command until it succeeds.
func (c *adminClient) insist(line string) string {
	for tries := 0; ; tries++ {
		out, err := c.run(line)
		if err == nil {
			return out
		}
		if tries == 30 {
			c.w.must(fmt.Errorf("kilonova %s: %s", line, out))
		}
		time.Sleep(time.Second)
	}
}

// request calls the API once, for what the command line does not offer.
func (c *adminClient) request(method, path, body string, into any) error {
	version := "volume 3.68"
	if strings.HasPrefix(path, "/compute") {
		version = "compute 2.79"
	}
	conn := client.Conn{Base: c.entryURL(), HTTP: singleUse}
	_, err := conn.Send(context.Background(), method, path, clusterapi.Bytes(body), into,
		"X-Auth-Token", c.token, "Content-Type", "application/json", "OpenStack-API-Version", version)
	return err
}

func (c *adminClient) get(path string, into any) error {
	return c.request("GET", "/cluster/v1"+path, "", into)
}

func (c *adminClient) proposed(op cluster.Op, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kind := op.Kind().String()
	if err == nil {
		c.committed[kind] = true
	}
	if refusal := new(cluster.Error); !errors.As(err, &refusal) || refusal.Code == cluster.Unavailable {
		c.unrefused[kind]++
	}
}

// countUnrefused returns a number that rises whenever a command of one of the kinds may have taken effect.
func (c *adminClient) countUnrefused(kinds []string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range kinds {
		n += c.unrefused[kind]
	}
	return n
}

func (c *adminClient) committedKinds() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.committed))
}
