package tidy

import (
	"slices"
	"strings"
	"testing"
)

// maxDocWords limits the hand-written Markdown files, counted as "wc -w" does.
const maxDocWords = 127_000

var generatedPages = []string{"docs/reference/commands.md", "docs/reference/metrics.md", "docs/reference/settings.md"}

func TestDocs_StayWithinTheirWordBudget(t *testing.T) {
	words := 0
	for name, text := range textFiles(t, isMarkdown) {
		if !slices.Contains(generatedPages, name) {
			words += len(strings.Fields(text))
		}
	}
	if words > maxDocWords {
		t.Errorf("the hand-written docs have %d words, and the limit is %d: remove what is outdated or stated twice",
			words, maxDocWords)
	}
}
