package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

// What is promised of rebalancing.
const (
	maxBalanceMinutes = 15
	maxMoveRatio      = 2 // to the fewest possible moves
)

// measureRebalance runs the simulation's rebalancing tests, with one seed for each run, and reads the
// figures that they log. It has to be a test, because only tests can use virtual time.
func measureRebalance(ctx context.Context, b *bench) error {
	out, err := exec.CommandContext(ctx, "go", "test", "-v", "-count=1", "-timeout=0", "-run", "^TestRebalance", "github.com/kilonova/kilonova/e2e/sim",
		"-args", "-seeds", strconv.Itoa(b.runs)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("simulate rebalancing (from the root of the repository): %w: %s", err, out)
	}
	values := map[string][]float64{}
	for _, m := range regexp.MustCompile(`([a-z-]+)=([0-9.]+)`).FindAllStringSubmatch(string(out), -1) {
		if v, err := strconv.ParseFloat(m[2], 64); err == nil {
			values[m[1]] = append(values[m[1]], v)
		}
	}
	if len(values["minutes"]) == 0 || len(values["steady-moves"]) == 0 {
		return fmt.Errorf("read the results of the simulation: %s", out)
	}
	b.add(
		figure{Name: "rebalancing one overloaded host, simulated time", Unit: "min", Values: values["minutes"], Limit: maxBalanceMinutes},
		figure{Name: "rebalancing, ratio to the fewest possible moves", Unit: "times", Values: ratios(values["moves"], values["fewest"]), Limit: maxMoveRatio},
		figure{Name: "rebalancing, moves in a simulated day of steady load", Values: values["steady-moves"], Zero: true},
	)
	return nil
}
