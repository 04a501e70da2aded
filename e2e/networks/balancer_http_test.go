package networks

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	webPort = 8080

	// webServer answers each request with the guest's name and the request's X-Forwarded-For.
	webServer = `printf '%s\n' '#!/bin/sh' 'while read -r a b && [ ${#a} -gt 1 ]; do case $a in [xX]-[fF]orwarded-[fF]or:) c=$b;; esac; done' ` +
		`'printf "HTTP/1.0 200 OK\r\n\r\n%s %s" $(hostname | cut -c1-3) $c' >/tmp/web; chmod +x /tmp/web; nc -ll -p 8080 -e /tmp/web >/dev/null 2>&1 &`
)

// httpBalancerTest has a load balancer with HTTP on port 80, HTTPS on 443 and PROXY on echoPort.
type httpBalancerTest struct {
	balancerTest
	admin *cloud.Node
	roots *x509.CertPool
}

// HAProxy serves real guests, and its connections outlive changes and the daemon.
func TestHTTPLoadBalancer(t *testing.T) {
	b := &httpBalancerTest{balancerTest: balancerTest{site: newSite(t, 2)}}
	b.admin = b.Nodes[0]
	front := b.NewPrivateNetwork("front", "10.0.1.0/24")
	b.NewRouter("router", b.lan, front.Subnet)
	b.one, b.two = b.create("one", 0, b.port(front, "", b.open), nil), b.create("two", 1, b.port(front, "", b.open), nil)
	b.await(b.one, b.two)
	b.one.Command(webServer)
	b.two.Command(webServer)
	b.run("create web --subnet %s --protocol http --port 80 --member-port %d --member one --monitor none", front.Subnet, webPort)
	b.run("add-listener web --protocol terminated-https --port 443 --member-port %d --member two --url-path / --certificate %s", webPort, b.newCertificate())
	b.run("add-listener web --port %d --proxy-protocol v1 --member one", echoPort)
	b.Must(json.Unmarshal([]byte(b.openstack("loadbalancer show web -f json")), &struct {
		ID   *string
		Port *string `json:"vip_port_id"`
	}{&b.balancer.ID, &b.balancer.Port}))
	b.floating = b.NewFloatingIP(b.lan, b.balancer.Port)
	b.home = b.Nodes[b.awaitHost(nil)]
	b.step("members learn the client's address", b.serves)
	b.step("a policy chooses another pool", b.policy)
	b.step("connections survive a restart of the daemon and a reload", b.reload)
	b.step("a configuration that HAProxy refuses is reported", b.refusal)
	b.step("a failover moves it", b.move)
}

func (b *httpBalancerTest) run(format string, args ...any) string {
	b.T.Helper()
	return b.Kilonova(b.admin, strings.Fields("load-balancer "+fmt.Sprintf(format, args...))...)
}

func (b *httpBalancerTest) openstack(format string, args ...any) string {
	b.T.Helper()
	out, err := b.Client(b.Ctx, b.admin, "openstack", strings.Fields(fmt.Sprintf(format, args...))...)
	b.Must(err)
	return strings.TrimSpace(out)
}

// newCertificate returns a file with a certificate and its key. Clients then trust only that one.
func (b *httpBalancerTest) newCertificate() string {
	certificate, key := testenv.SelfSigned(b.T, "web.example")
	name := filepath.Join(b.T.TempDir(), "web.pem")
	b.Must(os.WriteFile(name, []byte(certificate+key), 0o600))
	b.roots = x509.NewCertPool()
	b.roots.AppendCertsFromPEM([]byte(certificate))
	return name
}

// awaitPage waits until a request from the outside reaches a member, which sees the client's address.
func (b *httpBalancerTest) awaitPage(url, member string) {
	b.T.Helper()
	port := map[bool]int{false: 80, true: 443}[strings.HasPrefix(url, "https")]
	client := http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: b.roots},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return b.dial(port) },
	}}
	b.Eventually(url+" reaches "+member, changeLimit, func() error {
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); strings.TrimSpace(string(body)) != member+" "+lab.FarAddress {
			return fmt.Errorf("the answer is %s %q", response.Status, body)
		}
		return nil
	})
}

// dialProxied returns a connection to the member that echoes, after the PROXY header has come back.
func (b *httpBalancerTest) dialProxied() net.Conn {
	conn, err := b.dial(echoPort)
	b.Must(err)
	b.T.Cleanup(func() { conn.Close() })
	b.Must(conn.SetDeadline(time.Now().Add(changeLimit)))
	if header, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(header, "PROXY TCP4 "+lab.FarAddress+" ") {
		b.T.Fatalf("the member got %q, %v", header, err)
	}
	return conn
}

func (b *httpBalancerTest) serves() {
	b.awaitPage("http://web.example/", "one")
	b.awaitPage("https://web.example/", "two")
	b.dialProxied()
	var stats map[string]int
	if b.Must(json.Unmarshal([]byte(b.run("stats web -o json")), &stats)); stats["total_connections"] < 3 || stats["active_connections"] < 1 {
		b.T.Errorf("the statistics are %v", stats)
	}
}

func (b *httpBalancerTest) policy() {
	b.openstack("loadbalancer l7policy create --name api --action REDIRECT_TO_POOL --redirect-pool web-443 web-80")
	b.openstack("loadbalancer l7rule create --type PATH --compare-type STARTS_WITH --value /api api")
	b.awaitPage("http://web.example/api/users", "two")
	b.awaitPage("http://web.example/", "one")
}

func (b *httpBalancerTest) reload() {
	conn := b.dialProxied()
	b.Must(b.home.Daemon.Kill())
	b.Must(echo(conn, "without a daemon"))
	b.awaitPage("https://web.example/", "two")
	b.Must(b.home.StartDaemon())
	b.Must(b.home.WaitReady(b.Ctx))
	file := b.newCertificate()
	ref := b.openstack("secret store --name web --file %s -f value ", file)
	ref, _, _ = strings.Cut(ref, "\n")
	b.openstack("loadbalancer listener set --default-tls-container-ref %s web-443", ref)
	b.awaitPage("https://web.example/", "two")
	b.Must(echo(conn, strings.Repeat("after a reload ", 3000)))
	pem, err := os.ReadFile(file)
	b.Must(err)
	lines := strings.Split(strings.TrimSpace(string(pem)), "\n")
	for _, n := range b.Nodes {
		if log, _ := n.Daemon.Log(); strings.Contains(log+b.Kilonova(b.admin, "events", "-o", "json"), lines[len(lines)-3]) {
			b.T.Errorf("the key is in the events, or in the log of %s", n.Name())
		}
	}
}

func (b *httpBalancerTest) refusal() {
	const tooLarge = "(?:a|b|c|d|e|f|g|h|i|j|k|l|m|n|o|p){1000}" // The API takes the group for one class.
	b.openstack("loadbalancer l7policy create --name large --action REDIRECT_TO_URL --redirect-url https://shop.example web-80")
	b.openstack("loadbalancer l7rule create --type PATH --compare-type REGEX --value %s large", tooLarge)
	b.Eventually("the fault is shown", changeLimit, func() error {
		if shown := b.run("show web"); !strings.Contains(shown, "HAProxy refuses the regular expression") {
			return fmt.Errorf("it shows %s", shown)
		}
		return nil
	})
	b.awaitPage("http://web.example/api/users", "two")
	b.openstack("loadbalancer l7policy delete large")
}

func (b *httpBalancerTest) move() {
	began := time.Now()
	b.run("failover web")
	b.awaitHost(b.home)
	b.awaitPage("https://web.example/", "two")
	b.T.Logf("the load balancer served again after %s", time.Since(began).Round(time.Millisecond))
	b.serves()
	b.Eventually("the old host has no keys left", changeLimit, func() error {
		dir, err := b.home.Host.Path("/run/kilonova/haproxy")
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			return fmt.Errorf("it has %v", left)
		}
		return err
	})
}
