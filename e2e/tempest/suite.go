package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"text/template"
	"time"
)

// What Debian's packages run with. Another Python that is earlier in the path does not have them.
const (
	python = "/usr/bin/python3"
	stestr = "/usr/bin/stestr"
)

// suite is Tempest, configured for one cloud.
type suite struct {
	dir    string // its workspace
	caCert string // of whom the nodes' certificates are
	nodes  int    // that are asked
}

// turns is Python's: it gives each worker another node's configuration.
//
//go:embed sitecustomize.py
var turns []byte

//go:embed tempest.conf.tmpl
var confText string

var conf = template.Must(template.New("tempest.conf").Option("missingkey=error").Parse(confText))

// installed tells what is missing of Tempest on this machine; nil: nothing.
func installed(ctx context.Context) error {
	if _, err := exec.LookPath(stestr); err != nil {
		return fmt.Errorf("%w (scripts/deps installs Debian's python3-tempest)", err)
	}
	_, err := testPath(ctx)
	return err
}

// testPath is the directory of the Python package tempest.
func testPath(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, python, "-c", "import importlib.util as u; print(u.find_spec('tempest').submodule_search_locations[0])").Output()
	if err != nil {
		return "", fmt.Errorf("find Tempest (scripts/deps installs it): %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}

// majorVersion returns the first number of the installed Tempest's version.
func majorVersion(ctx context.Context) (int, error) {
	out, err := exec.CommandContext(ctx, python, "-c", "import importlib.metadata as m; print(m.version('tempest'))").Output()
	if err != nil {
		return 0, fmt.Errorf("find Tempest's version (scripts/deps installs Tempest): %w", err)
	}
	major, _, _ := strings.Cut(string(out), ".")
	return strconv.Atoi(major)
}

// newSuite makes a workspace in dir, which must exist.
func newSuite(ctx context.Context, dir string, s *resources) (*suite, error) {
	tests, err := testPath(ctx)
	if err != nil {
		return nil, err
	}
	for i, url := range s.AuthURLs {
		var text strings.Builder
		if err := conf.Execute(&text, struct {
			*resources
			Dir, AuthURL string
		}{s, dir, url}); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("tempest-%d.conf", i)), []byte(text.String()), 0o600); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "sitecustomize.py"), turns, 0o600); err != nil {
		return nil, err
	}
	// A class is run by one worker: what its tests share is made once.
	runner := fmt.Sprintf("[DEFAULT]\ntest_path=%s/test_discover\ntop_dir=%s\ngroup_regex=([^\\.]*\\.)*\n",
		tests, filepath.Dir(tests))
	if err := os.WriteFile(filepath.Join(dir, ".stestr.conf"), []byte(runner), 0o600); err != nil {
		return nil, err
	}
	return &suite{dir: dir, caCert: s.CACert, nodes: len(s.AuthURLs)}, nil
}

// stestr prepares a call of Tempest's test runner.
func (s *suite) stestr(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, stestr, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "TEMPEST_CONFIG_DIR="+s.dir, "PYTHONPATH="+s.dir, "KILONOVA_TEMPEST_NODES="+strconv.Itoa(s.nodes),
		"PYTHONWARNINGS=ignore", "KILONOVA_TEMPEST_CA="+s.caCert)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // its workers are processes too
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// list names the tests that a regular expression finds.
func (s *suite) list(ctx context.Context, regex string) ([]string, error) {
	out, err := s.stestr(ctx, "list", regex).Output()
	if err != nil {
		return nil, fmt.Errorf("list Tempest's tests: %w", err)
	}
	var names []string
	for line := range strings.Lines(string(out)) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), "["); strings.HasPrefix(name, "tempest.api.") {
			names = append(names, name)
		}
	}
	return names, nil
}

// run runs the tests that a regular expression finds, and tells each result as it comes.
func (s *suite) run(ctx context.Context, regex string, workers int, each func(result)) ([]result, error) {
	log, err := os.Create(s.log())
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := s.stestr(ctx, "run", "--concurrency", strconv.Itoa(workers), regex)
	cmd.Stderr = log
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	results, err := readResults(io.TeeReader(out, log), each)
	ended := cmd.Wait() // its status says whether tests failed, which the results say better
	switch {
	case ctx.Err() != nil:
		return results, fmt.Errorf("run Tempest: %w", context.Cause(ctx))
	case err != nil:
		return results, err
	case len(results) == 0:
		return nil, errors.Join(errors.New("no test ran; what stestr said is in "+s.log()), ended)
	}
	return results, nil
}

// log is where everything goes that Tempest prints.
func (s *suite) log() string { return filepath.Join(s.dir, "output.log") }

// asked counts the requests to each address that Tempest has noted in its log.
func (s *suite) asked(addrs ...string) (counts []int, err error) {
	log, err := os.ReadFile(filepath.Join(s.dir, "tempest.log"))
	if err != nil {
		return nil, err
	}
	for _, a := range addrs {
		counts = append(counts, bytes.Count(log, []byte(" https://"+a+":")))
	}
	return counts, nil
}
