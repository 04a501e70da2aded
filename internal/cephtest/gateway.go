package cephtest

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// gatewayUser is the cephx user that radosgw runs as.
	gatewayUser = "rgw"
	gatewayPort = "7480"
)

// Gateway is a running radosgw. Its daemon's name is "rgw".
type Gateway struct {
	URL string // such as http://127.64.0.1:7480

	cluster *Cluster
}

// S3User is a user of a gateway's S3 API.
type S3User struct {
	AccessKey, SecretKey string
}

// GatewayURL returns the URL that a gateway has once it is started.
func (c *Cluster) GatewayURL() string { return "http://" + c.opts.Address + ":" + gatewayPort }

// StartGateway starts a radosgw, in place of any earlier one, and waits until it answers. Each
// setting is a line of its section in ceph.conf.
func (c *Cluster) StartGateway(ctx context.Context, settings ...string) (*Gateway, error) {
	endpoint := c.opts.Address + ":" + gatewayPort
	common, err := os.ReadFile(c.Conf)
	if err != nil {
		return nil, err
	}
	conf := filepath.Join(c.opts.Dir, "ceph-rgw.conf")
	own := fmt.Appendf(common, "[client.%s]\nrgw frontends = beast endpoint=%s\nrgw data = %s\n"+
		"rgw thread pool size = 32\n%s\n", gatewayUser, endpoint, c.opts.DataDir, strings.Join(settings, "\n"))
	if err := os.WriteFile(conf, own, 0o600); err != nil {
		return nil, err
	}
	if err := c.start("rgw", "radosgw", "-d", "-c", conf, "--id", gatewayUser); err != nil {
		return nil, err
	}
	g := &Gateway{URL: c.GatewayURL(), cluster: c}
	if err := Await(ctx, func() error { return g.request(ctx, http.MethodGet, "/", nil) }); err != nil {
		log, _ := os.ReadFile(c.Daemon("rgw").LogPath)
		return nil, fmt.Errorf("start radosgw: %w\n%s", err, log)
	}
	return g, nil
}

// AddUser creates an S3 user with random keys.
func (g *Gateway) AddUser(ctx context.Context, name string) (S3User, error) {
	u := S3User{AccessKey: rand.Text(), SecretKey: rand.Text()}
	_, err := g.cluster.Run(ctx, "radosgw-admin", "user", "create", "--uid", name, "--display-name", name,
		"--access-key", u.AccessKey, "--secret-key", u.SecretKey)
	return u, err
}

// CreateBucket creates a bucket that belongs to the user.
func (g *Gateway) CreateBucket(ctx context.Context, owner S3User, name string) error {
	return g.request(ctx, http.MethodPut, "/"+name, &owner)
}

// request sends a request without a body. For a user it has an AWS signature of version 2.
func (g *Gateway) request(ctx context.Context, method, path string, as *S3User) error {
	req, err := http.NewRequestWithContext(ctx, method, g.URL+path, nil)
	if err != nil {
		return err
	}
	req.Close = true
	if as != nil {
		date := time.Now().UTC().Format(http.TimeFormat)
		mac := hmac.New(sha1.New, []byte(as.SecretKey))
		fmt.Fprintf(mac, "%s\n\n\n%s\n%s", method, date, path)
		req.Header.Set("Date", date)
		req.Header.Set("Authorization", "AWS "+as.AccessKey+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	resp, err := new(http.Transport).RoundTrip(req) // never through a proxy
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(resp.Body)
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, body)
	}
	return nil
}
