package cli

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/node"
)

// TestCLI_NodeListWithoutQuorumShowsWhatTheNodeKnew asks a node that has lost its peers. That is when an operator has to see who
// is silent, so the command shows what there is, says that it may be old, and succeeds. What changes something still fails.
func TestCLI_NodeListWithoutQuorumShowsWhatTheNodeKnew(t *testing.T) {
	dir, err := os.MkdirTemp("", "kn") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", node.SocketPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(client.ConsistencyHeader) != "stale" {
			http.Error(w, `{"serviceUnavailable":{"code":503,"message":"no quorum answers"}}`, http.StatusServiceUnavailable)
			return
		}
		w.Header().Set(client.LagHeader, "12.500")
		fmt.Fprint(w, `{"nodes":[{"name":"n1"}],"node":{"name":"n1"}}`)
	})}
	go func() { _ = srv.Serve(l) }()
	defer srv.Close()

	c := &cli{t: t}
	for _, line := range []string{"node list", "node show n1"} {
		out, notes, err := c.run(append(strings.Fields(line), "--data-dir", dir)...)
		if err != nil || !strings.Contains(out, "n1") || !strings.Contains(notes, "The cluster has no quorum") || !strings.Contains(notes, "12.500 s ago") {
			t.Errorf("kilonova %s: %v\n%s%s", line, err, notes, out)
		}
	}
	if _, _, err := c.run("node", "drain", "n1", "--data-dir", dir); err == nil || !strings.Contains(err.Error(), "no quorum answers") {
		t.Errorf("drain: %v", err)
	}
}

// TestCheck_SaysWhatToDoAboutServersThatWait: nothing goes on with them before somebody gives his word, so the check has to ask for it; once given, it does not.
func TestCheck_SaysWhatToDoAboutServersThatWait(t *testing.T) {
	dir, err := os.MkdirTemp("", "kn")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", node.SocketPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"nodes":[{"name":"n1","awaiting_fencing":["i1","i2"]},{"name":"n2","awaiting_fencing":["i3"],"lost":{"confirmed":true}}]}`)
	})}
	go func() { _ = srv.Serve(l) }()
	defer srv.Close()
	var out strings.Builder
	if err := newLocal(dir).printNodeProblems(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{"cannot fail over yet: i1, i2\n", "kilonova node confirm-dead n1 --yes", "cannot fail over yet: i3\n"} {
		if !strings.Contains(out.String(), words) {
			t.Errorf("it does not say %q:\n%s", words, &out)
		}
	}
	if strings.Contains(out.String(), "confirm-dead n2") {
		t.Errorf("it asks for a word that was given:\n%s", &out)
	}
}

// TestGreet_NamesADataDirectoryThatIsNotTheUsualOne so that the command that it prints works as it stands.
func TestGreet_NamesADataDirectoryThatIsNotTheUsualOne(t *testing.T) {
	for dir, want := range map[string]string{node.DefaultDataDir: "  kilonova node token create  ", "/srv/k": "  kilonova node token create --data-dir /srv/k  "} {
		var b strings.Builder
		if printNextSteps(&b, dir+"/clouds.yaml", dir); !strings.Contains(b.String(), want) {
			t.Errorf("in %s:\n%s", dir, b.String())
		}
	}
}
