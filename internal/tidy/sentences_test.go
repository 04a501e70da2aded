package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sentenceReaders are the files that may match the product's own sentences, with the reason.
var sentenceReaders = map[string]string{
	"cluster/state_migrate.go":          "earlier releases stored some facts only as sentences",
	"httpapi/clusterapi/disk_copies.go": "the prefix cluster.RecoveryFailed is part of the stored format",

	// These only change how a message is shown, and show any other as it is.
	"client/quota_words.go":                   "it rewords Nova's sentence, which is part of OpenStack's API",
	"web/src/api/plainWords.ts":               "it rewords the sentences of OpenStack's API, and gives sizes their units",
	"web/src/api/networkErrors.ts":            "it rewords the sentences of Neutron and Octavia for plainWords.ts",
	"web/src/components/Message.tsx":          "it turns a command into a link",
	"web/src/pages/aggregates/Aggregates.tsx": "it shortens Nova's sentence",
}

// sharedPhrases are words of other programs and formats, and values of fields, that the product also writes.
var sharedPhrases = []string{"PRIVATE KEY", "PUBLIC KEY", "BEGIN SSH", "negative serial number", "ct timeout", "shut off", "not ready"}

var (
	matcher = regexp.MustCompile(`^(strings\.(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index|Replace|ReplaceAll)|regexp\.MustCompile)$`)

	// textField matches the expressions that have a sentence for people.
	textField = regexp.MustCompile(`\.(Message|Fault|Note|Why|Error\(\))$`)

	// ownError matches the text of one of the product's error values, and a constant of cluster.
	ownError = regexp.MustCompile(`^((repository|store|peer|virt|cluster)\.)?[Ee]rr[A-Z]\w*\.Error\(\)$|^cluster\.[A-Z]\w*$`)

	phrase = regexp.MustCompile(`[A-Za-z]{2,}( [A-Za-z]+)* [A-Za-z]{2,}`)

	// webPattern matches the first argument of a string's search, and a regular expression.
	webPattern = regexp.MustCompile(`\.(?:includes|startsWith|endsWith|indexOf)\("([^"]*)"|(?:[(=\[!]|^)\s*/((?:[^/*>\\\s]|\\.)(?:[^/\\\n]|\\.)*)/[gimsu]*\s*[.,;)]`)
)

// A sentence can be reworded at any time, and can have a user's text in it. So no code looks for words that the
// product writes itself. It may match what libvirt, Ceph or another program says.
func TestSentences_AreNotMatched(t *testing.T) {
	written, patterns := productPhrases(t)
	for name, text := range textFiles(t, func(name string) bool { return strings.HasPrefix(name, "web/src/") && strings.Contains(name, ".ts") }) {
		for i, line := range strings.Split(text, "\n") {
			for _, m := range webPattern.FindAllStringSubmatch(line, -1) {
				patterns[name+":"+strconv.Itoa(i+1)] += m[1] + m[2] + "|"
			}
		}
	}
	var problems []string
	for _, at := range slices.Sorted(maps.Keys(patterns)) {
		if file, _, _ := strings.Cut(at, ":"); sentenceReaders[file] != "" {
			continue
		}
		for _, words := range phrase.FindAllString(patterns[at], -1) {
			if strings.Contains(written, words) && !slices.Contains(sharedPhrases, words) {
				problems = append(problems, at+": "+words)
			}
		}
	}
	reportAll(t, problems, "Decide by a field: give the refusal a cluster.Cause, or the record or the response a code.")
}

// productPhrases returns the text that the product writes, and by their places the texts that it looks for.
// The files of the simulated hypervisor write as other programs do.
func productPhrases(t *testing.T) (string, map[string]string) {
	const byValue = "the text of a value"
	written, patterns := []string{byValue}, map[string]string{}
	for _, s := range sources(t) {
		if !s.product() || below(s.folder, "virt/sim") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			var subject, pattern ast.Expr
			switch n := n.(type) {
			case *ast.CallExpr:
				if matcher.MatchString(types.ExprString(n.Fun)) {
					subject, pattern = n.Args[0], n.Args[min(1, len(n.Args)-1)]
				}
			case *ast.BinaryExpr:
				if (n.Op == token.EQL || n.Op == token.NEQ) && textField.MatchString(types.ExprString(n.X)) {
					subject, pattern = n.X, n.Y
				}
			case *ast.BasicLit:
				if text, ok := stringValue(n); ok {
					written = append(written, text)
				}
			}
			if pattern == nil {
				return true
			}
			text, literal := stringValue(pattern)
			if _, call := n.(*ast.CallExpr); call && textField.MatchString(types.ExprString(subject)) && ownError.MatchString(types.ExprString(pattern)) {
				text = byValue
			}
			patterns[s.at(n.Pos())] += text + "|"
			return !literal
		})
	}
	return strings.Join(written, "\n"), patterns
}
