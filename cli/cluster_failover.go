package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const coldStartWaitUsage = "how long failover waits for slow hosts after the whole cluster was down"

func newClusterFailoverCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "failover", Short: "Pause and resume automatic failover"}
	show := func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		_, err := l.showFailover(cmd.Context(), 0)
		return err
	}
	resume := func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		if _, err := call(cmd.Context(), l, clusterapi.ResumeFailover); err != nil {
			return err
		}
		return show(cmd, l, nil)
	}
	cmd.AddCommand(newFailoverPauseCommand(),
		clusterCommand("resume", "Protect HA servers again after a pause", cobra.NoArgs, resume),
		clusterCommand("show", "Show whether failover is paused or waits for a host", cobra.NoArgs, show))
	return cmd
}

func newFailoverPauseCommand() *cobra.Command {
	var request clusterapi.FailoverPauseRequest
	var timeout time.Duration
	cmd := clusterCommand("pause", "Keep HA servers running in place during planned work", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		if timeout < 0 {
			return fmt.Errorf("--timeout is %v: it must not be negative", timeout)
		}
		if _, err := callWith(cmd.Context(), l, clusterapi.PauseFailover, request); err != nil {
			return err
		}
		switch f, err := l.showFailover(cmd.Context(), timeout); {
		case err != nil:
			return fmt.Errorf("failover is paused, but the nodes may not have confirmed that: %w", err)
		case !f.Paused:
			return errors.New("failover was resumed in the meantime")
		case len(f.Unconfirmed) > 0:
			return fmt.Errorf("failover is paused, but not confirmed by %s", strings.Join(f.Unconfirmed, ", "))
		}
		printLine(l.text, "Every running node has confirmed the pause.")
		return nil
	})
	cmd.Long = `Until "kilonova cluster failover resume", HA servers keep running without a lease, and a silent
host keeps its servers and replicas. The command returns when every node has confirmed that.
Otherwise it fails and names the missing nodes, and failover stays paused.`
	cmd.Flags().StringVar(&request.Reason, "reason", "", "a note for other administrators")
	cmd.Flags().DurationVar(&timeout, "timeout", 30*time.Second, "how long to wait for the nodes")
	return cmd
}

// showFailover waits up to timeout until all nodes have confirmed a pause, and prints the state.
func (l *clusterClient) showFailover(ctx context.Context, timeout time.Duration) (clusterapi.Failover, error) {
	var f clusterapi.Failover
	var err error
	if timeout <= 0 {
		f, err = call(ctx, l, clusterapi.ShowFailover)
	} else {
		w := client.Wait{For: "the pause", Limit: timeout, Every: 200 * time.Millisecond}
		err = w.Until(ctx, func(ctx context.Context) (string, bool, error) {
			err := refresh(ctx, l, clusterapi.ShowFailover, &f)
			return "", len(f.Unconfirmed) == 0, err
		})
	}
	if err != nil && (len(f.Unconfirmed) == 0 || !errors.Is(err, client.ErrLimit)) { // The caller reports who is missing.
		return f, err
	}
	if !f.Paused {
		printLine(l.text, "Failover is on.")
	}
	printFailoverHolds(l.text, f)
	return f, l.out.result(f)
}

// printFailoverHolds prints a line for everything that holds failover back.
func printFailoverHolds(to io.Writer, f clusterapi.Failover) {
	const confirm = "If it is powered off, fail its servers over with: kilonova node confirm-dead %[1]s --yes"
	if f.PausedAt != nil {
		since := f.PausedAt.UTC().Format(time.RFC3339)
		if f.Reason != "" {
			since += " (" + f.Reason + ")"
		}
		printLine(to, "Failover has been paused since %s. End the pause with: kilonova cluster failover resume", since)
	}
	for _, name := range f.Unconfirmed {
		printLine(to, "%s has not confirmed the pause, so its HA servers still need its lease.", name)
	}
	for _, name := range f.Awaited {
		printLine(to, "%[1]s is awaited after a cold start until %[2]s. "+confirm, name, f.WaitEnds.UTC().Format(time.RFC3339))
	}
	for _, name := range f.Stranded {
		printLine(to, "%[1]s is down, and its unprotected HA servers may still run there. "+confirm, name)
	}
}
