package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const maxBackupGrowth, maxNightlyGrowth = 1.2, 1.1

// measureCommands times common commands and a nightly backup. Each figure is the CPU time of the command and
// of all nodes.
func measureCommands(ctx context.Context, b *bench) error {
	b.close()
	var clouds [2]*sweepCloud
	sizes := [2]int{300, 3000}
	for i, n := range sizes {
		c, err := newSweepCloud(ctx, b.options, cloudSize{"servers": n, "volumes": n})
		if err != nil {
			return err
		}
		defer c.close()
		clouds[i] = c
	}
	for _, m := range []struct {
		line          string
		limit, growth float64
	}{{"version", 15, 0}, {"flavor list", 30, 0}, {"volume show data", 0, 1.2}, {"server list", 200, 0}} {
		var costs [2][]float64
		for range 3 * b.runs {
			for i, c := range clouds {
				spent, err := c.run(ctx, step{words: strings.Fields(m.line)})
				if err != nil {
					return err
				}
				costs[i] = append(costs[i], millis(spent.cpu()))
			}
		}
		b.addGrowth("kilonova "+m.line, "ms", costs, m.limit, m.growth)
	}
	if err := b.measureDNS(ctx, clouds); err != nil {
		return err
	}
	var cpu, manifest [2][]float64
	for i, c := range clouds {
		profiled := b.profile(ctx, c.testCluster) // That of the larger cloud stays.
		spent, err := c.run(ctx, step{words: strings.Fields("backup schedule run every-server")})
		profiled()
		if err != nil {
			return err
		}
		bytes, count, err := sizeOfFiles(filepath.Join(c.dir, "nas", "backups"))
		if err != nil || count < sizes[i] {
			return fmt.Errorf("the target has %d manifests of %d servers: %w", count, sizes[i], err)
		}
		cpu[i], manifest[i] = []float64{millis(spent.cpu()) / float64(sizes[i])}, []float64{float64(bytes) / 1000 / float64(count)}
	}
	b.addGrowth("one server's backup in a nightly run", "ms", cpu, 0, maxNightlyGrowth)
	b.addGrowth("its manifest", "kB", manifest, 0, maxBackupGrowth)
	return nil
}

func (b *bench) addGrowth(name, unit string, values [2][]float64, limit, growth float64) {
	b.add(
		figure{Name: name + ", among 300 servers", Unit: unit, Values: values[0]},
		figure{Name: name + ", among 3,000", Unit: unit, Values: values[1], Limit: limit},
		figure{Name: name + ", ratio", Unit: "times", Values: ratios(values[1], values[0]), Limit: growth},
	)
}

func sizeOfFiles(dir string) (bytes int64, count int, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return 0, 0, err
		}
		bytes += info.Size()
	}
	return bytes, len(entries), err
}
