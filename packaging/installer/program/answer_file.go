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
	p := newPlan(m)
	questions := append(p.questions(), question{key: "erase", standard: "no", set: func(text string) error {
		erase, err := usertext.Bool(text)
		return cmp.Or(err, p.storage.checkUnattended(erase))
	}})
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.ContainsFunc(questions, func(q question) bool { return q.key == key }) {
			return nil, fmt.Errorf("%s has the unknown key %q", answersFile, key)
		}
	}
	for _, q := range questions {
		text, err := textOf(values[q.key])
		if pools, ok := values[q.key].(map[string]any); ok && q.key == "pools" {
			text, err = poolsText(pools)
		}
		if err == nil {
			err = q.answer(text)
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

// poolsText turns a mapping from pools to their disks into the form that the dialog takes.
func poolsText(pools map[string]any) (string, error) {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		disks, err := textOf(pools[name])
		if err != nil {
			return "", err
		}
		items = append(items, name+"="+strings.ReplaceAll(disks, "\n", "+"))
	}
	return strings.Join(items, "\n"), nil
}
