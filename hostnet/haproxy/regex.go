package haproxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// ErrPolicySkipped is in the error of an Apply that has applied everything except some L7 policies.
var ErrPolicySkipped = errors.New("its L7 policy has no effect until the rule is changed")

// usablePolicies returns s without the policies that have a regular expression which HAProxy refuses,
// so that they do not block other changes. The error names the first such expression. A policy that
// rejects requests is never skipped: HAProxy then keeps the configuration that it has.
func (p *Process) usablePolicies(ctx context.Context, s *spec.Balancer) (usable *spec.Balancer, skipped error) {
	p.judgeRegexes(ctx, s)
	isRefused := func(c spec.Condition) bool {
		refused := c.Compare == "REGEX" && p.refused[comparedText(c)]
		if refused && skipped == nil {
			skipped = fmt.Errorf("HAProxy refuses the regular expression '%s': %w", c.Value, ErrPolicySkipped)
		}
		return refused
	}
	next := *s
	next.Listeners = slices.Clone(s.Listeners)
	for i, l := range s.Listeners {
		if l.Proxy != nil {
			proxy := *l.Proxy
			proxy.Policies = slices.DeleteFunc(slices.Clone(proxy.Policies), func(x spec.Policy) bool {
				return !rejects(x) && slices.ContainsFunc(x.Conditions, isRefused)
			})
			next.Listeners[i].Proxy = &proxy
		}
	}
	return &next, skipped
}

// judgeRegexes brings p.refused up to date. It runs HAProxy only if s has a new expression.
func (p *Process) judgeRegexes(ctx context.Context, s *spec.Balancer) {
	known, fresh := map[string]bool{}, map[string]bool{}
	for _, l := range s.Listeners {
		if l.Proxy == nil {
			continue
		}
		for _, policy := range l.Proxy.Policies {
			for _, c := range policy.Conditions {
				text := comparedText(c)
				if refused, ok := p.refused[text]; ok {
					known[text] = refused
				} else if c.Compare == "REGEX" {
					fresh[text] = true
				}
			}
		}
	}
	p.refused = known
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	p.bisect(ctx, s, slices.Sorted(maps.Keys(fresh)))
}

// bisect records which expressions HAProxy refuses. After any other failure they stay unknown, and
// so in the configuration.
func (p *Process) bisect(ctx context.Context, s *spec.Balancer, regexes []string) {
	if len(regexes) == 0 {
		return
	}
	err := p.compile(ctx, s, regexes)
	switch exit, ran := errors.AsType[*exec.ExitError](err); {
	case err == nil:
		for _, text := range regexes {
			p.refused[text] = false
		}
	case !ran || exit.ExitCode() != 1 || p.compile(ctx, s, nil) != nil:
	case len(regexes) == 1:
		p.refused[regexes[0]] = true
	default:
		p.bisect(ctx, s, regexes[:len(regexes)/2])
		p.bisect(ctx, s, regexes[len(regexes)/2:])
	}
}

// compile has HAProxy check a configuration that has only the expressions. It opens no socket.
func (p *Process) compile(ctx context.Context, s *spec.Balancer, regexes []string) error {
	path, err := program()
	if err != nil {
		return err
	}
	text := []byte("global\n\tmaxconn 1\nfrontend check\n\tmode http\n\tbind 127.0.0.1:80\n\ttimeout client 1s\n")
	for _, regex := range regexes {
		text = fmt.Appendf(text, "\tacl any path -m reg -- %s\n", word(regex))
	}
	file := filepath.Join(p.dir, checkName)
	if err := errors.Join(os.MkdirAll(p.dir, 0o700), os.WriteFile(file, text, 0o600)); err != nil {
		return err
	}
	args := append(confinement(s), path, "-c", "-f", file)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	return cmd.Run()
}
