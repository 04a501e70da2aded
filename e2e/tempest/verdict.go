package main

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// known is a line of expected.txt: tests that fail, or that Tempest skips, or that come out one way or the other, and why they may.
type known struct {
	Tests   *regexp.Regexp // matches the names from their beginning to their end, without "tempest.api."
	Outcome outcome        // failed or skipped; "": any
	Lacks   string         // the feature without which Tempest skips them; "": it is not that
	Reason  string

	Version int    // the only major version of Tempest that it applies to, or 0 for all
	Count   int    // how many tests it covers in a whole run
	Section string // the heading above it
	Line    int
}

const (
	separator = " -> "  // stands between the two parts of a line
	skipMark  = "skip " // begins the lines of tests that are skipped
	anyMark   = "may "  // begins those of tests that come out now so, now otherwise

	lacksMark = "without " // begins those of tests that are skipped because the cloud lacks a feature, whose name follows
)

// versionMark begins a line that applies to one major version of Tempest, such as "v43 ".
var versionMark = regexp.MustCompile(`^v(\d{1,3}) `)

// readExpected reads a list of what is known not to pass. Empty lines and those that begin with "#" say nothing.
func readExpected(r io.Reader) ([]known, error) {
	var all []known
	section := ""
	lines := bufio.NewScanner(r)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if strings.HasPrefix(line, "[") && strings.HasSuffix(line, "]") {
			section = strings.Trim(line, "[]")
			continue
		}
		version := 0
		if mark := versionMark.FindStringSubmatch(line); mark != nil {
			version, _ = strconv.Atoi(mark[1]) // at most three digits
			line = line[len(mark[0]):]
		}
		number, rest, _ := strings.Cut(line, " ")
		count, err := strconv.Atoi(number)
		if err == nil {
			line = strings.TrimSpace(rest)
		}
		tests, reason, ok := strings.Cut(line, separator)
		end, lacks := failed, ""
		if rest, marked := strings.CutPrefix(tests, lacksMark); marked {
			lacks, tests, _ = strings.Cut(rest, " ")
			end = skipped
		} else if rest, marked := strings.CutPrefix(tests, skipMark); marked {
			tests, end = rest, skipped
		} else if rest, marked := strings.CutPrefix(tests, anyMark); marked {
			tests, end = rest, ""
		}
		if !ok || strings.TrimSpace(tests) == "" || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("line %d: want TESTS%sREASON, maybe with %q, %q or %q before", n, separator, skipMark, anyMark, lacksMark+"FEATURE ")
		}
		re, err := regexp.Compile(`^tempest\.api\.(?:` + strings.TrimSpace(tests) + `)$`)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		all = append(all, known{re, end, lacks, strings.TrimSpace(reason), version, count, section, n})
	}
	return all, lines.Err()
}

// forVersion returns the entries that apply to a major version of Tempest.
func forVersion(list []known, version int) []known {
	return slices.DeleteFunc(slices.Clone(list), func(k known) bool { return k.Version != 0 && k.Version != version })
}

// entryFor returns the index of the first entry that speaks of a result, or -1.
func entryFor(r result, list []known) int {
	return slices.IndexFunc(list, func(k known) bool {
		return k.Tests.MatchString(r.Name) && (k.Outcome == "" || k.Outcome == r.Outcome || r.Outcome == passed)
	})
}

// judge compares results with what is known not to pass, and says what differs. In a whole run, where every test of the
// list took part, an entry that no result bears out is a difference too.
func judge(results []result, list []known, whole bool) []string {
	var wrong []string
	used := make([]bool, len(list))
	for _, r := range results {
		i := entryFor(r, list)
		if i >= 0 {
			used[i] = true
		}
		switch {
		case r.Outcome == failed && i < 0:
			wrong = append(wrong, fmt.Sprintf("%s fails: %s", r.Name, r.cause()))
		case r.Outcome == skipped && i < 0:
			wrong = append(wrong, fmt.Sprintf("%s is skipped: %s", r.Name, r.Detail))
		case r.Outcome == passed && i >= 0 && list[i].Outcome != "":
			wrong = append(wrong, fmt.Sprintf("%s passes now: take it out of expected.txt (%s)", r.Name, list[i].Reason))
		}
	}
	for i, k := range list {
		if whole && !used[i] && k.Outcome != "" {
			wrong = append(wrong, fmt.Sprintf("nothing is %s that expected.txt lists as %s: take it out", k.Outcome, k.Tests))
		}
	}
	return wrong
}

// outdated lists the lines whose feature the cloud has by now: their tests are run, as far as they take part.
func outdated(list []known, serves func(feature string) bool) []string {
	var wrong []string
	for _, k := range list {
		if k.Lacks != "" && serves(k.Lacks) {
			wrong = append(wrong, fmt.Sprintf("the cloud has %s now: take out of expected.txt what is skipped without (%s)", k.Lacks, k.Reason))
		}
	}
	return wrong
}

// tally counts the results of each service, e.g. "compute: 280 passed, 90 failed, 100 skipped".
func tally(results []result) []string {
	counts := map[string]map[outcome]int{}
	var services []string
	for _, r := range results {
		service, _, _ := strings.Cut(strings.TrimPrefix(r.Name, "tempest.api."), ".")
		if counts[service] == nil {
			counts[service] = map[outcome]int{}
			services = append(services, service)
		}
		counts[service][r.Outcome]++
	}
	slices.Sort(services)
	lines := make([]string, 0, len(services))
	for _, s := range services {
		lines = append(lines, fmt.Sprintf("%s: %d passed, %d failed, %d skipped", s, counts[s][passed], counts[s][failed], counts[s][skipped]))
	}
	return lines
}
