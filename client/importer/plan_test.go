package importer

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// An administrator sees all networks. A NIC does not move to a stranger's because of its name.
func TestDefaultNetwork_IsTheProjectsOwnOrShared(t *testing.T) {
	all := make([]neutronNetwork, 3)
	for i, project := range []string{"stranger", "sharer", "own"} {
		all[i].Name, all[i].Project, all[i].Shared = "lan", project, project == "sharer"
	}
	for i, want := range []string{"", "sharer", "own"} {
		if n, found := defaultNetwork(all[:i+1], []string{"lan"}, "own"); n.Project != want || found != (want != "") {
			t.Errorf("among %d networks it is that of %q, want %q", i+1, n.Project, want)
		}
	}
}

// A member's plan refuses the ports that the network API would deny to the run.
func TestImportPlan_RefusesPortsDeniedToAMember(t *testing.T) {
	for _, c := range []struct {
		mac                                   string
		owner, unmanaged, unfiltered, refused bool
	}{
		{},
		{mac: "02:00:00:00:00:01", refused: true},
		{mac: "02:00:00:00:00:01", owner: true, unfiltered: true},
		{unfiltered: true, refused: true},
		{owner: true, unmanaged: true, unfiltered: true, refused: true},
	} {
		p, n := &importPlan{Machine: &vmimport.Machine{}}, neutronNetwork{}
		p.MACs, n.Unmanaged = []string{c.mac}, c.unmanaged
		if p.checkMemberPort(0, n, c.owner, c.unfiltered); p.Importable() == c.refused {
			t.Errorf("%+v has the refusals %q", c, p.Refusals)
		}
	}
}

// A run skips a running machine, which so leaves its room to the others.
func TestImportPlan_CountsARunningMachineOnlyInAPlan(t *testing.T) {
	p := &importPlan{Machine: &vmimport.Machine{}}
	p.Refuse("It is running or suspended. Shut it down first.")
	for _, planOnly := range []bool{false, true} {
		if got := (&Batch{options: Options{Purpose: map[bool]Purpose{true: ToShow}[planOnly]}}).takesRoom(p); got != planOnly {
			t.Errorf("takesRoom is %t, want %t", got, planOnly)
		}
	}
}

// A locked disk ends a warm import before any disk is copied, and the error offers the cold one.
func TestFirstPass_TriesEveryDiskBeforeItCopies(t *testing.T) {
	p := &importPlan{Machine: &vmimport.Machine{Disks: []vmimport.Disk{{Name: "on NFS"}, {Name: "on VMFS"}}}}
	err := (&Batch{}).firstPass(t.Context(), p, &vmimport.Snapshot{
		Probe: func(_ context.Context, d vmimport.Disk) error {
			return map[string]error{"on VMFS": vmimport.ErrLocked}[d.Name]
		},
		Open: func(_ context.Context, d vmimport.Disk) (*vmimport.Content, error) {
			return nil, errors.New("the disk was opened")
		},
	})
	if !errors.Is(err, vmimport.ErrLocked) || !strings.Contains(err.Error(), "without --warm") {
		t.Error(err)
	}
}

// A reboot of the source's host would start the machine beside its copy, so only a stopped copy is made.
func TestImportPlan_StartsNoCopyOfAMachineWithAutostart(t *testing.T) {
	for _, noStart := range []bool{false, true} {
		p := &importPlan{Machine: &vmimport.Machine{Autostart: "onboot"}}
		b := &Batch{options: Options{NoStart: noStart}, plans: []*importPlan{p}}
		if err := b.checkAutostart(t.Context()); err != nil || p.Importable() != noStart || len(p.Refusals)+len(p.Warnings) != 1 {
			t.Errorf("with noStart %t, it has the refusals %q and the warnings %q: %v", noStart, p.Refusals, p.Warnings, err)
		}
	}
}
