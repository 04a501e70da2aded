package cli

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/node"
)

// newRelayCommand is what a node starts for itself when it stops.
func newRelayCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "relay",
		Short:  "Forward the writes of replicated guests while the node restarts (internal)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.RunRelay(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout(), slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
		},
	}
}
