package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// readPlan reads and checks an answer file.
func readPlan(path string, m machine) (*plan, error) {
	values, err := usertext.ReadYAML(path, usertext.RefuseDuplicates, "root-password")
	if err != nil {
		return nil, err
	}
	p, answers := &plan{machine: m}, map[string]string{}
	questions := append(p.questions(), question{key: "erase", standard: "no", set: func(text string) error {
		erase, err := usertext.Bool(text)
		return cmp.Or(err, p.checkUnattended(usertext.Trim(answers["disk"]), erase))
	}})
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.ContainsFunc(questions, func(q question) bool { return q.key == key }) {
			return nil, fmt.Errorf("%s has the unknown key %q", answersFile, key)
		}
	}
	for _, q := range questions {
		if answers[q.key], err = textOf(values[q.key]); err == nil {
			err = q.answer(answers[q.key])
		}
		if err != nil {
			return nil, fmt.Errorf("%s in %s: %w", q.key, answersFile, err)
		}
	}
	if p.passwordHash == "" && len(p.sshKeys) == 0 {
		return nil, fmt.Errorf("%s needs root-password, root-password-hash or ssh-keys", answersFile)
	}
	return p, nil
}

// textOf returns a YAML value as text, with a line for each item of a list.
func textOf(value any) (string, error) {
	items, isList := value.([]any)
	if !isList && value != nil {
		items = []any{value}
	}
	var lines []string
	for _, item := range items {
		line, ok := item.(string)
		if !ok {
			return "", errors.New("it must be a text or a list of texts")
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n"), nil
}

// checkUnattended refuses to erase what nobody may have meant to. name is how the file names the disk.
func (p *plan) checkUnattended(name string, erase bool) error {
	stable := name == p.disk.Serial || strings.HasPrefix(name, "/dev/disk/by-id/") || strings.HasPrefix(name, "/dev/disk/by-path/")
	others := slices.ContainsFunc(p.machine.disks, func(d disk) bool { return d.Path != p.disk.Path && d.unusable() == "" })
	switch {
	case p.disk.hasKilonova(): // The media may have been left in the host.
		return fmt.Errorf("%s already has Kilonova, and is erased only if you confirm that at the console", p.disk.Path)
	case p.disk.hasData() && !erase:
		return fmt.Errorf(`%s has data, and is erased only with "erase: yes"`, p.disk.Path)
	case others && !stable:
		return fmt.Errorf("%q may be another disk at each boot: name the disk by its serial number or by a link in /dev/disk/by-id", name)
	}
	return nil
}
