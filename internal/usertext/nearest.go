package usertext

import "strings"

// Nearest returns the first of the known names that needs the fewest edits to become a text, whatever
// its case, and their number. known must not be empty.
func Nearest(text string, known []string) (name string, edits int) {
	text = strings.ToLower(strings.TrimSpace(text))
	for i, candidate := range known {
		if n := editDistance(text, strings.ToLower(candidate)); i == 0 || n < edits {
			name, edits = candidate, n
		}
	}
	return name, edits
}

// editDistance is the Levenshtein distance of two texts, in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
