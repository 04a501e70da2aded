package tidy

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// maxManualWords limits what every user reads: the README, and the pages that the manual's index lists under
// "The manual". They are counted as "wc -w" does.
const maxManualWords = 12_000

func TestDocs_StayWithinTheirWordBudget(t *testing.T) {
	const folder = "docs/operations/"
	pages := textFiles(t, isMarkdown)
	_, index, _ := strings.Cut(pages[folder+"README.md"], "\n## The manual\n")
	index, _, _ = strings.Cut(index, "\n## ")
	links := regexp.MustCompile(`\]\(([a-z-]+\.md)\)`).FindAllStringSubmatch(index, -1)
	words := len(strings.Fields(pages["README.md"]))
	for _, link := range links {
		words += len(strings.Fields(pages[folder+link[1]]))
	}
	if len(links) == 0 || words > maxManualWords {
		t.Errorf("the README and the %d pages of the manual have %d words, and the limit is %d: move details to a page for look-up",
			len(links), words, maxManualWords)
	}
}

// A list gets renumbered, and a reference from elsewhere then silently means another step. So only
// the section that has the list may name the numbers of its items.
func TestDocs_NameStepNumbersOnlyBesideTheirList(t *testing.T) {
	heading := regexp.MustCompile(`(?m)^#+ `)
	reference := regexp.MustCompile(`(?i)\b(?:step|point)s?\s+(?:\d+(?:,|\s+and|\s+or|\s+to)\s+)*(\d+)\b`)
	var problems []string
	for name, text := range textFiles(t, isMarkdown) {
		for _, section := range heading.Split(codeBlock.ReplaceAllStringFunc(text, blank), -1) {
			title, _, _ := strings.Cut(section, "\n")
			for _, m := range reference.FindAllStringSubmatch(section, -1) {
				if !strings.Contains(section, "\n"+m[1]+". ") {
					problems = append(problems, fmt.Sprintf("%s, %q: %s", name, title, m[0]))
				}
			}
		}
	}
	reportAll(t, problems, "These sections have no such item. Refer to the step by a link or a name.")
}

// The comment of package node is the map of its subpackages, so a new one must be added to it.
func TestDocs_NodeListsItsPackages(t *testing.T) {
	doc, err := os.ReadFile("node/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	folders, err := os.ReadDir("node")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		listed := regexp.MustCompile(`(?m)^//   - (\w+, )*` + folder.Name() + `[,:]`)
		if folder.IsDir() && folder.Name() != "testdata" && !listed.Match(doc) {
			t.Errorf("node/doc.go does not list node/%s: add it to the line of its subject", folder.Name())
		}
	}
}
