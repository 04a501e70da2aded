package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

//go:embed sweep.txt
var sweepText string

// step is one line of sweep.txt, which describes the format.
type step struct {
	scope string // "one", "all" or "-"
	words []string
}

func (s step) String() string { return strings.Join(s.words, " ") }

// block is a list of steps that leaves a cloud much as it found it.
type block struct {
	kind  string // "repeat", "once", "untimed", or the name by which the generator runs it
	steps []step
}

type script []block

var sweepScript = sync.OnceValue(func() (all script) {
	for line := range strings.Lines(sweepText) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0] == "#":
		case words[0][0] == '[':
			all = append(all, block{kind: strings.Trim(words[0], "[]")})
		default:
			last := &all[len(all)-1]
			last.steps = append(last.steps, step{words[0], words[1:]})
		}
	}
	return all
})

func (s script) block(kind string) block {
	return s[slices.IndexFunc(s, func(b block) bool { return b.kind == kind })]
}

// cost is what one operation took.
type cost struct {
	nodes, command time.Duration // CPU time
	memory         float64       // the most bytes that the command held
}

func (c cost) cpu() time.Duration { return c.nodes + c.command }

func (c *sweepCloud) runBlock(ctx context.Context, b block) error {
	for _, s := range b.steps {
		if _, err := c.run(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// run takes one step, and returns its cost.
func (c *sweepCloud) run(ctx context.Context, s step) (spent cost, err error) {
	words, save := slices.Clone(s.words), ""
	if at := slices.Index(words, ">"); at >= 0 {
		words, save = words[:at], words[at+1]
	}
	for i := range words {
		words[i] = os.Expand(words[i], func(name string) string { return c.vars[name] })
	}
	site := c
	if words[0] == "second" {
		if c.second == nil {
			if c.second, err = newEmptyCloud(ctx, c.options); err != nil {
				return spent, err
			}
		}
		site, words = c.second, words[1:]
	}
	var output []byte
	used, err := site.cpuDuring(func() (err error) {
		output, err = site.perform(ctx, words, &spent)
		return err
	})
	if err != nil {
		return spent, fmt.Errorf("%.100s: %w", s, err)
	}
	for _, one := range used {
		spent.nodes += one
	}
	if save != "" {
		c.vars[save], err = firstID(output)
	}
	return spent, err
}

func (c *sweepCloud) perform(ctx context.Context, words []string, spent *cost) ([]byte, error) {
	switch words[0] {
	case "GET", "POST", "PUT", "PATCH", "DELETE":
		var body any
		var answer []byte
		if len(words) > 2 {
			body = json.RawMessage(strings.Join(words[2:], " "))
		}
		err := c.user.send(ctx, words[0], words[1], body, &answer)
		return answer, err
	case "idle":
		d, err := time.ParseDuration(words[1])
		return nil, cmp.Or(err, sleep(ctx, d))
	case "mkdir":
		return nil, os.Mkdir(words[1], 0o700)
	case "write":
		return nil, os.WriteFile(words[1], []byte(strings.Join(words[2:], " ")), 0o600)
	case "until-empty", "until-listed":
		return nil, c.awaitList(ctx, words[1], words[0] == "until-empty")
	}
	return c.command(ctx, words, spent)
}

// command runs the program as an administrator whose current project is the cloud's.
func (c *sweepCloud) command(ctx context.Context, args []string, spent *cost) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if at := slices.Index(args, "@servers"); at >= 0 {
		ids, err := c.listIDs(ctx, "/compute/v2.1/servers?tags=bulk")
		if err != nil {
			return nil, err
		}
		args = slices.Replace(args, at, at+1, ids...)
	}
	var stdout, stderr bytes.Buffer
	cmd, login := exec.CommandContext(ctx, c.options.binary, args...), c.user.login
	project := sweepProject
	if c.user == c.admin {
		project = login.Auth.Scope.ProjectName
	}
	cmd.Env = []string{"HOME=" + filepath.Join(c.dir, "home"), "OS_AUTH_URL=" + c.user.url + "/identity/v3",
		"OS_CACERT=" + filepath.Join(c.Nodes[0].Dir, "ca.pem"),
		"OS_USERNAME=" + login.Auth.Username, "OS_PASSWORD=" + login.Auth.Password, "OS_PROJECT_NAME=" + project,
		"OS_USER_DOMAIN_NAME=Default", "OS_PROJECT_DOMAIN_NAME=Default"}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !judges(args) || cmd.ProcessState.ExitCode() != 1) {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()[max(0, stderr.Len()-600):]))
	}
	spent.command = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	spent.memory = float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10)
	return stdout.Bytes(), nil
}

// judges reports whether a command's exit status is its verdict on the cloud.
func judges(args []string) bool {
	line := strings.Join(args, " ")
	return slices.ContainsFunc([]string{"status", "cluster check", "cluster protect", "backup missing", "standby activate"}, func(name string) bool { return strings.HasPrefix(line, name) })
}

// listIDs returns the IDs on all pages of a list of servers.
func (c *sweepCloud) listIDs(ctx context.Context, path string) (ids []string, err error) {
	for marker := ""; ; marker = "&marker=" + ids[len(ids)-1] {
		var page struct{ Servers []struct{ ID string } }
		if err := c.user.get(ctx, path+marker, &page); err != nil || len(page.Servers) == 0 {
			return ids, err
		}
		for _, s := range page.Servers {
			ids = append(ids, s.ID)
		}
	}
}

// awaitList waits until a list has no records, or until it has some.
func (c *sweepCloud) awaitList(ctx context.Context, path string, empty bool) error {
	return poll(ctx, c.Nodes[0], func() error {
		var answer []byte
		if err := c.user.get(ctx, path, &answer); err != nil {
			return err
		}
		if _, err := firstID(answer); (err != nil) != empty {
			return cmp.Or(sleep(ctx, activePoll), fmt.Errorf("%s still answers %.100s", path, answer))
		}
		return nil
	})
}

// firstID returns what names the first record of a JSON answer, which is a list or one record. Other text is its own name.
func firstID(answer []byte) (string, error) {
	var next any
	if json.Unmarshal(answer, &next) != nil {
		return string(answer), nil
	}
	for queue := []any{next}; len(queue) > 0; queue = queue[1:] {
		switch value := queue[0].(type) {
		case []any:
			queue = append(queue, value[:min(1, len(value))]...)
		case object:
			for _, key := range []string{"id", "uuid", "request_id", "port_id", "alias", "namespace", "secret_ref", "host_name", "name"} {
				if id, ok := value[key]; ok && id != nil {
					return filepath.Base(fmt.Sprint(id)), nil
				}
			}
			for _, key := range slices.Sorted(maps.Keys(value)) {
				if !strings.HasSuffix(key, "links") {
					queue = append(queue, value[key])
				}
			}
		}
	}
	return "", fmt.Errorf("the answer has no record: %.100s", answer)
}
