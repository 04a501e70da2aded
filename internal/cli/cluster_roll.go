package cli

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var rollColumns = []column[clusterapi.RollNode]{
	{"Name", "name", func(n clusterapi.RollNode) any { return n.Name }},
	{"Step", "step", func(n clusterapi.RollNode) any { return n.Step }},
	{"Since", "since", func(n clusterapi.RollNode) any { return n.Since }},
	{"Version", "version", func(n clusterapi.RollNode) any { return n.Version }},
}

func newRollCommand() *cobra.Command {
	var upgrade, reboot, wait bool
	var timeout time.Duration
	var req clusterapi.NewRoll
	var q confirmation
	cmd := clusterCommand("roll --upgrade|--reboot", "Upgrade or reboot all hosts, one at a time", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		if timeout < time.Second || timeout > 24*time.Hour {
			return usagef("--host-timeout must be between 1s and 24h")
		}
		if req.Kind, req.TimeoutSeconds = "upgrade", int(timeout/time.Second); reboot {
			req.Kind = "reboot"
		}
		if err := q.ask(l.out, "Start the %s of all hosts?", req.Kind); err != nil {
			return err
		}
		return l.roll(cmd.Context(), http.MethodPost, "", attributes{"roll": req}, wait)
	})
	cmd.Long = `Upgrades or reboots all hosts, one at a time, and stops at the first failure. The cluster does the
work, so it continues after this command has ended.

Each host runs its own hook, /etc/kilonova/hooks/upgrade or /etc/kilonova/hooks/reboot. Without one,
it upgrades the package kilonova with apt, or runs "systemctl reboot". Running servers move to
other hosts before a reboot, and stay where they are in an upgrade.`
	fl := cmd.Flags()
	fl.BoolVar(&upgrade, "upgrade", false, "upgrade Kilonova")
	fl.BoolVar(&reboot, "reboot", false, "reboot the hosts")
	fl.BoolVar(&req.Cold, "cold", false, "stop, move and start the servers that cannot migrate live")
	fl.DurationVar(&timeout, "host-timeout", 30*time.Minute, "how long a host may take for its hook and its return")
	fl.BoolVar(&wait, "wait", false, "follow the roll until it ends, fails or is paused")
	cmd.MarkFlagsOneRequired("upgrade", "reboot")
	cmd.MarkFlagsMutuallyExclusive("upgrade", "reboot")
	q.add(cmd)
	for _, c := range []struct{ verb, short, method, path string }{
		{"status", "Show the progress of the latest roll", http.MethodGet, ""},
		{"pause", "Let the roll begin no further reboot or upgrade", http.MethodPost, "/pause"},
		{"resume", "Continue a roll that was paused or has failed", http.MethodPost, "/resume"},
		{"cancel", "End the roll, and the drain that it has begun", http.MethodPost, "/cancel"},
	} {
		sub := clusterCommand(c.verb, c.short, cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			return l.roll(cmd.Context(), c.method, c.path, nil, wait)
		})
		if c.verb == "status" || c.verb == "resume" {
			sub.Flags().AddFlag(fl.Lookup("wait"))
		}
		cmd.AddCommand(sub)
	}
	return cmd
}

// roll sends a request about the roll, and prints its state.
func (l *clusterClient) roll(ctx context.Context, method, path string, body any, wait bool) error {
	var got struct{ Roll clusterapi.Roll }
	if err := l.call(ctx, method, "/roll"+path, body, &got); err != nil {
		return err
	}
	steps := map[string]string{}
	for answered := time.Now(); wait && got.Roll.Status == "running"; {
		for _, n := range got.Roll.Nodes {
			if steps[n.Name] != n.Step && n.Step != "waiting" {
				printLine(l.text, "%s: %s", n.Name, n.Step)
			}
			steps[n.Name] = n.Step
		}
		if err := sleep(ctx, time.Second); err != nil {
			return fmt.Errorf("interrupted; the roll continues: %w", err)
		}
		if err := l.call(ctx, http.MethodGet, "/roll", nil, &got); err == nil {
			answered = time.Now()
		} else if time.Since(answered) > time.Hour { // The node that answers has its turn, too.
			return fmt.Errorf("follow the roll, which may continue: %w", err)
		}
	}
	r := got.Roll
	err := l.out.result(r)
	switch {
	case l.out.json:
	case r.Status == "none":
		printLine(l.text, "No roll is in progress.")
	default:
		printLine(l.text, "The %s %s.", r.Kind, map[string]string{"running": "is running", "paused": "is paused", "failed": "has stopped", "done": "is complete"}[r.Status])
		err = printList(l.out, rollColumns, r.Nodes)
	}
	if r.Status == "failed" {
		return fmt.Errorf("the roll has stopped at %s (continue with `kilonova cluster roll resume`)", oneLine(r.Fault))
	}
	return err
}
