package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// maxSizeFlag is the largest number that the ID of a custom size holds.
const maxSizeFlag = 999_999_999

// sizeFlags say how large a server is: a flavor, a custom size, or a flavor with some changes.
type sizeFlags struct {
	flavor string
	custom cluster.CustomSize
}

func (s *sizeFlags) add(f *cloudFlags, cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&s.flavor, "flavor", "", "flavor, by name or ID")
	fl.Int64Var(&s.custom.VCPUs, "vcpus", 0, "number of vCPUs, in place of a flavor's")
	fl.Int64Var(&s.custom.MemoryMiB, "ram", 0, "memory in MiB, in place of a flavor's")
	fl.Int64Var(&s.custom.DiskGiB, "disk", 0, "root disk size in GiB, in place of a flavor's")
	f.completeFlags(cmd, map[string]string{"flavor": "FLAVOR"})
}

// check refuses numbers that are out of range, and a command that names no size.
func (s *sizeFlags) check(cmd *cobra.Command) error {
	for _, name := range []string{"vcpus", "ram", "disk"} {
		if n, _ := cmd.Flags().GetInt64(name); cmd.Flags().Changed(name) && (n < 1 || n > maxSizeFlag) {
			return usagef("--%s is %d: want a number from 1 through %d", name, n, maxSizeFlag)
		}
	}
	if *s == (sizeFlags{}) {
		return usagef("a size is required: give --flavor, or --vcpus, --ram and --disk")
	}
	return nil
}

// checkNew is check for a new server, which has no size to start from.
func (s *sizeFlags) checkNew(cmd *cobra.Command, boot bootFlags) error {
	if boot.template != "" && *s == (sizeFlags{}) {
		return nil
	} else if boot.template != "" {
		return s.check(cmd)
	}
	onVolume := boot.volume != "" || boot.sizeGiB > 0
	switch err := s.check(cmd); {
	case err != nil:
		return err
	case onVolume && s.custom.DiskGiB != 0:
		return usagef("--disk cannot be used with --volume or --boot-from-volume: the volume is the root disk")
	case s.flavor == "" && (s.custom.VCPUs == 0 || s.custom.MemoryMiB == 0):
		return usagef("without --flavor, both --vcpus and --ram are required")
	case s.flavor == "" && s.custom.DiskGiB == 0 && !onVolume:
		return usagef("without --flavor, --disk or --boot-from-volume is required")
	}
	return nil
}

// flavorRef returns the flavor ID that asks for the size.
func (s *sizeFlags) flavorRef(ctx context.Context, c *cloud) (string, error) {
	size := s.custom
	if s.flavor != "" {
		base, err := flavorResource.find(ctx, c, s.flavor)
		if err != nil || size == (cluster.CustomSize{}) {
			return base.ID, err
		}
		size.Base = cluster.FlavorID(base.ID)
	}
	return string(size.ID()), nil
}
