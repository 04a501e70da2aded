package cli

import (
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
	"golang.org/x/term"

	"github.com/kilonova/kilonova/internal/terminal"
)

// The forms in which commands print what they found. Only lists take the last two.
const (
	asTable = "table"
	asJSON  = "json"
	asYAML  = "yaml"
	asCSV   = "csv"
	asWide  = "wide"
)

var outputFormats = []string{asTable, asJSON, asYAML, asCSV, asWide}

const outputUsage = "output format: table, json or yaml, and for lists also csv or wide"

// defaultWidth is assumed for a terminal that does not report its size.
const defaultWidth = 80

// newPrinter returns the printer that a command's flags ask for.
func newPrinter(cmd *cobra.Command) (printer, error) {
	p := printer{to: cmd.OutOrStdout(), notes: cmd.ErrOrStderr(), format: asTable}
	if flag := cmd.Flag("output"); flag != nil {
		p.format = flag.Value.String()
	}
	isList := cmd.Flag(columnsFlag) != nil
	switch {
	case !slices.Contains(outputFormats, p.format):
		return p, usagef("--output %q is not table, json, yaml, csv or wide", p.format)
	case !isList && (p.format == asCSV || p.format == asWide):
		return p, usagef("--output %s is only for lists: use table, json or yaml", p.format)
	case p.format == asYAML:
		p.to = &yamlWriter{to: p.to}
	case p.format == asTable && terminal.Is(p.to):
		p.width = defaultWidth
		if width, _, err := term.GetSize(int(p.to.(*os.File).Fd())); err == nil && width > 0 {
			p.width = width
		}
	}
	p.json = p.format == asJSON || p.format == asYAML
	if isList {
		p.list = readListFlags(cmd)
	}
	return p, nil
}

// forPeople reports whether the output may differ from the tables that scripts have come to rely on.
func (p printer) forPeople() bool { return p.width > 0 || p.format == asWide }

// say tells the user what a command has done. It writes to standard error, so that the output of a
// script stays the same, and is silent with JSON or YAML.
func (p printer) say(format string, args ...any) {
	if !p.json && p.notes != nil {
		printLine(p.notes, format, args...)
	}
}

// yamlWriter takes one JSON value in each call, and writes it as a YAML document.
type yamlWriter struct {
	to      io.Writer
	started bool
}

func (w *yamlWriter) Write(value []byte) (int, error) {
	var document yaml.Node
	printable := strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`).Replace(string(value))
	if err := yaml.Unmarshal([]byte(printable), &document); err != nil { // JSON is YAML, and a Node keeps the order of keys.
		return 0, err
	}
	if err := useBlockStyle(&document); err != nil {
		return 0, err
	}
	if w.started {
		if _, err := io.WriteString(w.to, "---\n"); err != nil {
			return 0, err
		}
	}
	w.started = true
	encoder := yaml.NewEncoder(w.to)
	encoder.SetIndent(2)
	if err := encoder.Encode(&document); err != nil {
		return 0, err
	}
	return len(value), encoder.Close()
}

// useBlockStyle drops JSON's brackets, and the quotes of strings that no YAML version would misread.
func useBlockStyle(n *yaml.Node) error {
	n.Style = 0
	if text := n.Value; n.Tag == "!!str" {
		if text == "=" || text == "<<" || slices.ContainsFunc([]rune(text), terminal.IsControl) {
			n.Style = yaml.DoubleQuotedStyle
			return nil
		}
		return n.Encode(text)
	}
	for _, child := range n.Content {
		if err := useBlockStyle(child); err != nil {
			return err
		}
	}
	return nil
}

// objects returns the columns of each item as a JSON object.
func objects[T any](columns []column[T], items []T) ([]json.RawMessage, error) {
	all := make([]json.RawMessage, 0, len(items))
	for _, item := range items {
		o, err := object(columns, item)
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}
