package volumes

import (
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/sanpools/santest"
)

// A SAN pool, with real LVM, passes the contract of all backends.
func TestSAN_Conformance(t *testing.T) {
	testenv.Slow(t)
	testBackend(t, func(t *testing.T) Backend {
		array := santest.New(t, 256*mib)
		pools, _ := array.Start(array.Node.ID, array.Backend)
		b, err := Backends{}.WithSAN(pools).named("array")
		if err != nil {
			t.Fatal(err)
		}
		return b
	})
}
