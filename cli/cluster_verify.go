package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/verify"
)

func newClusterVerifyCommand() *cobra.Command {
	var o verify.Options
	f := &cloudFlags{}
	cmd := f.command("verify", "Test the cluster's disks, links, migrations and backups with real guests", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		l, err := c.cluster()
		if err != nil {
			return err
		}
		if _, err := callWith(cmd.Context(), l, clusterapi.StartVerification, clusterapi.NewVerification(o)); err != nil {
			return doing("start the verification", err)
		}
		report, err := l.followVerification(cmd.Context())
		if err == nil {
			err = l.out.result(report)
		}
		switch {
		case err != nil:
			return err
		case report.State == verify.Cancelled:
			return errors.New("the verification was cancelled")
		case report.State != verify.Passed:
			return errors.New("the verification has failed: see above")
		}
		printLine(l.text, "No check has failed. It took %s.", report.Finished.Sub(report.Started).Round(time.Second))
		return nil
	})
	f.add(cmd)
	cmd.Long = `Starts a built-in guest of 64 MiB on every host, in the scratch project kilonova-verify. The guests time
synced writes in each pool, and exchange frames of the full MTU on a private network and on each provider
network, where each broadcasts two frames a second. Each is migrated live to the next host, and one is backed
up and restored. Each host also starts UEFI. The project is then deleted, also after Ctrl-C.

The hosts measure the throughput of their links and pools, which loads each fully for about two seconds at a time.
Other servers are not disturbed otherwise, and no address or internet is needed. The exit status is 1 if a check fails.

Only --failover is disruptive. It asks you to cut the power of a host that runs no other server, times the
failover of a protected guest, looks for its writes, and waits for the host's return.

` + credentialsHelp
	cmd.Flags().StringArrayVar(&o.Networks, "network", nil, "test only this provider network; may be repeated")
	cmd.Flags().StringVar(&o.BackupTarget, "backup-target", "", "back up to this target instead of the default one")
	cmd.Flags().StringVar(&o.Failover, "failover", "", "also test a power cut of this host")
	cmd.Flags().BoolVar(&o.CleanOnly, "clean", false, "only remove what an interrupted verification has left")
	return cmd
}

// followVerification prints the findings as they come. When ctx ends, it cancels the verification and waits
// for its cleanup.
func (l *clusterClient) followVerification(ctx context.Context) (*verify.Report, error) {
	lasting, printed, asked := context.WithoutCancel(ctx), 0, ""
	for {
		got, err := call(lasting, l, clusterapi.ShowVerification)
		if err != nil || got == nil {
			return nil, fmt.Errorf("the verification was interrupted; run it again, which also cleans up: %w",
				cmp.Or(err, errors.New("its node has restarted")))
		}
		report := (*verify.Report)(got)
		for _, f := range report.Findings[min(printed, len(report.Findings)):] {
			if printLine(l.text, "%-8s %s, %s: %s", f.Result, f.Check, f.Subject, f.Detail); f.Cure != "" {
				printLine(l.text, "%-8s %s", "", f.Cure)
			}
		}
		if report.Asks && report.Step != asked {
			asked = report.Step
			printLine(l.text, "%s", asked)
		}
		if printed = len(report.Findings); report.State != verify.Running {
			return report, nil
		}
		if !backoff.Sleep(ctx, time.Second) {
			printLine(l.text, "Cleaning up. The node finishes that also if you interrupt this command again.")
			if _, err := call(lasting, l, clusterapi.CancelVerification); err != nil {
				return nil, doing("cancel the verification", err)
			}
			ctx = lasting
		}
	}
}
