package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const bitLockerWarning = "A disk that is sealed to the TPM will ask for its recovery key. " +
	"With BitLocker, run `manage-bde -protectors -disable C:` in the guest before you stop it."

var secureBootColumns = []column[clusterapi.SecureBootCertificates]{
	{"Enrolled", "enrolled", func(c clusterapi.SecureBootCertificates) any { return c.Enrolled }},
	{"Missing", "missing", func(c clusterapi.SecureBootCertificates) any { return c.Missing }},
}

func newServerCertificatesCommand(f *cloudFlags) *cobra.Command {
	var enroll, noWait bool
	var confirm confirmation
	cmd := f.command("certificates SERVER", "Show or add a server's Secure Boot certificates of 2023", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		s, err := serverResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		got, err := c.secureBootCertificates(ctx, clusterapi.ShowBootCertificates.At(s.ID))
		switch {
		case err != nil:
			return err
		case enroll && len(got.Enrolled)+len(got.Missing) == 0:
			return fmt.Errorf("server %s does not have Microsoft's Secure Boot keys", oneLine(s.Name))
		case enroll && len(got.Missing) > 0:
			printLine(cmd.ErrOrStderr(), "%s", bitLockerWarning)
			if err := confirm.ask(c.out, "Add the certificates to server %s?", s.Name); err != nil {
				return err
			}
			if got, err = c.enrollCertificates(ctx, s.ID, noWait); err != nil {
				return doing("add the certificates to server "+s.Name, err)
			}
		}
		return printOne(c.out, secureBootColumns, got)
	})
	cmd.Long = `Shows which of Microsoft's Secure Boot certificates of 2023 a server has. Newer boot loaders need them.
--enroll adds the missing ones to a stopped server, and keeps those of 2011.

` + bitLockerWarning
	cmd.Flags().BoolVar(&enroll, "enroll", false, "add the missing certificates")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait until the host has added them")
	confirm.add(cmd)
	return cmd
}

func (c *cloud) secureBootCertificates(ctx context.Context, route clusterapi.Route[clusterapi.None, clusterapi.SecureBootCertificates]) (clusterapi.SecureBootCertificates, error) {
	l, err := c.cluster()
	if err != nil {
		return clusterapi.SecureBootCertificates{}, err
	}
	return call(ctx, l, route)
}

// enrollCertificates returns when the server's host has committed the new variables, or at once with noWait.
func (c *cloud) enrollCertificates(ctx context.Context, id string, noWait bool) (clusterapi.SecureBootCertificates, error) {
	got, err := c.secureBootCertificates(ctx, clusterapi.EnrollBootCertificates.At(id))
	if err != nil || noWait {
		return got, err
	}
	err = c.Wait(ctx, "its host", 2*time.Minute, func(ctx context.Context) (_ string, _ bool, err error) {
		got, err = c.secureBootCertificates(ctx, clusterapi.ShowBootCertificates.At(id))
		return "", len(got.Missing) == 0, err
	})
	return got, err
}
