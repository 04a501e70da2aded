package main

import (
	"strings"
	"testing"
)

func TestComparison_PairsTheValuesOfEachRound(t *testing.T) {
	var rows []comparison
	for _, round := range [][2]float64{{10, 20}, {100, 50}, {30, 90}, {0, 5}} {
		rows = addRound(rows, []figure{{Name: "create", Unit: "ms", Values: round[:1]}}, true)
		rows = addRound(rows, []figure{{Name: "create", Unit: "ms", Values: round[1:]}}, false)
	}
	var out strings.Builder
	writeComparison(&out, rows)
	_, row, _ := strings.Cut(out.String(), "\n")
	if got, want := strings.Join(strings.Fields(row), " "), "create ms 20 10 2 0.500 to 3"; got != want {
		t.Errorf("the row is %q, want %q", got, want)
	}
}
