package cli

import (
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newNodeRecoveryKeyCommand() *cobra.Command {
	cmd := localCommand("recovery-key NODE", "Print the key that unlocks an encrypted host without its TPM", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			keys, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowRecoveryKeys.At(args[0]))
			if err != nil {
				return err
			}
			for _, k := range keys {
				if k.Removed {
					printLine(cmd.ErrOrStderr(), "The node %s was removed. Its key was:", k.Node)
				}
				if !l.out.json {
					printLine(l.out.to, "%s", k.Key)
				}
			}
			return l.out.result(attributes{"recovery_keys": keys})
		})
	cmd.Long = `Prints the recovery key of an encrypted host. Every node has the keys of all, and needs no quorum for this.
Give the key to kilonova-unlock on a host whose mainboard was replaced. The cluster also keeps
the keys of removed nodes, and prints those that had the same name last.`
	return cmd
}
