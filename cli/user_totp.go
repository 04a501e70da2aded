package cli

import (
	"errors"
	"net/http"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newUserResetTOTPCommand() *cobra.Command {
	cmd := clusterCommand("reset-totp USER", "Remove a user's second factor", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if _, err := call(cmd.Context(), l, clusterapi.ResetTOTP.At(args[0])); err != nil {
			return err
		}
		printLine(l.text, "User %s can log in with the password alone.", args[0])
		return nil
	})
	cmd.Long = `Remove a user's TOTP secrets and multi-factor rules, for example after the loss of a phone. As root on a
node this needs no login, so it also works for the last administrator.`
	return cmd
}

func newRecoveryCodesCommand(f *cloudFlags) *cobra.Command {
	var passwordFile, passcode string
	cmd := f.command("recovery-codes", "Replace your recovery codes, each of which works once as a passcode", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		result, ok := c.Provider.GetAuthResult().(interface{ ExtractUser() (*tokens.User, error) })
		if !ok {
			return errors.New("the login names no user")
		}
		user, err := result.ExtractUser()
		if err != nil {
			return doing("read the login", err)
		}
		password, err := readPassword(cmd, passwordFile, "Password of "+oneLine(user.Name)+": ")
		if err == nil && passcode == "" {
			passcode, err = askFor(cmd, "Passcode", "--passcode")
		}
		if err != nil {
			return err
		}
		var codes []string
		body := attributes{"totp": attributes{"password": password, "passcode": passcode}}
		if err := userResource.service(c).Call(cmd.Context(), http.MethodPost, userResource.pathOf(user.ID)+"/recovery_codes", body, "recovery_codes", &codes); err != nil {
			return doing("replace the recovery codes", err)
		}
		if c.out.json {
			return printJSON(c.out.to, codes)
		}
		c.Note("Keep these codes in a safe place. They are not shown again, and the former ones no longer work.")
		_, err = c.out.to.Write([]byte(plainLines(strings.Join(codes, "\n") + "\n")))
		return err
	})
	cmd.Flags().StringVar(&passwordFile, "password-file", "", passwordFileUsage)
	cmd.Flags().StringVar(&passcode, "passcode", "", "current passcode, or a recovery code")
	return cmd
}
