package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// readCephFile reads a text file of Ceph's, or standard input for "-".
func readCephFile(stdin io.Reader, path string) (string, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		stdin = f
	}
	b, err := io.ReadAll(io.LimitReader(stdin, usertext.MaxFileSize+1))
	if err != nil {
		return "", err
	}
	if len(b) > usertext.MaxFileSize {
		return "", fmt.Errorf("%s is larger than 1 MiB", path)
	}
	b, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	return string(b), err
}

// parseCephINI reads ceph.conf or a keyring into values by section and name. As in Ceph, spaces,
// underscores and hyphens in a name are the same, and the last value of a name counts.
func parseCephINI(text string) map[string]map[string]string {
	sections, section := map[string]map[string]string{}, "global"
	text = strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(text)
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, "["); ok {
			section, _, _ = strings.Cut(rest, "]")
			section = strings.TrimSpace(section)
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if !ok || strings.ContainsAny(name, "#;") {
			continue
		}
		value = strings.TrimSpace(value)
		if value != "" && (value[0] == '"' || value[0] == '\'') {
			value, _, _ = strings.Cut(value[1:], value[:1])
		} else if comment := strings.IndexAny(value, "#;"); comment >= 0 {
			value = strings.TrimSpace(value[:comment])
		}
		if sections[section] == nil {
			sections[section] = map[string]string{}
		}
		words := strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune(" \t_-", r) })
		sections[section][strings.Join(words, " ")] = value
	}
	return sections
}

// readCephMonitors returns the monitors that a ceph.conf names.
func readCephMonitors(stdin io.Reader, path string) ([]string, error) {
	text, err := readCephFile(stdin, path)
	if err != nil {
		return nil, err
	}
	conf := parseCephINI(text)
	for _, section := range []string{"client", "global"} {
		if monitors := splitCephMonitors(conf[section]["mon host"]); len(monitors) > 0 {
			return monitors, nil
		}
	}
	var monitors []string
	for _, section := range slices.Sorted(maps.Keys(conf)) {
		if strings.HasPrefix(section, "mon.") {
			monitors = append(monitors, splitCephMonitors(conf[section]["mon addr"])...)
		}
	}
	if len(monitors) == 0 {
		return nil, fmt.Errorf(`%s has no setting "mon host": use --monitors`, path)
	}
	return monitors, nil
}

var (
	// cephAddressVector is one monitor's addresses: [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0].
	cephAddressVector = lazyregexp.New(`\[\s*(v[12]:[^,\s]+?)\s*(,\s*v[12]:[^,\s]+?\s*)*\]($|[,;\s])`)
	cephAddress       = lazyregexp.New(`^(?:v[12]:)?(?:\[([0-9A-Fa-f:.]+)\]|(.*?))(?:/0)?$`)
)

// splitCephMonitors turns a value of "mon host" into one "host" or "host:port" for each monitor. The
// API refuses what is neither.
func splitCephMonitors(list string) []string {
	var monitors []string
	list = cephAddressVector.ReplaceAllString(list, "$1 ")
	for m := range strings.FieldsFuncSeq(list, func(r rune) bool { return strings.ContainsRune(",; \t\r\n", r) }) {
		monitors = append(monitors, cephAddress.ReplaceAllString(m, "$1$2"))
	}
	return monitors
}

// readCephKey returns a user and its key from a keyring, or from a file with only a key. user may be
// empty. No error quotes the file's content.
func readCephKey(stdin io.Reader, path, user string) (owner, key string, err error) {
	text, err := readCephFile(stdin, path)
	if err != nil {
		return "", "", err
	}
	if words := strings.Fields(text); len(words) == 1 && !strings.HasPrefix(words[0], "[") {
		return user, words[0], nil
	}
	keys := map[string]string{}
	for section, values := range parseCephINI(text) {
		if name, ok := strings.CutPrefix(section, "client."); ok && values["key"] != "" {
			keys[name], owner = values["key"], name
		}
	}
	switch {
	case len(keys) == 0:
		return "", "", fmt.Errorf("%s is neither a keyring nor the output of `ceph auth get-key`", path)
	case user == "" && len(keys) > 1:
		return "", "", fmt.Errorf("%s has the keys of several users: choose one with --user", path)
	case user == "":
		return owner, keys[owner], nil
	case keys[user] == "":
		return "", "", fmt.Errorf("%s has no key for client.%s", path, user)
	}
	return user, keys[user], nil
}
