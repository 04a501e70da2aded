package cli

import (
	"net/http"

	"github.com/spf13/cobra"
)

func newUserResetTOTPCommand() *cobra.Command {
	cmd := clusterCommand("reset-totp USER", "Remove a user's second factor", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := l.call(cmd.Context(), http.MethodPost, "/users"+segment(args[0])+"/reset-totp", nil, nil); err != nil {
			return err
		}
		printLine(l.text, "User %s can log in with the password alone.", args[0])
		return nil
	})
	cmd.Long = `Remove a user's TOTP secrets and multi-factor rules, for example after the loss of a phone. As root on a
node this needs no login, so it also works for the last administrator.`
	return cmd
}
