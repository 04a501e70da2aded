package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
)

// comparison holds one figure of two binaries, with one value for each round.
type comparison struct {
	name, unit        string
	current, baseline []float64
}

// compare measures the binary and the baseline in turns, so that a change in the machine's speed
// affects both. Each round runs every chosen measurement once for each of them, on new clusters.
func compare(ctx context.Context, o options, chosen []measurement) error {
	var rows []comparison
	defer func() { writeComparison(os.Stdout, rows) }()
	for round := range o.runs {
		for turn := range 2 {
			isBaseline := (round+turn)%2 == 0 // Neither is always first.
			b := &bench{options: o}
			b.runs = 1
			if isBaseline {
				b.binary = o.baseline
			}
			b.say("round %d of %d: %s", round+1, o.runs, b.binary)
			if err := b.run(ctx, chosen); err != nil {
				return fmt.Errorf("measure %s: %w", b.binary, err)
			}
			rows = addRound(rows, b.figures, isBaseline)
		}
	}
	return nil
}

func addRound(rows []comparison, figures []figure, isBaseline bool) []comparison {
	for _, f := range figures {
		i := slices.IndexFunc(rows, func(c comparison) bool { return c.name == f.Name })
		if i < 0 {
			i, rows = len(rows), append(rows, comparison{name: f.Name, unit: f.Unit})
		}
		if row := &rows[i]; isBaseline {
			row.baseline = append(row.baseline, median(f.Values))
		} else {
			row.current = append(row.current, median(f.Values))
		}
	}
	return rows
}

// ratios divides each round's value by the baseline's, where that is positive.
func (c comparison) ratios() []float64 {
	var ratios []float64
	for i := range min(len(c.current), len(c.baseline)) {
		if c.baseline[i] > 0 {
			ratios = append(ratios, c.current[i]/c.baseline[i])
		}
	}
	return ratios
}

func writeComparison(out io.Writer, rows []comparison) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FIGURE\tUNIT\tMEDIAN\tBASELINE\tRATIO\tRANGE OF RATIOS")
	for _, c := range rows {
		ratios, spread := c.ratios(), ""
		if len(ratios) > 1 {
			spread = number(slices.Min(ratios)) + " to " + number(slices.Max(ratios))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", c.name, c.unit, number(median(c.current)), number(median(c.baseline)), number(median(ratios)), spread)
	}
	w.Flush()
}
