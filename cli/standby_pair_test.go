package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/s3test"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// startSites starts two clusters, which are the clouds "first" and "second". The first runs the server web of the
// project shop. Commands without a cloud use the second one's socket.
func startSites(t *testing.T) *cli {
	var c *cli
	var clouds []string
	for _, name := range []string{"first", "second"} {
		c = startNode(t)
		c.useToken()
		if c.furnish(); name == "first" {
			c.must("project create shop")
			c.must("server create web --project shop --image debian --flavor small --network lan --wait")
		}
		clouds = append(clouds, fmt.Sprintf("%s: {auth_type: token, auth: {auth_url: %q, token: %q}, cacert: %q}",
			name, c.url, c.tokenOf("admin", adminPassword(t, node.CloudsFile(c.dir)), "admin"), filepath.Join(c.dir, "ca.pem")))
	}
	t.Setenv("OS_CLIENT_CONFIG_FILE", writeTemp(t, "clouds.yaml", "clouds: {"+strings.Join(clouds, ", ")+"}"))
	return c
}

// Root pairs two sites with one command, although both have run nightly backups. Repetitions keep what they do not
// name, and the project then moves there and back without any other setup.
func TestStandbyCreate_PairsTwoSites(t *testing.T) {
	testenv.Slow(t)
	c, there, back := startSites(t), t.TempDir(), t.TempDir()
	state := t.TempDir()
	c.must("cluster protect --dir %s", state)
	setup := func() string {
		return fmt.Sprint(c.names("backup target list"), "|", c.names("backup schedule list"), "|",
			c.names("backup target list --os-cloud first"), "|", c.names("backup schedule list --os-cloud first"))
	}
	before := setup()
	c.fails("is this cluster", "standby create shop --from second")
	c.fails("needs --from", "standby create shop --target first --dry-run")
	c.fails("a place of its own", "standby create shop --from first --dir %s --reverse-dir %[1]s", there)
	c.fails("blocked", "standby create admin --from first --dir %s --reverse-dir %s", there, back)
	if out, _, err := c.run("standby", "create", "shop", "--from", "first", "--dir", there, "--reverse-dir", state); err == nil || !strings.Contains(out, "may hold the state") {
		t.Errorf("the target with the cluster's state is shared: %v\n%s", err, out)
	}
	if out, _, err := c.run("standby", "create", "shop", "--from", "first", "--dir", there); err == nil || !strings.Contains(out, "There is no target") {
		t.Errorf("this cluster's default target is shared unasked: %v\n%s", err, out)
	}
	pair := fmt.Sprintf("standby create shop --from first --dir %s --reverse-dir %s", there, back)
	if out := c.must("%s --dry-run", pair); strings.Count(out, " add ") != 7 || setup() != before {
		t.Fatalf("the dry run left %s, and printed:\n%s", setup(), out)
	}

	c.fails("step reverse-target failed", "%s/missing", pair)
	if s := c.one("%s --max-age 30m --network lan=lan", pair); s["status"] != "ready" || len(s["members"].([]any)) != 1 {
		t.Fatalf("the standby is %v", s)
	}
	if target := c.one("backup target show to-first"); target["may_hold_cluster_state"] != false || target["default"] != false {
		t.Errorf("the target whose key the first site has is %v", target)
	}
	paired := setup()
	for _, line := range []string{pair, "standby create shop --from first --network lan=lan"} {
		if out := c.must("%s", line); strings.Count(out, " keep ") != 7 || setup() != paired {
			t.Errorf("%s left %s, and printed:\n%s", line, setup(), out)
		}
	}
	if out := c.must("standby create shop --from first --max-age 15m"); strings.Count(out, " change ") != 3 || strings.Count(out, "every 5min") != 2 {
		t.Errorf("a lower maximum age prints:\n%s", out)
	}
	if s := c.one("standby create shop --target first --max-age 20m"); len(s["networks"].(map[string]any)) != 1 {
		t.Errorf("another maximum age leaves %v", s)
	}
	if out := c.must("standby show shop"); !strings.Contains(out, "lan=") {
		t.Errorf("the mapping is not shown:\n%s", out)
	}
	if s := c.one("standby create shop --clear-networks"); len(s["networks"].(map[string]any)) != 0 || s["max_age_seconds"] != 1200.0 {
		t.Errorf("--clear-networks leaves %v", s)
	}

	c.fails("has not noticed", "standby reclaim shop --yes --os-cloud first")
	c.fails("nothing was reclaimed", "standby reclaim shop --server web --yes --os-cloud first")
	defer func(old time.Duration) { takeoverWait = old }(takeoverWait)
	takeoverWait = time.Second
	c.fails("nothing to copy", "standby create shop --target second-site --overwrite --os-cloud first")
	if s := c.one("standby show shop --os-cloud first"); s["overwrite"] != false {
		t.Errorf("an overwrite that has failed leaves %v", s)
	}
	c.must("standby delete shop --os-cloud first")

	_, notes, err := c.run("standby", "activate", "shop", "--dry-run", "--before", "2099-01-01")
	if err != nil || !strings.Contains(notes, "in the future") || !strings.Contains(notes, "The server web gets its backup from 20") {
		t.Errorf("a step back says %s: %v", notes, err)
	}
	c.must("standby switch shop --from first")
	c.fails("blocked", "%s", pair)
	c.fails("belongs to another site", "server create more --project shop --image debian --flavor small --network lan --os-cloud first")
	if out := c.must("standby where shop --os-cloud first"); !strings.Contains(out, "elsewhere") {
		t.Errorf("the first site says:\n%s", out)
	}
	waitUntil(t, "the first site has a standby", func() bool { return c.one("standby show shop --os-cloud first")["status"] == "ready" })
	c.must("standby switch shop --from second --os-cloud first")
	if s := c.one("server show web --project shop --os-cloud first"); s["status"] != "ACTIVE" {
		t.Errorf("the server is %v", s)
	}
	for cloud, want := range map[string]string{"first": "here", "second": "elsewhere"} {
		s := c.one("standby show shop --os-cloud %s", cloud)
		if s["site"].(map[string]any)["state"] != want || (s["status"] == "active") != (want == "here") {
			t.Errorf("the %s site shows %v", cloud, s)
		}
	}
}

// The first site already backs up to its default target in S3. The second reads that with a key of its own, and gets a new prefix.
func TestStandbyCreate_PairsThroughS3(t *testing.T) {
	testenv.Slow(t)
	c, bucket, secret := startSites(t), s3test.New(t).URL+"/"+s3test.Bucket, writeTemp(t, "secret", "secret")
	c.must("backup target add vault --s3 %s/a --region us-east-1 --access-key writer --secret-key-file %s --os-cloud first", bucket, secret)
	c.must("backup create --server web --project shop --os-cloud first")
	c.fails("give --access-key", "standby create shop --from first")
	pair := fmt.Sprintf("standby create shop --from first --access-key reader --secret-key-file %s --reverse-s3 %s/b --reverse-region us-east-1", secret, bucket)
	c.fails("flags begin with --reverse-", "%s", pair)
	pair += " --reverse-access-key second --reverse-secret-key-file " + secret
	if s := c.one("%s", pair); s["status"] != "ready" {
		t.Errorf("the standby is %v", s)
	}
	if target := c.one("backup target show first"); target["read_only"] != true || target["s3"].(map[string]any)["access_key"] != "reader" {
		t.Errorf("the second site reads %v", target)
	}
	if out := c.must("%s", pair); strings.Count(out, " keep ") != 7 {
		t.Errorf("the repetition prints:\n%s", out)
	}
}
