package main

import (
	"context"
	"fmt"
	"time"
)

const maxStatementMillis = 1000

// measureStatement times the request of "kilonova project usage" among many servers, until its answer is decoded.
func measureStatement(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	c, err := t.fill(ctx, "metered", manyServers)
	if err != nil {
		return err
	}
	defer c.close()
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	took := make([]float64, b.runs)
	for run := 0; run < b.runs && err == nil; run++ {
		took[run], err = statementMillis(ctx, c)
	}
	b.addDuring(w.stop(), figure{Name: "a month's statement of 10,000 servers", Unit: "ms", Values: took, Limit: maxStatementMillis})
	return err
}

func statementMillis(ctx context.Context, c *client) (float64, error) {
	var res struct {
		Statement struct {
			Projects []struct{ Lines []struct{ ID string } }
		}
	}
	start := time.Now()
	if err := c.get(ctx, "/cluster/v1/statement", &res); err != nil {
		return 0, err
	}
	took, lines := time.Since(start), 0
	for _, p := range res.Statement.Projects {
		lines += len(p.Lines)
	}
	if lines < manyServers {
		return 0, fmt.Errorf("the statement has %d lines for %d servers", lines, manyServers)
	}
	return millis(took), nil
}
