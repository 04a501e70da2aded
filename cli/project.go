package cli

import (
	"strconv"

	"github.com/spf13/cobra"
)

func newProjectCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "project", Short: "Manage projects (administrators only), and show what they used"}
	f.add(cmd)
	var domain string
	create := f.command("create NAME", "Create a project", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		a := givenTexts(cmd, "description")
		a["name"] = args[0]
		if err := domainResource.setID(cmd.Context(), c, a, "domain_id", domain); err != nil {
			return err
		}
		return projectResource.create(cmd.Context(), c, a)
	})
	create.Flags().StringVar(&domain, "domain", "", "domain, by name or ID (default: your own)")
	var ha, bin *bool
	set := f.command("set PROJECT", "Change a project", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		a := givenTexts(cmd, "name", "description")
		if bin != nil {
			a["kilonova:recycle_bin"] = strconv.FormatBool(*bin)
		}
		if ha != nil {
			p, err := projectResource.find(cmd.Context(), c, args[0])
			if err == nil {
				err = c.setDefaultHA(cmd.Context(), p, *ha)
			}
			if err != nil {
				return err
			}
			if len(a) == 0 && !cmd.Flags().Changed("enable") && !cmd.Flags().Changed("disable") {
				p.HA = *ha
				return printOne(c.out, projectResource.columns, p)
			}
		}
		return changeIdentity(cmd, c, projectResource, args[0], a)
	})
	set.Example = "  kilonova project set shop --ha"
	set.Flags().VarPF(optionalBool{&ha}, "ha", "", "give the project's new servers HA, unless they are created with --ha=false, and its detached volumes a second copy").NoOptDefVal = "true"
	set.Flags().VarPF(optionalBool{&bin}, "recycle-bin", "", "keep deleted servers in the cluster's recycle bin; with =false, erase them at once").NoOptDefVal = "true"
	addChangeFlags(set, "project")
	for _, c := range []*cobra.Command{create, set} {
		c.Flags().String("description", "", "description of the project")
	}
	cmd.AddCommand(create, set, newProjectUsageCommand(f), projectResource.listCommand(f), projectResource.showCommand(f), newProjectDeleteCommand(f))
	return cmd
}
