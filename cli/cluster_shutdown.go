package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// shutdownSilence is how long a command follows a shutdown without an answer. A battery may be
// running out, so its caller must get the chance to continue.
const shutdownSilence = 30 * time.Second

var shutdownColumns = []column[clusterapi.ShutdownNode]{
	{"Name", "name", func(n clusterapi.ShutdownNode) any { return n.Name }},
	{"Step", "step", func(n clusterapi.ShutdownNode) any { return n.Step }},
	{"Still on", "running", func(n clusterapi.ShutdownNode) any { return n.Running }},
}

func newClusterShutdownCommand() *cobra.Command {
	var req clusterapi.NewShutdown
	var q confirmation
	var noWait bool
	cmd := clusterCommand("shutdown", "Shut down all servers, and optionally power the hosts off", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		question := "Shut down all servers of all projects?"
		if req.PowerOff {
			question = "Shut down all servers of all projects, and power off all hosts?"
		}
		if err := q.ask(l.out, "%s", question); err != nil {
			return err
		}
		return callShutdown(cmd.Context(), l, clusterapi.ShutDownCluster, &req, !noWait)
	})
	cmd.Long = `Shuts down all running servers in reverse start order, and waits until they are off. Nothing
starts or fails over until most hosts have booted again, or until "kilonova cluster start". Then the
same servers start again. Repeat the command to add --power-off or --force.

To power off, a host runs /etc/kilonova/hooks/poweroff, or else "systemctl poweroff". Witnesses stay on.`
	fl := cmd.Flags()
	fl.BoolVar(&req.PowerOff, "power-off", false, "power the hosts off when all servers are off")
	fl.BoolVar(&req.Force, "force", false, "also cut the power of paused servers, and of those whose stop would fail at their time limit")
	fl.BoolVar(&noWait, "no-wait", false, "return when the shutdown has begun")
	q.add(cmd)
	cmd.AddCommand(clusterCommand("status", "Show the progress of the shutdown", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		return callShutdown(cmd.Context(), l, clusterapi.ShowShutdown, clusterapi.None{}, false)
	}))
	return cmd
}

// callShutdown sends a request about the cluster's shutdown, and prints its state.
func callShutdown[In any](ctx context.Context, l *clusterClient, route clusterapi.Route[In, clusterapi.Shutdown], in In, wait bool) error {
	got, err := callWith(ctx, l, route, in)
	if err != nil {
		return err
	}
	if wait {
		err := l.followShutdown(ctx, func(ctx context.Context) (string, error) {
			err := refresh(ctx, l, clusterapi.ShowShutdown, &got)
			var hosts []string
			for _, n := range got.Nodes {
				if n.Step == "stopping" {
					hosts = append(hosts, fmt.Sprintf("%s (%d running)", n.Name, len(n.Running)))
				}
			}
			return strings.Join(hosts, ", "), err
		})
		if err != nil {
			return err
		}
		if got.Status == "none" {
			return errors.New("the cluster was started again before its shutdown was complete")
		}
	}
	return l.printShutdown(got)
}

func (l *clusterClient) printShutdown(d clusterapi.Shutdown) error {
	err := l.out.result(d)
	if !l.out.json && d.Status != "none" {
		err = printList(l.out, shutdownColumns, d.Nodes)
	}
	if len(d.ForcedOff) > 0 {
		printLine(l.text, "These servers did not shut down in time, so their power was cut: %s", strings.Join(d.ForcedOff, ", "))
	}
	for _, n := range d.Nodes {
		if n.Step == "returned" && d.PowerOff {
			printLine(l.text, "%s has booted again, so it stays on.", n.Name)
		}
		if n.Problem != "" {
			printLine(l.text, "%s: %s", n.Name, n.Problem)
		}
	}
	switch {
	case d.Status == "failed" && !d.Force:
		return errors.New("the shutdown is not complete: repeat it with --force to cut the power of servers, or end it with `kilonova cluster start`")
	case d.Status == "failed":
		return errors.New("the shutdown is not complete: power the failed hosts off, or end it with `kilonova cluster start`")
	case d.Status == "none":
		printLine(l.text, "The cluster is not shut down.")
		if d.LongestSeconds > 0 {
			printLine(l.text, "Its servers may take up to %s to shut down, if the nodes have the default --shutdown-timeout.", time.Duration(d.LongestSeconds)*time.Second)
		}
	case d.Status == "stopping":
		printLine(l.text, "The cluster is shutting down.")
	case d.PowerOff:
		printLine(l.text, "All servers are off, and the hosts power off. The servers start again when the hosts return.")
	default:
		printLine(l.text, "All servers are off. They start again when most hosts have rebooted, or with `kilonova cluster start`.")
	}
	return err
}

// followShutdown prints what poll says is being waited for, until that is nothing.
func (l *clusterClient) followShutdown(ctx context.Context, poll func(context.Context) (string, error)) error {
	w := client.Wait{For: "the shutdown", Every: time.Second / 2, Outage: shutdownSilence}
	w.Changed = func(waitsFor string) { printLine(l.text, "Waiting for %s.", waitsFor) }
	return w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		bounded, cancel := context.WithTimeout(ctx, shutdownSilence)
		defer cancel()
		waitsFor, err := poll(bounded)
		return waitsFor, waitsFor == "", err
	})
}

func newClusterStartCommand() *cobra.Command {
	cmd := clusterCommand("start", "End a shutdown, and start the servers that ran before it", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		got, err := call(cmd.Context(), l, clusterapi.ShowShutdown)
		if err != nil {
			return err
		}
		if got.Status == "none" {
			return l.printShutdown(got)
		}
		if got, err = call(cmd.Context(), l, clusterapi.StartCluster); err != nil {
			return err
		}
		printLine(l.text, "The servers that ran before the shutdown are starting.")
		return l.out.result(got)
	})
	cmd.Long = `Ends what "kilonova cluster shutdown" has begun, even if it is not complete. The servers that it
has stopped start in their start order, and failover works again.`
	return cmd
}

// newPreparePowerOffCommand is what kilonova-guests.service runs when the host goes down.
func newPreparePowerOffCommand() *cobra.Command {
	cmd := localCommand("prepare-poweroff", "Shut down this host's guests before it goes down", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		var got clusterapi.HostShutdown
		err := l.followShutdown(cmd.Context(), func(ctx context.Context) (string, error) {
			err := refresh(ctx, l, clusterapi.ShutDownHost, &got)
			return got.WaitsFor, err
		})
		if err != nil {
			return err
		}
		printLine(l.text, "The host may go down. Its guests start again when the daemon next starts.")
		return l.out.result(got)
	})
	cmd.Long = `Shuts down this host's guests, and waits for those of other hosts that are going down too. It needs
no quorum. The guests start again when the daemon next starts. systemd runs this at a poweroff or reboot.`
	return cmd
}
