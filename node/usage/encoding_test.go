package usage

import (
	"hash/crc32"
	"os"
	"reflect"
	"testing"
	"time"
)

var epoch = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)

// steady returns a history with one sample for each Interval from start to end, all of value v.
func steady(v float64, start, end time.Duration) *history {
	h := &history{}
	fill(h, v, start, end)
	return h
}

func fill(h *history, v float64, start, end time.Duration) {
	for t := start + Interval; t <= end; t += Interval {
		h.add(sample{v, v, v, v, v, v, v, v, v, v, v}, epoch.Add(t), Interval)
	}
}

// Histories come back as they were, and a change of any byte or a lost end is noticed.
func TestEncoding_RoundTripsAndDetectsDamage(t *testing.T) {
	want := histories{"": steady(3, 0, time.Minute), "vm": steady(0.5, 0, 20*time.Minute)}
	b := currentFormat.encode(want)
	if got, err := decodeHistories(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("decoded %v, %v", got, err)
	}
	for i := range b {
		b[i] ^= 4
		if _, err := decodeHistories(b); err == nil {
			t.Fatalf("a changed byte at %d was not noticed", i)
		}
		b[i] ^= 4
		if _, err := decodeHistories(b[:i]); err == nil {
			t.Fatalf("the first %d bytes were accepted", i)
		}
	}
}

// Whatever has a correct checksum is refused, or can be merged, extended and rendered.
func FuzzDecodeHistories(f *testing.F) {
	b := currentFormat.encode(histories{"vm": steady(1, 0, 2*time.Minute)})
	f.Add(b[:len(b)-crc32.Size])
	f.Fuzz(func(t *testing.T, b []byte) {
		all, err := decodeHistories(order.AppendUint32(b[:len(b):len(b)], crc32.ChecksumIEEE(b)))
		if err != nil {
			return
		}
		for _, h := range all {
			h.merge(steady(2, 0, time.Minute))
			fill(h, 3, time.Minute, 2*time.Minute)
			for i, sp := range spans {
				if h[i].render(sp, seriesCount, epoch); int64(len(h[i].points)) > sp.steps {
					t.Fatalf("the %s has %d points", sp.name, len(h[i].points))
				}
			}
		}
	})
}

// The file was written by 0.4.0. Its series are read, and can be written for such a node again.
func TestEncoding_ReadsAndWritesTheFormatWithoutIOPS(t *testing.T) {
	stored, err := os.ReadFile("testdata/usage-0.4.0.bin")
	if err != nil {
		t.Fatal(err)
	}
	all, err := decodeHistories(stored)
	if err != nil {
		t.Fatal(err)
	}
	hour := all["vm"][hourSpan].render(spans[hourSpan], seriesCount, epoch.Add(Interval))
	wantTail(t, plain(hour.Series["disk_write"]), -1, 3, 3)
	wantTail(t, plain(hour.Series["disk_write_iops"]), -1, -1, -1)
	if string(yearFormat.encode(all)) != string(stored) {
		t.Error("the history is encoded differently than 0.4.0 did")
	}
}

// The file was written by 0.6.0. Its series are read, and the later ones are unknown.
func TestEncoding_ReadsTheFormatWithoutWaits(t *testing.T) {
	stored, err := os.ReadFile("testdata/usage-0.6.0.bin")
	if err != nil {
		t.Fatal(err)
	}
	all, err := decodeHistories(stored)
	if err != nil {
		t.Fatal(err)
	}
	hour := all["vm"][hourSpan].render(spans[hourSpan], seriesCount, epoch.Add(Interval))
	wantTail(t, plain(hour.Series["disk_write_latency"]), -1, 11, 11)
	wantTail(t, plain(hour.Series["cpu_wait"]), -1, -1, -1)
}
