package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newCPUModelCommand() *cobra.Command {
	var all bool
	cmd := clusterCommand("cpu-model", "Print the best CPU model that all hosts have", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		common, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListCPUModels)
		if err != nil {
			return err
		}
		for _, warning := range common.Warnings {
			printLine(cmd.ErrOrStderr(), "Warning: %s", warning)
		}
		if l.out.json {
			return printJSON(l.out.to, common)
		}
		text := common.Best
		if all {
			text = strings.Join(common.Models, "\n")
		}
		fmt.Fprintln(cmd.OutOrStdout(), plainLines(text))
		return nil
	})
	cmd.Long = `Prints the named CPU model with the most features among those that every host can provide. Give it
to all nodes as --cpu-model. Servers that start afterwards can migrate live between old and new hosts.`
	cmd.Flags().BoolVar(&all, "all", false, "print all common models, best first")
	return cmd
}
