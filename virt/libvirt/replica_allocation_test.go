package libvirt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/resync"
)

// Data of the image itself, its own zeros, data of its base, and a range that neither has.
const exampleMap = `[{"start":0,"length":10,"depth":0,"present":true,"data":true},
{"start":10,"length":10,"depth":0,"present":true,"zero":true},
{"start":20,"length":10,"depth":1,"present":true,"data":true},
{"start":30,"length":10,"depth":0,"present":false,"zero":true}]`

func TestParseMap_SeparatesWhatTheImageHasAllocated(t *testing.T) {
	for allocated, want := range map[bool]string{true: "[{0 20}]", false: "[{20 20}]"} {
		if got, err := parseMap(strings.NewReader(exampleMap), allocated); err != nil || fmt.Sprint(got) != want {
			t.Errorf("allocated: %v: got %v, %v, want %s", allocated, got, err, want)
		}
	}
	for _, broken := range []string{"", exampleMap[:len(exampleMap)-1], `[{"start":0,"length":1}]`, `[{"start":5,"length":1,"present":true}]`} {
		if got, err := parseMap(strings.NewReader(broken), true); err == nil {
			t.Errorf("%q is read as %v", broken, got)
		}
	}
}

func FuzzParseMap(f *testing.F) {
	f.Add(exampleMap)
	f.Fuzz(func(t *testing.T, text string) {
		own, err := parseMap(strings.NewReader(text), true)
		others, _ := parseMap(strings.NewReader(text), false)
		if both := resync.Intersect(own, others); err == nil && len(both) > 0 {
			t.Errorf("%v is both allocated and not", both)
		}
	})
}

func TestIntersect(t *testing.T) {
	a := []virt.Extent{{Offset: 0, Length: 10}, {Offset: 20, Length: 10}}
	b := []virt.Extent{{Offset: 5, Length: 17}, {Offset: 25, Length: 1}, {Offset: 30, Length: 5}}
	if got := fmt.Sprint(resync.Intersect(a, b)); got != "[{5 5} {20 2} {25 1}]" {
		t.Errorf("got %s", got)
	}
}
