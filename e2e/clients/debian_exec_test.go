package clients

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// "server exec" runs programs through the guest agent of a stock Debian. The node that gets the
// requests is not the guest's own. The agent still answers after a program has printed too much.
func TestDebian_ExecRunsProgramsInTheGuest(t *testing.T) {
	t.Parallel()
	harness.NeedHosts(t)
	image, err := guest.BuildDebian(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	via, host := s.Nodes[0], s.Nodes[1]
	s.StockClient(via, "image", "create", "--disk-format", "qcow2", "--container-format", "bare", "--file", image, "debian-12")
	s.Kilonova(via, strings.Fields("server create web-1 --image debian-12 --vcpus 1 --ram 640 --disk 4 --network none --wait --host "+host.Name())...)
	// run returns what a shell prints for "kilonova server exec web-1 ARGUMENTS", and then the exit status.
	run := func(arguments string) string {
		out, err := via.Host.Run(s.Ctx, "sh", "-c", fmt.Sprintf("exec 2>&1; %s server exec web-1 --data-dir %s %s\necho status $?", testenv.Binary(t), via.Host.DataDir(), arguments))
		s.Must(err)
		return strings.TrimSpace(out)
	}
	s.Eventually("the guest agent says that the boot has finished", debianBootLimit, func() error {
		if out := run("-- ls /var/lib/cloud/instance/boot-finished"); !strings.HasSuffix(out, "status 0") {
			return errors.New(out)
		}
		return nil
	})
	for _, c := range [][2]string{
		{"-- id -un", "root\nstatus 0"},
		{`-- sh -c 'echo "$0"; echo bad >&2; exit 3' '$HOME *'`, "$HOME *\nbad\nstatus 3"},
		{"--stdin -- wc -c <<END\n$(seq 10000)\nEND", "48894\nstatus 0"},
		{"-- no-such-program", "not found\nstatus 127"},
		{"--timeout 2s -- sleep 600", "keeps running in server web-1\nstatus 124"},
		{"--timeout 5m -- head -c 20000000 /dev/zero | wc -c", "the command ended with status 0\n1048576\nstatus 0"},
		{"-- echo s3cret", "s3cret\nstatus 0"},
	} {
		if got := run(c[0]); !strings.HasSuffix(got, c[1]) {
			t.Errorf("server exec %s: got %q, want %q", c[0], got, c[1])
		}
	}
	if events := s.Kilonova(via, "events", "--action", "server.exec"); !strings.Contains(events, "web-1") || strings.Contains(events, "s3cret") {
		t.Errorf("events:\n%s", events)
	}
}
