package cli

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A tenant uses the same names as the administrator, whose commands must keep their meaning and must
// say whose objects they show.
func TestCLI_NamesAndShortIDsAcrossProjects(t *testing.T) {
	c := startNode(t)
	c.furnish()
	ours := c.one("network create private")["id"].(string)
	c.must("subnet create private --network private --range 10.10.0.0/24")
	c.must("login %s", c.addAlice())
	theirs := c.one("network create private")["id"].(string)
	c.must("subnet create private --network private --range 10.10.0.0/24")
	c.must("network create only-theirs")
	c.must("volume create data --size 1")
	c.fails("The known keys are", "server create till --image debian --flavor small --network private --property kilonova:replica=2")
	c.contains(c.notes("server create till --image debian --flavor small --network private --property kilonova:ha=true --wait"),
		"Creating server till.", "server till: running")
	till := c.one("server show till")
	id := till["id"].(string)
	c.contains(fmt.Sprint(till["high_availability"]), "not protected: its root disk is only on its node")
	c.has(c.one("server show %s", id[:8]), "id", id)
	c.fails("only administrators", "server list --project admin")
	c.fails("only administrators", "volume list --all")
	c.contains(c.must("server list --project shop"), id)

	t.Setenv("KILONOVA_DATA_DIR", c.dir)
	c.has(c.one("network show private"), "id", ours)
	c.has(c.one("subnet show private"), "network", ours)
	c.has(c.one("network show %s", theirs[:8]), "id", theirs)
	c.has(c.one("server show %s", strings.ToUpper(id[:8])), "id", id)
	c.has(c.one("volume show %s", c.list("volume list --project shop")[0]["id"].(string)[:8]), "name", "data")
	c.fails("there is no server", "server show %s", id[:7])
	c.fails("but in others: use one of these IDs: till of project shop ("+id+")", "server delete till")
	if got := c.names("network list --project shop --sort name") + "|" + c.names("volume list") + "|" + c.names("server list --all --filter project=shop"); got != "only-theirs private||till" {
		t.Errorf("lists: %s", got)
	}
	report, _, _ := c.run("cluster", "check")
	c.contains(report, "cannot fail over: till of project shop ("+id+")")
	c.contains(c.must("server why %s", id[:8])+c.must("events --server %s", id[:8]), "Server till of project shop is on n1.", "server.create")
	c.contains(c.must("server list --all -o csv"), "id,name,status,addresses,image,flavor,host,project,project_name\n"+id+",till,", ",shop\n")

	script := `^ID +NAME +STATUS +ADDRESSES +IMAGE +FLAVOR +HOST +PROJECT\n` + id + `  till  ACTIVE .*  [0-9a-f]{32}\n$`
	if out := c.must("server list --all"); !regexp.MustCompile(script).MatchString(out) {
		t.Errorf("the table for scripts has changed:\n%s", out)
	}
	screen, err := c.atTerminal("", "server list --all")
	if person := `^NAME +PROJECT +STATUS .* ID\ntill +shop +running .* ` + id[:8] + `\n$`; err != nil || !regexp.MustCompile(person).MatchString(screen) {
		t.Errorf("at a terminal: %v:\n%s", err, screen)
	}
	for _, kind := range []string{"network", "subnet", "port", "volume", "image", "node", "security-group", "security-group rule", "user"} {
		screen, err := c.atTerminal("", "%s list", kind)
		for line := range strings.Lines(screen) {
			if err != nil || len([]rune(line)) > 81 && !strings.HasPrefix(line, "Not shown") || idsInText.MatchString(line) {
				t.Errorf("%s list: %v:\n%s", kind, err, screen)
			}
		}
	}
}

// One run of a schedule gives all its backups the same name.
func TestCLI_BackupsWithOneNameAreToldApart(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.must("backup target add local --dir %s", t.TempDir())
	var want []string
	for _, volume := range []string{"logs", "data"} {
		short := c.one("volume create %s --size 1 --wait", volume)["id"].(string)[:8]
		id := c.one("backup create --volume %s --name nightly", short)["id"].(string)
		c.has(c.one("backup show %s", id[:8]), "id", id)
		want = append(want, "\n  "+id, "volume "+volume+" of project admin")
	}
	_, _, err := c.run("backup", "restore", "nightly")
	c.contains(fmt.Sprint(err), want...)
	c.fails("kilonova backup create --server", "server backup web")
}

func TestServerWhy_NamesTheNodeThatWasLeft(t *testing.T) {
	var p clusterapi.Placement
	if err := json.Unmarshal([]byte(`{"chosen":{"node":"3","node_name":"n3","removed":[{"filter":"avoided","nodes":1}]}}`), &p); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	printPlacement(&out, "web", "n3", "n2", &p)
	(&cli{t: t}).contains(out.String(), "1 excluded: n2, which the server was leaving\n")
}
