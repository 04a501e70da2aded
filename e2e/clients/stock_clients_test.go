package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/node/operate"
)

// dies waits for a daemon's end.
func dies(s *harness.Cluster, n *cloud.Node) {
	s.T.Helper()
	select {
	case <-n.Daemon.Done():
	case <-time.After(harness.ActLimit):
		s.T.Fatalf("the daemon of %s never came by its failpoint", n.Name())
	}
}

// recordedClient begins the version of the client whose fields clients.script lists.
const recordedClient = "openstack 6.0."

// step is one command of a test told with stock clients.
type step struct {
	line   int
	argv   []string
	fails  bool
	answer string // below the command: fields, or words of the error
}

// The stock clients do what an operator and a user do in a day, at one node after the other. Their answers have the fields that they have
// with a real OpenStack, and their failures its words. Each client version prints other fields, so
// they are compared only for the version of the recording. With another version the test can fail or
// be skipped, but cannot pass.
func TestStockClients_AnswersHaveTheFieldsOfARealCloud(t *testing.T) {
	t.Parallel()
	steps := readScript(t, filepath.Join("testdata", "clients.script"))
	w := harness.NewFailpoints(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Driver: "sim", DiskMiB: 1024, Env: w.Env, Flags: []string{"--sim-boot-delay", "50ms"}})
	s.AllowPlainVolumeKeys()
	dir := t.TempDir()
	names := map[string]string{
		"{file}": filepath.Join(dir, "image"), "{out}": filepath.Join(dir, "saved"), "{key}": filepath.Join(dir, "key.pub"),
		"{node}": s.Nodes[2].Name(),
	}
	content := bytes.Repeat([]byte("kilonova"), 32<<10)
	s.Must(os.WriteFile(names["{file}"], content, 0o600))
	s.Must(os.WriteFile(names["{key}"], []byte(harness.PublicKey), 0o600))
	version, err := exec.Command("openstack", "--version").Output()
	s.Must(err)
	recorded := bytes.HasPrefix(version, []byte(recordedClient))

	for i, p := range steps {
		for n := range p.argv {
			if value, ok := names[p.argv[n]]; ok {
				p.argv[n] = value
			}
		}
		if err := runStep(s, s.Nodes[i%len(s.Nodes)], p, recorded); err != nil {
			t.Errorf("clients.script:%d: %s: %v", p.line, strings.Join(p.argv, " "), err)
		}
	}
	if saved, err := os.ReadFile(names["{out}"]); err != nil || !bytes.Equal(saved, content) {
		t.Errorf("the image that was saved has %d bytes of %d, %v, or others", len(saved), len(content), err)
	}
	robot(s)
	s.Run("a live migration is stopped, and another one hurried", func(s *harness.Cluster) { commandMigrations(w, s) })
	if !recorded {
		t.Skipf("the commands ran, but their fields were not compared: the client is %s, and the recording needs %sx (HOSTS=debian12)",
			bytes.TrimSpace(version), recordedClient)
	}
}

// robot logs in with an application credential, as a program does that knows no password.
func robot(s *harness.Cluster) {
	s.T.Helper()
	out := s.StockClient(s.Nodes[0], "application", "credential", "create", "robot", "-f", "json")
	var made struct{ ID, Secret string }
	s.Must(json.Unmarshal([]byte(out), &made))
	ask := exec.CommandContext(s.Ctx, "openstack", "token", "issue", "-f", "value", "-c", "user_id")
	ask.Env = append(os.Environ(), "OS_AUTH_TYPE=v3applicationcredential", "OS_AUTH_URL="+s.Nodes[1].URL()+"/identity/v3", "OS_CACERT="+s.CAFile(),
		"OS_APPLICATION_CREDENTIAL_ID="+made.ID, "OS_APPLICATION_CREDENTIAL_SECRET="+made.Secret)
	said, err := ask.CombinedOutput()
	if user := s.StockClient(s.Nodes[0], "token", "issue", "-f", "value", "-c", "user_id"); err != nil || string(said) != user {
		s.T.Errorf("with an application credential of user %s: %v: %s", user, err, said)
	}
}

// commandMigrations sends a server on its way twice. Each time it is held there until the client, which takes longer than the way, has said what is to become of it.
func commandMigrations(w *harness.Failpoints, s *harness.Cluster) {
	via := s.Nodes[0]
	l := &harness.Guest{Cluster: s, Via: via, Server: s.WaitStatus(via, s.Create(via, s.CreateSimResources(via).CreateRequest("sent")), "ACTIVE", harness.ActiveLimit)}
	for _, c := range []struct {
		version string
		command []string
		ends    string
		moves   bool
	}{
		{"2.24", []string{"abort"}, "cancelled", false},
		{"2.22", []string{"force", "complete"}, "completed", true},
	} {
		from := l.Host
		release := w.Hold(s, operate.PointMigrateSending, l)
		l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
		w.Held(s, l)
		number := l.AwaitMigrating()
		args := append([]string{"--os-compute-api-version", c.version, "server", "migration"}, c.command...)
		l.StockClient(via, append(args, l.ID, number)...)
		release()
		l.AwaitStatus("ACTIVE")
		l.MigrationEnded(number, c.ends)
		if moved := l.Host != from; moved != c.moves {
			s.T.Errorf("after %q it is on %s, and was on %s", c.command, l.Host, from)
		}
	}
}

// readScript reads the commands in a script. The script's first lines describe its format.
func readScript(t *testing.T, path string) []step {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var steps []step
	for i, line := range strings.Split(string(text), "\n") {
		switch {
		case strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "$ ") || strings.HasPrefix(line, "! "):
			steps = append(steps, step{line: i + 1, argv: strings.Fields(line[2:]), fails: line[0] == '!'})
		case strings.HasPrefix(line, "    ") && len(steps) > 0 && steps[len(steps)-1].answer == "":
			steps[len(steps)-1].answer = strings.TrimSpace(line)
		default:
			t.Fatalf("%s:%d: this is neither a command nor its answer: %q", path, i+1, line)
		}
	}
	return steps
}

// runStep runs one command against a node and compares its answer.
func runStep(s *harness.Cluster, via *cloud.Node, p step, compareFields bool) error {
	program, args := p.argv[0], p.argv[1:]
	if program == "openstack" && p.answer != "" && !p.fails {
		args = append(slices.Clone(args), "-f", "json")
	}
	out, err := s.Client(s.Ctx, via, program, args...)
	inError := func(words string) bool {
		return strings.Contains(strings.Join(strings.Fields(err.Error()), " "), words)
	}
	switch {
	case p.fails && err == nil:
		return fmt.Errorf("it succeeds, and should fail with %q", p.answer)
	case p.fails && !slices.ContainsFunc(strings.Split(p.answer, " | "), inError):
		return fmt.Errorf("it fails without %q: %w", p.answer, err)
	case p.fails:
		return nil
	case err != nil:
		return err
	case p.answer == "":
		return nil
	}
	fields, err := fieldsOfJSON(out)
	if program == "nova" {
		fields, err = fieldsOfTable(out)
	}
	if err != nil || !compareFields {
		return err
	}
	return sameFields(fields, strings.Split(p.answer, ", "))
}

// fieldsOfJSON gives the keys of what "-f json" prints: of one object, or of the first in a list. Progress may stand before it.
func fieldsOfJSON(out string) ([]string, error) {
	begin := strings.IndexAny(out, "{[")
	if begin < 0 {
		return nil, fmt.Errorf("it prints no JSON: %q", out)
	}
	var object map[string]any
	if json.Unmarshal([]byte(out[begin:]), &object) == nil {
		return keys(object), nil
	}
	var list []map[string]any
	if err := json.Unmarshal([]byte(out[begin:]), &list); err != nil {
		return nil, fmt.Errorf("it prints neither an object nor a list: %w: %q", err, out)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("its list is empty")
	}
	return keys(list[0]), nil
}

func keys(m map[string]any) []string {
	var all []string
	for k := range m {
		all = append(all, k)
	}
	return all
}

// fieldsOfTable gives the columns of a table, or the first column of one of properties.
func fieldsOfTable(out string) ([]string, error) {
	var rows [][]string
	for line := range strings.Lines(out) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "|") {
			continue
		}
		var cells []string
		for cell := range strings.SplitSeq(strings.Trim(line, "|"), "|") {
			cells = append(cells, strings.TrimSpace(cell))
		}
		rows = append(rows, cells)
	}
	if len(rows) < 2 {
		return nil, fmt.Errorf("it prints no table with rows: %q", out)
	}
	if rows[0][0] != "Property" {
		return rows[0], nil
	}
	var fields []string
	for _, r := range rows[1:] {
		if r[0] != "" { // else the value goes on
			fields = append(fields, r[0])
		}
	}
	return fields, nil
}

func sameFields(got, want []string) error {
	var missing, surplus []string
	for _, w := range want {
		if !slices.Contains(got, w) {
			missing = append(missing, w)
		}
	}
	for _, g := range got {
		if !slices.Contains(want, g) {
			surplus = append(surplus, g)
		}
	}
	if len(missing)+len(surplus) == 0 {
		return nil
	}
	return fmt.Errorf("its fields lack %q, and %q are not the real one's", missing, surplus)
}
