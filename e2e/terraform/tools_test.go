package terraform

import (
	"context"
	"os"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/testenv"
)

// buildEnv allows to build what is missing, which takes minutes.
const buildEnv = "KILONOVA_BUILD_TERRAFORM"

var (
	tofu     = programs.Program{Module: "github.com/opentofu/opentofu", Version: "v1.9.4", Package: "./cmd/tofu", File: "tofu"}
	provider = programs.Program{
		Module: "github.com/terraform-provider-openstack/terraform-provider-openstack/v3", Version: "v3.4.0", Package: ".", File: "terraform-provider-openstack",
	}
)

// needTools fails the test when the programs are not there and may not be built.
func needTools(ctx context.Context, t *testing.T) {
	t.Helper()
	for _, p := range []programs.Program{tofu, provider} {
		_, err := os.Stat(p.Path())
		switch {
		case err == nil:
		case os.Getenv(buildEnv) == "":
			testenv.Missing(t, "%s is not built: make terraform does it, in minutes", p.File)
		default:
			t.Logf("building %s %s", p.Module, p.Version)
			if err := p.Build(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
}
