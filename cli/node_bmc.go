package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var bmcColumns = []column[clusterapi.BMC]{
	{"Address", "address", func(b clusterapi.BMC) any { return b.Address }},
	{"User", "user", func(b clusterapi.BMC) any { return b.User }},
	{"Status", "status", func(b clusterapi.BMC) any { return b.Status }},
	{"Problem", "problem", func(b clusterapi.BMC) any { return b.Problem }},
	{"Checked", "checked", func(b clusterapi.BMC) any { return b.Checked }},
	{"Being fenced", "fencing", func(b clusterapi.BMC) any { return b.Fencing }},
	{"Power off", "power_off", func(b clusterapi.BMC) any { return b.PowerOff }},
	{"Delay", "delay", func(b clusterapi.BMC) any { return b.Delay }},
	{"System UUID", "system_uuid", func(b clusterapi.BMC) any { return b.SystemUUID }},
	{"Fingerprint", "fingerprint", func(b clusterapi.BMC) any { return b.Fingerprint }},
	{"", "ca_cert", func(b clusterapi.BMC) any { return b.CACert }},
}

func newBMCCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "bmc", Short: "Fence hosts through their management controllers (Redfish or IPMI)"}
	cmd.AddCommand(newBMCSetCommand(),
		clusterCommand("show NODE", "Show a host's BMC and its last status", cobra.ExactArgs(1), showBMC),
		clusterCommand("check NODE", "Ask a host's BMC now, and fail if it cannot be used", cobra.ExactArgs(1), checkBMC),
		clusterCommand("unset NODE", "Forget a host's BMC", cobra.ExactArgs(1), unsetBMC))
	return cmd
}

func newBMCSetCommand() *cobra.Command {
	var req clusterapi.NewBMC
	var passwordFile, caFile string
	cmd := clusterCommand("set NODE ADDRESS --user USER", "Set or replace a host's BMC", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
		if req.Address = args[1]; req.User == "" {
			return usagef("--user is required")
		}
		if caFile != "" {
			if req.CACert, err = readCAFile(cmd.InOrStdin(), caFile); err != nil {
				return fmt.Errorf("--ca-file: %w", err)
			}
		}
		if req.Password, err = readPassword(cmd, passwordFile, "BMC password: "); err != nil {
			return err
		}
		bmc, err := callWith(cmd.Context(), l, clusterapi.SetBMC.At(args[0]), req)
		if err != nil {
			return err
		}
		l.out.say("Set the BMC of %s.", args[0])
		return printBMC(l, bmc)
	})
	cmd.Long = `Sets a host's BMC, and replaces all of its earlier settings. When the host falls silent and its BMC
reads "off", its HA servers fail over at once.

ADDRESS is ipmi://HOST[:PORT], or https://HOST[:PORT] for Redfish. If the BMC manages several
systems, add /redfish/v1/Systems/ID. The BMC must answer, and report the host's system UUID.`
	cmd.Example = `  kilonova node bmc set host-2 ipmi://192.0.2.102 --user fence
  kilonova node bmc set host-3 https://bmc-3.example.com --user fence --ca-file ca.pem`
	f := cmd.Flags()
	f.StringVar(&req.User, "user", "", "user of the BMC that may control power")
	f.StringVar(&passwordFile, "password-file", "", "`file` with the password; - reads standard input (default: ask)")
	f.StringVar(&caFile, "ca-file", "", "`file` with the CA certificates of a Redfish BMC (default: the hosts' trust store)")
	f.StringVar(&req.Fingerprint, "fingerprint", "", "accept only the certificate with this `SHA-256`, such as a self-signed one")
	f.StringVar(&req.SystemUUID, "system-uuid", "", "`UUID` that the BMC reports, if the host's differs; with another host's BMC, guests can run twice")
	f.StringVar(&req.PowerOff, "power-off", "", "when to cut a silent host's power: needed (an HA server waits for it), always or never (default: needed)")
	f.StringVar(&req.Delay, "delay", "", "`duration` of the silence before a power-off (default: 5m)")
	choices(cmd, "power-off", cluster.BMCPowerOffNeeded, cluster.BMCPowerOffAlways, cluster.BMCPowerOffNever)
	return cmd
}

// printBMC accepts nil, which is the reply if another request has just removed the BMC.
func printBMC(l *clusterClient, b *clusterapi.BMC) error {
	return printOne(l.out, bmcColumns, *cmp.Or(b, new(clusterapi.BMC)))
}

func showBMC(cmd *cobra.Command, l *clusterClient, args []string) error {
	bmc, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowBMC.At(args[0]))
	if err != nil {
		return err
	}
	return printBMC(l, bmc)
}

func checkBMC(cmd *cobra.Command, l *clusterClient, args []string) (failed error) {
	bmc, err := call(cmd.Context(), l, clusterapi.CheckBMC.At(args[0]))
	if err != nil {
		return err
	}
	if bmc != nil && bmc.Problem != "" {
		failed = errors.New(bmc.Problem)
	}
	return cmp.Or(printBMC(l, bmc), failed)
}

func unsetBMC(cmd *cobra.Command, l *clusterClient, args []string) error {
	if _, err := call(cmd.Context(), l, clusterapi.UnsetBMC.At(args[0])); err != nil {
		return err
	}
	l.out.say("Removed the BMC of %s.", args[0])
	return l.out.result(map[string]any{"id": args[0], "deleted": true})
}

func newPowerOnCommand() *cobra.Command {
	var w waitFlags
	cmd := clusterCommand("power-on NODE", "Power a host on through its BMC", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		bmc, err := call(cmd.Context(), l, clusterapi.PowerOnHost.At(args[0]))
		if err != nil {
			return err
		}
		l.out.say("Powered %s on. It rejoins the cluster when it has booted.", args[0])
		if err := w.until(cmd, "node "+args[0], func(ctx context.Context) (workState, error) {
			now, err := call(ctx, l, clusterapi.ShowNode.At(args[0]))
			return workState{text: now.State, percent: -1, done: now.State == "up"}, err
		}); err != nil {
			return err
		}
		return l.out.result(bmc)
	})
	w.add(cmd)
	return cmd
}
