package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// field is a value in a JSON object, with the keys that lead to it.
type field struct {
	path   string
	values []string
}

// printFields prints a JSON object that has no columns of its own as printOne would. Each nested
// value gets a line, so a field that the API gains appears without a change here.
func printFields(p printer, object json.RawMessage) error {
	d := json.NewDecoder(bytes.NewReader(object))
	d.UseNumber()
	fields, err := readFields(d, "", nil)
	if err != nil {
		return err
	}
	var columns []column[struct{}]
	for _, f := range fields {
		lines := f.values
		if !slices.ContainsFunc(lines, func(text string) bool { return strings.Contains(text, " ") }) {
			lines = []string{strings.Join(lines, ", ")}
		}
		for _, text := range lines {
			columns = append(columns, column[struct{}]{fieldTitle(f.path), f.path, func(struct{}) any { return text }})
		}
	}
	return printOne(p, columns, struct{}{})
}

// readFields appends the values in the decoder's next JSON value, in their order.
func readFields(d *json.Decoder, path string, all []field) ([]field, error) {
	token, err := d.Token()
	if _, nested := token.(json.Delim); err != nil || !nested {
		if last := len(all) - 1; last >= 0 && all[last].path == path {
			all[last].values = append(all[last].values, cell(token))
			return all, err
		}
		return append(all, field{path, []string{cell(token)}}), err
	}
	for err == nil && d.More() {
		below := path
		if token == json.Delim('{') {
			key, err := d.Token()
			if err != nil {
				return nil, err
			}
			below = strings.TrimSpace(path + " " + cell(key))
		}
		all, err = readFields(d, below, all)
	}
	if err == nil {
		_, err = d.Token() // the closing bracket
	}
	return all, err
}

var titleWords = map[string]string{
	"id": "ID", "mib": "MiB", "gib": "GiB", "vcpus": "vCPUs", "cpu": "CPU", "kvm": "KVM", "mtu": "MTU", "mtus": "MTUs", "bmc": "BMC", "qemu": "QEMU",
}

func fieldTitle(path string) string {
	words := strings.Fields(strings.ReplaceAll(path, "_", " "))
	for i, word := range words {
		if i == 0 {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
		words[i] = cmp.Or(titleWords[word], words[i])
	}
	return strings.Join(words, " ")
}
