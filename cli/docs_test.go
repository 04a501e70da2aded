package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

var (
	// markdownCode matches a fenced block or inline code. Its group marks inline code to skip: a
	// usage line in a heading, and the first after a comment that begins with "<!-- tidy:".
	markdownCode = regexp.MustCompile("(?s)```.*?```|(# |<!-- tidy:[^`]*)?`[^`]+`")
	// docCall matches the program and the rest of its line, where a shell would take the word as a
	// command. So it matches neither "journalctl -u kilonova" nor "/var/lib/kilonova".
	docCall = regexp.MustCompile(`(?m)(?:^|[#$|&;(]|sudo |\w=\S+ |/usr/bin/) *(kilonova [^;)\n]+)`)
	// shortCall matches inline code that may be a command without the program, such as "node init".
	shortCall = regexp.MustCompile(`^([a-z-]+) [a-z-]+(?: |$)`)
	// placeholder matches a flag's value that the reader replaces, such as SIZE.
	placeholder = regexp.MustCompile(`^[A-Z]+$`)
)

// Readers copy commands from the docs, so the command line must take each. None is run. A fenced
// block has whole commands. Inline code may leave out the program, arguments and required flags.
func TestDocs_CommandsParse(t *testing.T) {
	calls := 0
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md", "../web/*.md"} {
		pages, _ := filepath.Glob(pattern)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			calls += checkCalls(t, page, string(text))
		}
	}
	if calls < 500 {
		t.Errorf("found only %d commands", calls)
	}
}

// checkCalls reports the wrong commands of a page, and returns how many commands the page has.
func checkCalls(t *testing.T, page, text string) (calls int) {
	if page == "../CHANGELOG.md" { // Only the newest release's commands must still exist.
		text = strings.Join(strings.SplitAfterN(text, "\n## ", 3)[:2], "")
	}
	for _, at := range markdownCode.FindAllStringSubmatchIndex(text, -1) {
		if at[2] >= 0 {
			continue
		}
		code, fenced := strings.Trim(text[at[0]:at[1]], "`"), strings.HasPrefix(text[at[0]:], "```")
		if !fenced {
			code = strings.Join(strings.Fields(code), " ")
			// Ceph has a program of its own with the name of our command.
			if m := shortCall.FindStringSubmatch(code); m != nil && topLevel[m[1]] != nil && m[1] != "ceph" {
				code = "kilonova " + code
			}
		}
		for _, call := range docCall.FindAllStringSubmatch(strings.ReplaceAll(code, "\\\n", " "), -1) {
			for _, args := range exampleCalls(call[1]) {
				calls++
				if err := parseDocCall(args, fenced); err != nil {
					t.Errorf("%s:%d: kilonova %s: %v", page, strings.Count(text[:at[0]], "\n")+1, strings.Join(args, " "), err)
				}
			}
		}
	}
	return calls
}

// parseDocCall checks a whole command as cobra does, and of any other only what it names.
func parseDocCall(args []string, whole bool) error {
	root := newRootCommand(args...)
	root.InitDefaultCompletionCmd()
	root.SetErr(io.Discard)
	eachCommand(root, acceptUserText)
	cmd, rest, err := root.Find(args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if whole {
		return parseCall(cmd, rest)
	}
	flags := cmd.Flags()
	err = flags.ParseAll(rest, func(f *pflag.Flag, value string) error {
		if placeholder.MatchString(value) {
			f.Changed = true
			return nil
		}
		return flags.Set(f.Name, value)
	})
	switch _, lacksValue := errors.AsType[*pflag.ValueRequiredError](err); {
	case err != nil && !lacksValue:
		return err
	case flags.NArg() == 0:
		return nil
	case !cmd.Runnable():
		return fmt.Errorf("%s has no command %q", cmd.CommandPath(), flags.Arg(0))
	}
	return cmd.ValidateArgs(flags.Args())
}
