package cli

import (
	"context"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

var flavorResource = resource[flavors.Flavor]{
	kind: "flavor", service: (*cloud).Compute, key: "flavor", listPath: "flavors/detail?is_public=None",
	columns: flavorColumns, details: flavorDetails,
	named: func(f flavors.Flavor) named { return named{f.ID, f.Name} },
	unlisted: func(arg string) bool {
		_, custom := cluster.ParseCustomSize(cluster.FlavorID(arg))
		return custom
	},
}

func newFlavorCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "flavor",
		Short: "Manage flavors (server sizes)",
	}
	f.add(cmd)
	r := flavorResource
	cmd.AddCommand(newFlavorCreateCommand(f), newDefaultFlavorsCommand(f), r.listCommand(f), r.showCommand(f),
		r.deleteCommand(f, "existing servers are not affected"))
	return cmd
}

var flavorColumns = []column[flavors.Flavor]{
	{"ID", "id", func(f flavors.Flavor) any { return f.ID }},
	{"Name", "name", func(f flavors.Flavor) any { return f.Name }},
	{"VCPUs", "vcpus", func(f flavors.Flavor) any { return f.VCPUs }},
	{"RAM MiB", "ram_mib", func(f flavors.Flavor) any { return f.RAM }},
	{"Disk GiB", "disk_gib", func(f flavors.Flavor) any { return f.Disk }},
	{"Public", "public", func(f flavors.Flavor) any { return f.IsPublic }},
}

var flavorDetails = []column[flavors.Flavor]{
	{"Description", "description", func(f flavors.Flavor) any { return f.Description }},
	{"Properties", "properties", func(f flavors.Flavor) any { return f.ExtraSpecs }},
}

func newFlavorCreateCommand(f *cloudFlags) *cobra.Command {
	var opts flavors.CreateOpts
	var disk int
	var private bool
	var properties []string
	cmd := f.command("create NAME", "Create a flavor (administrators only)", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		specs, err := c.properties("flavor", properties)
		if err != nil {
			return err
		}
		public := !private
		opts.Name, opts.Disk, opts.IsPublic = args[0], &disk, &public
		return c.createFlavor(cmd.Context(), opts, specs)
	})
	cmd.Example = `  kilonova flavor create small --vcpus 1 --ram 2048 --disk 20`
	fl := cmd.Flags()
	fl.IntVar(&opts.VCPUs, "vcpus", 1, "number of vCPUs")
	fl.IntVar(&opts.RAM, "ram", 0, "memory in MiB")
	fl.IntVar(&disk, "disk", 0, "root disk size in GiB; 0 uses the size of the image")
	fl.StringVar(&opts.ID, "id", "", "flavor ID (default: generated)")
	fl.StringVar(&opts.Description, "description", "", "description of the flavor")
	fl.BoolVar(&private, "private", false, "restrict the flavor to projects that are granted access")
	fl.StringArrayVar(&properties, "property", nil, "extra spec KEY=VALUE; may be given more than once")
	required(cmd, "ram")
	return cmd
}

func (c *cloud) createFlavor(ctx context.Context, opts flavors.CreateOpts, specs map[string]string) error {
	s, err := c.Compute().Client()
	if err != nil {
		return err
	}
	made, err := flavors.Create(ctx, s, opts).Extract()
	if err != nil {
		return doing("create flavor "+opts.Name, err)
	}
	if len(specs) > 0 {
		made.ExtraSpecs, err = flavors.CreateExtraSpecs(ctx, s, made.ID, flavors.ExtraSpecsOpts(specs)).Extract()
		if err != nil {
			return doing("set the properties of the newly created flavor "+opts.Name, err)
		}
	}
	return flavorResource.printCreated(c, *made)
}
