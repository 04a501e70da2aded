package terraform

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/testenv"
)

// buildEnv allows to build the provider, which takes minutes.
const buildEnv = "KILONOVA_BUILD_TERRAFORM"

var provider = programs.Program{
	Module: "github.com/terraform-provider-openstack/terraform-provider-openstack/v3", Version: "v3.4.0", Package: ".", File: "terraform-provider-openstack",
}

// needTools fails the test when the provider is not there and may not be built.
func needTools(ctx context.Context, t *testing.T) {
	t.Helper()
	if _, err := os.Stat(provider.Path()); err != nil && os.Getenv(buildEnv) == "" {
		testenv.Missing(t, "%s is not built: make terraform does it, in minutes", provider.File)
	}
	if err := provider.Build(ctx); err != nil {
		t.Fatal(err)
	}
}

// findTofu returns the path of OpenTofu.
func findTofu(ctx context.Context) (string, error) {
	bin, err := programs.FromCondaForge(ctx, "tofu", "opentofu=1.9.1")
	return filepath.Join(bin, "tofu"), err
}
