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
		var res struct {
			Common clusterapi.CPUModels `json:"cpu_models"`
		}
		if err := l.getOrStale(cmd.Context(), cmd.ErrOrStderr(), "/cpu-models", &res); err != nil {
			return err
		}
		for _, warning := range res.Common.Warnings {
			printLine(cmd.ErrOrStderr(), "Warning: %s", warning)
		}
		if l.out.json {
			return printJSON(l.out.to, res.Common)
		}
		text := res.Common.Best
		if all {
			text = strings.Join(res.Common.Models, "\n")
		}
		fmt.Fprintln(cmd.OutOrStdout(), plainLines(text))
		return nil
	})
	cmd.Long = `Prints the named CPU model with the most features among those that every host can provide. Give it
to all nodes as --cpu-model. Servers that start afterwards can migrate live between old and new hosts.`
	cmd.Flags().BoolVar(&all, "all", false, "print all common models, best first")
	return cmd
}
