package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	customSizesUsage = "let project members give servers any vCPUs, memory and disk within their quota"
	customDiskUsage  = "largest root disk in GiB that a project member may give a server without a flavor"
)

// customSizeFlags are the flags of "cluster settings" for custom sizes.
type customSizeFlags struct {
	allowed bool
	diskGiB int64
}

func (c *customSizeFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.allowed, "custom-sizes", false, customSizesUsage)
	cmd.Flags().Int64Var(&c.diskGiB, "custom-max-disk", 0, customDiskUsage)
}

func (c *customSizeFlags) apply(cmd *cobra.Command, want *clusterapi.Settings) {
	if cmd.Flags().Changed("custom-sizes") {
		want.CustomSizes = &c.allowed
	}
	if cmd.Flags().Changed("custom-max-disk") {
		want.CustomDiskGiB = &c.diskGiB
	}
}

func printCustomSizes(w io.Writer, s clusterapi.Settings) {
	if s.CustomSizes != nil && s.CustomDiskGiB != nil {
		fmt.Fprintf(w, "custom-sizes\t%t\t%s\n", *s.CustomSizes, customSizesUsage)
		fmt.Fprintf(w, "custom-max-disk\t%d\t%s\n", *s.CustomDiskGiB, customDiskUsage)
	}
}
