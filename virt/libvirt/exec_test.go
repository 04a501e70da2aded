package libvirt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/internal/guestexec"
)

// The script that wraps a command runs here as it does in a guest, with a limit of 5 bytes.
func TestExec_TheWrapperLimitsOutputAndKeepsTheStatus(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{`printf '%s' "$0"; printf err >&2; exit 3`, "$x y|err|3"},
		{`cat`, "input||0"},
		{`head -c 300000 /dev/zero | tr '\0' a && head -c 300000 /dev/zero | tr '\0' b >&2`, "aaaaa|bbbbb|0"},
		{`kill -9 $$`, "||137"},
	} {
		var stdout, stderr bytes.Buffer
		cmd := exec.Command("/bin/sh", "-c", limitOutput, strconv.Itoa(5), "sh", "-c", c.script, "$x y")
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("input"), &stdout, &stderr
		err := cmd.Run()
		if got := fmt.Sprintf("%s|%s|%d", &stdout, &stderr, cmd.ProcessState.ExitCode()); got != c.want {
			t.Errorf("%s: got %q (%v), want %q", c.script, got, err, c.want)
		}
	}
}

// scriptedAgent gives its answers in turn and repeats the last one. An answer that is not JSON is an error.
func scriptedAgent(calls *[]string, answers ...string) agentCaller {
	return func(_ context.Context, command string) (string, error) {
		answer := answers[min(len(*calls), len(answers)-1)]
		*calls = append(*calls, command)
		if !json.Valid([]byte(answer)) {
			return "", errors.New(answer)
		}
		return `{"return":` + answer + `}`, nil
	}
}

// A program is started a second time only if the first attempt certainly ran nothing.
func TestExec_HandlesTheAgentsAnswers(t *testing.T) {
	const started, running, ended = `{"pid":7}`, `{"exited":false}`, `{"exited":true,"exitcode":2,"out-data":"aGk="}`
	for name, c := range map[string]struct {
		answers []string
		starts  int
		want    string
		err     error
	}{
		"ends":         {[]string{started, running, ended}, 1, "2 hi false", nil},
		"signal":       {[]string{started, `{"exited":true,"signal":9}`}, 1, "137  false", nil},
		"frozen":       {[]string{started, "Command guest-exec-status has been disabled", ended}, 1, "2 hi false", nil},
		"busy":         {[]string{started, "Guest agent is not responding", ended}, 1, "2 hi false", nil},
		"no shell":     {[]string{"Failed to execute helper program", started, ended}, 2, "2 hi false", nil},
		"times out":    {[]string{started, running}, 1, "-1  true", nil},
		"no program":   {[]string{"Failed to execute child process secret"}, 2, "0  false", guestexec.ErrNoStart},
		"disabled":     {[]string{"Command guest-exec has been disabled"}, 1, "0  false", guestexec.ErrRefused},
		"silent":       {[]string{"Guest agent is not responding"}, 1, "0  false", guestexec.ErrNoReply},
		"guest reboot": {[]string{started, "PID 7 does not exist"}, 1, "0  false", guestexec.ErrNoReply},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls []string
			res, err := execThrough(t.Context(), guestexec.Request{Command: []string{"secret"}}, scriptedAgent(&calls, c.answers...))
			got, starts := fmt.Sprintf("%d %s %t", res.ExitCode, res.Stdout, res.TimedOut), strings.Count(strings.Join(calls, ""), `"guest-exec"`)
			if got != c.want || starts != c.starts || !errors.Is(err, c.err) || agentSaid(err, "secret") {
				t.Errorf("%s: got %q and %v after %d starts", name, got, err, starts)
			}
		})
	}
}

// The answer comes from the guest, which may send anything.
func FuzzExecAnswer(f *testing.F) {
	f.Add(`{"return":{"exited":true,"exitcode":2,"out-data":"aGk="}}`)
	f.Fuzz(func(t *testing.T, answer string) {
		var status execStatus
		agent := agentCaller(func(context.Context, string) (string, error) { return answer, nil })
		if agent.call(t.Context(), "guest-exec-status", nil, &status) == nil && len(status.result().Stdout) > guestexec.MaxOutputBytes {
			t.Error("the output exceeds its limit")
		}
	})
}
