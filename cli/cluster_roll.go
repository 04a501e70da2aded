package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

var rollColumns = []column[clusterapi.RollNode]{
	{"Name", "name", func(n clusterapi.RollNode) any { return n.Name }},
	{"Step", "step", func(n clusterapi.RollNode) any { return n.Step }},
	{"Since", "since", func(n clusterapi.RollNode) any { return n.Since }},
	{"Version", "version", func(n clusterapi.RollNode) any { return n.Version }},
	{"Detail", "detail", func(n clusterapi.RollNode) any { return n.Detail }},
}

// rollFlags are those of the commands that start a roll.
type rollFlags struct {
	req     clusterapi.NewRoll
	file    string
	timeout time.Duration
	wait    bool
	confirm confirmation
}

func (f *rollFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.BoolVar(&f.req.Cold, "cold", false, "stop, move and start the servers that cannot migrate live")
	fl.BoolVar(&f.req.AllowNoHA, "allow-no-ha", false, "leave replicas on a host that reboots; their servers cannot fail over until it is back")
	fl.DurationVar(&f.timeout, "host-timeout", 30*time.Minute, "how long a host may take for its hook and its return")
	fl.BoolVar(&f.wait, "wait", false, "follow the roll until it ends, fails or is paused")
	f.confirm.add(cmd)
}

func (f *rollFlags) start(ctx context.Context, l *clusterClient) error {
	if f.timeout < time.Second || f.timeout > 24*time.Hour {
		return usagef("--host-timeout must be between 1s and 24h")
	}
	f.req.TimeoutSeconds = int(f.timeout / time.Second)
	var data []byte
	if f.file != "" {
		if info, err := os.Stat(f.file); err == nil && info.Size() > hostsystem.MaxPackageBytes {
			return fmt.Errorf("%s is too large to be Kilonova's package", f.file)
		}
		var err error
		if data, err = os.ReadFile(f.file); err != nil {
			return err
		}
	}
	if f.req.Kind != "reboot" {
		printLine(f.confirm.cmd.ErrOrStderr(), "Note: while a host's daemon restarts, the replicas on it fall behind. The roll waits until they are current again.")
	}
	if f.req.Kind != "upgrade" && !f.req.NoReboot {
		route := clusterapi.ShowRollEstimate.With("node", f.req.Node).With("cold", f.req.Cold).With("allow_no_ha", f.req.AllowNoHA)
		if e, _ := call(ctx, l, route); e.Text != "" { // The roll makes its own checks, so it needs no estimate.
			printLine(f.confirm.cmd.ErrOrStderr(), "Note: servers move before each reboot. %s", e.Text)
		}
	}
	if err := f.confirm.ask(l.out, "Start the %s of %s?", f.req.Kind, cmp.Or(f.req.Node, "all hosts")); err != nil {
		return err
	}
	if f.file == "" {
		return callRoll(ctx, l, clusterapi.StartRoll, f.req, f.wait)
	}
	route := clusterapi.RollPackage.With("timeout_seconds", f.req.TimeoutSeconds).With("node", f.req.Node)
	return callRoll(ctx, l, route, data, f.wait)
}

func newRollCommand() *cobra.Command {
	var upgrade, update, reboot bool
	var f rollFlags
	cmd := clusterCommand("roll --install-updates|--upgrade|--reboot", "Update, upgrade or reboot all hosts, one at a time", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		for _, name := range []string{"package", "node"} {
			if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
				return usagef("--%s must not be empty", name)
			}
		}
		if f.req.Kind = "upgrade"; reboot {
			f.req.Kind = "reboot"
		} else if update {
			f.req.Kind = "update"
		}
		return f.start(cmd.Context(), l)
	})
	cmd.Long = `Updates, upgrades or reboots all hosts, one at a time, and stops at the first failure. The cluster does
the work, so it continues after this command has ended.

Running servers and their replicas move to other hosts before a reboot, and the servers return after
it. The roll is refused if they would not fit, or would lose their protection. They stay where they
are while packages are installed. A host's own hook in /etc/kilonova/hooks replaces the default action.`
	fl := cmd.Flags()
	fl.BoolVar(&update, "install-updates", false, "install all updates with apt, and reboot the hosts that need it")
	fl.BoolVar(&f.req.NoReboot, "no-reboot", false, "with --install-updates, reboot no host")
	fl.BoolVar(&upgrade, "upgrade", false, "upgrade Kilonova")
	fl.StringVar(&f.file, "package", "", "with --upgrade, send this Debian package `file` to the hosts")
	fl.BoolVar(&reboot, "reboot", false, "reboot the hosts")
	fl.StringVar(&f.req.Node, "node", "", "take only this node")
	cmd.MarkFlagsOneRequired("install-updates", "upgrade", "reboot")
	cmd.MarkFlagsMutuallyExclusive("install-updates", "upgrade", "reboot")
	cmd.MarkFlagsMutuallyExclusive("install-updates", "package", "reboot")
	cmd.MarkFlagsMutuallyExclusive("no-reboot", "package")
	f.add(cmd)
	for _, c := range []struct {
		verb, short string
		route       clusterapi.Route[clusterapi.None, clusterapi.Roll]
	}{
		{"status", "Show the progress of the latest roll", clusterapi.ShowRoll},
		{"pause", "Let the roll begin no further reboot or upgrade", clusterapi.PauseRoll},
		{"resume", "Continue a roll that was paused or has failed", clusterapi.ResumeRoll},
		{"cancel", "End the roll, and the drain that it has begun", clusterapi.CancelRoll},
	} {
		sub := clusterCommand(c.verb, c.short, cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			return callRoll(cmd.Context(), l, c.route, clusterapi.None{}, f.wait)
		})
		if c.verb == "status" || c.verb == "resume" {
			sub.Flags().AddFlag(fl.Lookup("wait"))
		}
		cmd.AddCommand(sub)
	}
	return cmd
}

// callRoll sends a request about the roll, and prints its state.
func callRoll[In any](ctx context.Context, l *clusterClient, route clusterapi.Route[In, clusterapi.Roll], in In, wait bool) error {
	r, err := callWith(ctx, l, route, in)
	if err != nil {
		return err
	}
	if wait && r.Status == "running" {
		if err := followRoll(ctx, l, &r); err != nil {
			return err
		}
	}
	err = l.out.result(r)
	switch {
	case l.out.json:
	case r.Status == "none":
		printLine(l.text, "No roll is in progress.")
	case r.Unchanged:
		printLine(l.text, "The %s is complete. It has changed nothing, because no host has found a newer package.", r.Kind)
		err = printList(l.out, rollColumns, r.Nodes)
	default:
		printLine(l.text, "The %s %s.", r.Kind, map[string]string{"running": "is running", "paused": "is paused", "failed": "has stopped", "done": "is complete"}[r.Status])
		err = printList(l.out, rollColumns, r.Nodes)
	}
	if r.Status == "failed" {
		return fmt.Errorf("the roll has stopped at %s (continue with `kilonova cluster roll resume`)", oneLine(r.Fault))
	}
	return err
}

// followRoll prints each node's steps until the roll no longer runs.
func followRoll(ctx context.Context, l *clusterClient, r *clusterapi.Roll) error {
	steps := map[string]string{}
	w := client.Wait{For: "the roll", Every: time.Second, Outage: time.Hour} // The node that answers has its turn, too.
	return w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		for _, n := range r.Nodes {
			if steps[n.Name] != n.Step && n.Step != "waiting" {
				printLine(l.text, "%s: %s", n.Name, n.Step)
			}
			steps[n.Name] = n.Step
		}
		err := refresh(ctx, l, clusterapi.ShowRoll, r)
		return "", r.Status != "running", err
	})
}
