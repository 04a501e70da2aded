package l7value

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// maxInstructions keeps a pattern within the 64 KiB that PCRE2 compiles to. A class takes 33 bytes.
const maxInstructions = 1600

// The parts of an expression that RE2 has accepted.
const (
	literalRun = `\\Q.*?(?:\\E|$)`
	escape     = `\\[pPx]\{[^}]*\}|\\[0-7]{1,3}|\\[pP]?.`
	named      = `\[:\^?[a-z]+:\]`
	repeat     = `[*+?]|\{(?:\d+(?:,\d*)?|,\d+)\}`
)

var (
	token       = lazyregexp.New(literalRun + `|` + escape + `|\[\^?\]?(?:` + named + `|\\.|[^\]])*\]|\(\?P?<\w+>|\(\?[imsU-]*\)|` + repeat + `|.`)
	classMember = lazyregexp.New(escape + `|` + named + `|.`)

	isRepeat    = lazyregexp.New(`^(?:` + repeat + `)$`)
	isEmpty     = lazyregexp.New(`^(?:[$^]|\\[AbBz]|\(\?[imsU-]*\))$`)
	isSet       = lazyregexp.New(`^(?:\\[dDsSwWpPv]|\[:)`)
	isPOSIX     = lazyregexp.New(`^\[(?::.*:|\..*\.|=.*=)\]$|^\[.*(?:\[\..*\.|\[=.*=|-\[:.*:)\]$`)
	isNotByte   = lazyregexp.New(`^\\(?:x\{0*[1-9a-fA-F][[:xdigit:]]{2,}\}|[4-7][0-7]{2}|[pP]\{\^?[^}^]{3,}\})$`)
	groupName   = lazyregexp.New(`^[A-Za-z_]\w{0,31}$`)
	isOddRepeat = lazyregexp.New(`^\{(?:,|0\d|\d+,0\d)`)
)

// checkRegex accepts an expression that is valid for both RE2 and PCRE2. The API's node need not have
// HAProxy, so this parses with RE2 and knows where PCRE2 is stricter.
func checkRegex(text string) error {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return fmt.Errorf("it is not a valid regular expression: %w", err)
	}
	problem := pcreProblem(token.FindAllString(text, -1))
	names := parsed.CapNames()
	for i, name := range names {
		if name != "" && (!groupName.MatchString(name) || slices.Contains(names[:i], name)) {
			problem = fmt.Sprintf("the group name %q must be unique, begin with a letter and have at most 32 characters", name)
		}
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxInstructions {
		problem = "its repetitions are too large"
	}
	if problem != "" {
		return fmt.Errorf("HAProxy cannot use this regular expression: %s", problem)
	}
	return nil
}

func pcreProblem(tokens []string) string {
	tokens = slices.DeleteFunc(tokens, func(t string) bool { return t == `\Q\E` })
	for i, t := range tokens {
		members := []string{t}
		if t[0] == '[' && len(t) > 2 {
			members = classMember.FindAllString(strings.TrimPrefix(t[1:len(t)-1], "^"), -1)
		}
		switch {
		case isRepeat.MatchString(t) && (i == 0 || isEmpty.MatchString(tokens[i-1])):
			return fmt.Sprintf("%s follows nothing that can be repeated", t)
		case isOddRepeat.MatchString(t):
			return fmt.Sprintf("%s needs a minimum, and no leading zeros", t)
		case isPOSIX.MatchString(t):
			return fmt.Sprintf("%s is not a set of characters; a named class is written as [[:alpha:]]", t)
		}
		for j, m := range members {
			if isNotByte.MatchString(m) {
				return fmt.Sprintf("it compares bytes, and %s is not one", m)
			}
			if m == "-" && j > 0 && j+1 < len(members) && (isSet.MatchString(members[j-1]) || strings.HasPrefix(members[j+1], "[:")) {
				return fmt.Sprintf(`a class cannot be part of a range, so write the hyphen in %s as \-`, t)
			}
		}
	}
	return ""
}
