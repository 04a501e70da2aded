package sanpools_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/sanpools/santest"
)

// timedLVM logs when each command begins and ends, in microseconds.
const timedLVM = `#!/bin/bash
began=${EPOCHREALTIME//[.,]/}
%s "$@"; status=$?
echo "$began ${EPOCHREALTIME//[.,]/}" >>"${0%%/*}/times"
exit $status
`

// timeInLVM returns for how long since then any command has run.
func timeInLVM(b *testing.B, file string, since time.Time) (total time.Duration) {
	text, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	counted := since.UnixMicro()
	for line := range strings.Lines(string(text)) { // They are in the order of their ends.
		began, _ := strconv.ParseInt(strings.Fields(line)[0], 10, 64)
		ended, _ := strconv.ParseInt(strings.Fields(line)[1], 10, 64)
		total += time.Duration(max(ended-max(began, counted), 0)) * time.Microsecond
		counted = max(counted, ended)
	}
	return total
}

// BenchmarkCreate times new volumes, and first snapshots of idle ones.
func BenchmarkCreate(b *testing.B) {
	const gib = 1 << 30
	array, dir := santest.New(b, 15<<40), b.TempDir()
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	lvm, err := exec.LookPath("lvm")
	must(errors.Join(err, os.WriteFile(dir+"/lvm", fmt.Appendf(nil, timedLVM, lvm), 0o700)))
	b.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	pools, _ := array.Start(array.Node.ID, array.Backend)
	p, _ := pools.Pool("array")
	h, made := &history{b.Context(), p, map[string][]byte{}}, 0
	create := func(bytes int64) string {
		made++
		must(p.Produce(b.Context(), fmt.Sprint("v", made), allowed, func(_ string, create func(int64) error) error { return create(bytes) }))
		return fmt.Sprint("v", made)
	}
	for _, volumes := range []int{50, 500} {
		all, err := p.List(b.Context())
		must(err)
		record, _ := array.Local().StoragePool("array")
		for i := len(all); i < volumes; i++ { // Nothing else changes the group meanwhile.
			must(san.Group{Device: array.Device, ID: record.LUN.ID, Cluster: "c1"}.Create(b.Context(), fmt.Sprint("other", i), gib))
		}
		for _, what := range []struct {
			name     string
			snapshot int64
		}{{"volume", 0}, {"snapshot of 1 GiB", gib}, {"snapshot of 100 GiB", 100 * gib}} {
			b.Run(fmt.Sprintf("among %d/%s", volumes, what.name), func(b *testing.B) {
				var whole, inLVM time.Duration
				for b.Loop() {
					began, name := time.Now(), create(max(what.snapshot, gib))
					if what.snapshot > 0 {
						began = time.Now()
						must(h.snapshot(name, name+"-snapshot"))
					}
					whole, inLVM = whole+time.Since(began), inLVM+timeInLVM(b, dir+"/times", began)
					must(errors.Join(h.remove(name+"-snapshot"), h.remove(name)))
					_, err := p.List(b.Context())
					must(errors.Join(err, p.Tidy(b.Context(), idle{})))
				}
				b.ReportMetric(whole.Seconds()*1000/float64(b.N), "ms/op")
				b.ReportMetric((whole-inLVM).Seconds()*1000/float64(b.N), "own-ms/op")
			})
		}
	}
}
