package ceph

import (
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
