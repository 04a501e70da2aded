package people

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// An administrator creates servers in a project that is not theirs, gives a colleague one of them, and
// moves it to another project, which ends that access.
func TestAccess_OperatorOfOneServer(t *testing.T) {
	admin := newAdmin(t)
	image := filepath.Join(t.TempDir(), "disk.raw")
	admin.must("", os.WriteFile(image, make([]byte, 1<<16), 0o600))
	admin.does("image create disk --public --file", image)
	admin.does("flavor create small --vcpus 1 --ram 64 --disk 1")
	for _, name := range []string{"granted", "secret"} {
		admin.does("server create --project shop --image disk --flavor small --network none --wait", name)
	}
	admin.must(admin.try(password, "user create dana --password-file -"))
	dana := admin.other()
	admin.refusal("no role")(dana.logIn("dana", password))
	admin.does("server operator add granted --project shop --user dana")
	admin.says("dana", "server operator list granted --project shop")
	admin.must(dana.logIn("dana", password))
	dana.does("server stop granted --wait")
	dana.does("server start granted --wait")
	dana.says("vnc_auto.html", "server console granted --vnc")
	admin.does("server stop secret --project shop --wait")
	for _, command := range []string{"server list", "server show granted", "server history granted", "events"} {
		if out := dana.does(command); strings.Contains(out, "secret") {
			t.Errorf("%s shows the other server:\n%s", command, out)
		}
	}
	dana.refusal("secret")(dana.try("", "server start secret"))
	dana.refusal("needs a role")(dana.try("", "server delete granted --yes"))
	dana.refusal("only administrators")(dana.try("", "server stop granted --project admin"))

	admin.does("quota set admin --cores 0")
	admin.refusal("quota for cores is 0 and must be 1")(admin.try("", "server move-project granted admin --project shop"))
	admin.does("quota set admin --cores 1")
	admin.says("Moved server granted to project admin", "server move-project granted admin --project shop")
	dana.refusal(unauthorized)(dana.try("", "server list"))
	admin.refusal(unauthorized)(dana.logIn("dana", password, "--project", "admin"))
	admin.does("server operator add granted --user dana")
	admin.must(dana.logIn("dana", password, "--project", "admin"))
	dana.does("server reboot granted --hard --wait")
	admin.does("server operator remove granted --user dana")
	dana.refusal(unauthorized)(dana.try("", "server list"))

	admin.does("role add operator --user dana --project shop")
	admin.must(dana.logIn("dana", password, "--project", "shop"))
	dana.does("server start secret --wait")
	dana.refusal("servers:delete")(dana.try("", "server delete secret --yes"))
}

// Commands keep a login alive for longer than a token lives. Without them it expires.
func TestAccess_LoginLastsWhileUsed(t *testing.T) {
	const life = 15 * time.Second
	admin := newAdmin(t, "--token-life", life.String())
	admin.must(admin.try(password, "user create dana --password-file - --project shop"))
	busy, idle := admin.other(), admin.other()
	admin.must(idle.logIn("dana", password))
	admin.must(busy.logIn("dana", password))
	for end := time.Now().Add(life + 2*time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		busy.does("server list")
	}
	idle.refusal("has expired")(idle.try("", "server list"))
}
