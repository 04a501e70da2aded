package cli

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A time that cannot be judged is refused, and is not called healthy.
func TestServerWhy_JudgesOnlyWhatWasMeasured(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.contains(c.must("server why web --at 3h"), "The speed of server web is unknown", "no samples")
	c.fails("needs a time of day", "server why web --at 2027-01-01")
	c.fails("is not a time", "server why web --at soon")
	c.fails("within the last 30 days", "server why web --at 40d")
	if why := c.one("server why web"); why["slowness"] == nil || why["chosen"] == nil {
		t.Errorf("the JSON lacks the causes or the placement: %v", why)
	}
}

// A member gets the causes without the placement, and the quotas of only that project.
func TestServerWhy_AnswersMembersWithoutHosts(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("project create shop")
	c.must("user create alice --project shop --password-file %s", writeTemp(t, "password", "Shop 2026\n"))
	c.must("quota set shop --instances 3 --cores -1")
	for k, v := range map[string]string{
		"OS_AUTH_URL": c.url, "OS_USERNAME": "alice", "OS_PASSWORD": "Shop 2026", "OS_PROJECT_NAME": "shop", "OS_CACERT": filepath.Join(c.dir, "ca.pem"),
	} {
		t.Setenv(k, v)
	}
	c.must("server create web --image debian --flavor small --network lan --wait")
	if said := c.must("server why web"); !strings.Contains(said, "server web") || strings.Contains(said, "n1") || strings.Contains(said, "scheduler") {
		t.Errorf("a member gets:\n%s", said)
	}
	_, _, metrics := c.request(http.MethodGet, "/metrics", "", "X-Auth-Token", c.tokenOf("alice", "Shop 2026", "shop"))
	for pattern, want := range map[string]bool{
		`quota_limit\{.*"shop",resource="instances"\} 3\n`: true, `quota_used\{.*"shop",resource="instances"\} 1\n`: true,
		`quota_limit\{.*"cores"`: false, `project_name="admin"`: false,
	} {
		if regexp.MustCompile(pattern).MatchString(metrics) != want {
			t.Errorf("a member's metrics match %s: %t", pattern, !want)
		}
	}
}
