package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// The API refuses a limit among a server's metadata, so the import leaves it out and says so.
func TestDescribeSettings_LeavesLimitsOutOfTheMetadata(t *testing.T) {
	s := &cloudMachine{sourceServer: &sourceServer{}, machine: &vmimport.Machine{}}
	s.server.Metadata = map[string]string{"role": "web", "quota:disk_read_iops_sec": "5"}
	if err := s.describeSettings(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(s.settings.metadata); got != "map[role:web]" || !strings.Contains(fmt.Sprint(s.machine.Warnings), "quota:disk_read") {
		t.Errorf("the metadata is %s, and the warnings are %q", got, s.machine.Warnings)
	}
}
