package nbd

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

func TestSplit(t *testing.T) {
	ranges := []virt.Extent{{Offset: 0, Length: 4}, {Offset: 10, Length: 4}}
	for bytes, want := range map[int64]string{
		3: "[{0 3}] [{3 1} {10 4}]", 4: "[{0 4}] [{10 4}]", 5: "[{0 4} {10 1}] [{11 3}]", 8: "[{0 4} {10 4}] []", 9: "[{0 4} {10 4}] []",
	} {
		if first, rest := Split(ranges, bytes); fmt.Sprint(first, rest) != want {
			t.Errorf("after %d bytes: %v %v, want %s", bytes, first, rest, want)
		}
	}
}
