package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// sanRow is one LUN on one host.
type sanRow struct {
	host string
	clusterapi.SANLUN
}

var sanColumns = []column[sanRow]{
	{"WWID", "wwid", func(r sanRow) any { return r.WWID }},
	{"Node", "node", func(r sanRow) any { return r.host }},
	{"Model", "model", func(r sanRow) any { return r.Model }},
	{"Size", "bytes", func(r sanRow) any { return bytesSize(r.Bytes) }},
	{"Pool", "pool", func(r sanRow) any { return r.Pool }},
	{"Paths", "paths", func(r sanRow) any { return pathsText(r.Paths) }},
}

var sanNodeColumns = []column[clusterapi.StoragePoolNode]{
	{"Node", "name", func(n clusterapi.StoragePoolNode) any { return n.Name }},
	{"Paths", "paths", func(n clusterapi.StoragePoolNode) any { return pathsText(n.Paths) }},
	{"Problem", "problem", func(n clusterapi.StoragePoolNode) any { return n.Problem }},
}

func pathsText(paths []clusterapi.SANPath) string {
	var all []string
	for _, p := range paths {
		text := strings.TrimSpace(p.Device + " " + p.Via)
		if p.State != "" {
			text += " (" + p.State + ")"
		}
		if !p.Up {
			text += " DOWN"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func newSANCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "san", Short: "Connect the hosts to a storage array"}
	forget := clusterCommand("forget PORTAL", "Stop logging hosts in at an iSCSI portal", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.ForgetISCSI.At(args[0])); err != nil {
				return err
			}
			l.out.say("Forgot the portal %s. Each host keeps its sessions until it reboots.", args[0])
			return l.out.result(map[string]any{"id": args[0], "deleted": true})
		})
	cmd.AddCommand(newSANLoginCommand(), forget,
		clusterCommand("list", "List the LUNs that each host sees, and the hosts' iSCSI names", cobra.NoArgs,
			func(cmd *cobra.Command, l *clusterClient, _ []string) error { return l.printSAN(cmd.Context()) }))
	return cmd
}

func newSANLoginCommand() *cobra.Command {
	var login clusterapi.ISCSILogin
	var passwordFile string
	cmd := clusterCommand("login PORTAL...", "Log all hosts in to an iSCSI array", cobra.MinimumNArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
			if login.Portals = args; login.User != "" || login.InitiatorAsUser || passwordFile != "" {
				if login.Password, err = readPassword(cmd, passwordFile, "CHAP secret: "); err != nil {
					return err
				}
			}
			if _, err := callWith(cmd.Context(), l, clusterapi.LoginISCSI, login); err != nil {
				return err
			}
			l.out.say("All hosts are logged in.")
			return l.printSAN(cmd.Context())
		})
	cmd.Long = `Has every hypervisor log in to all targets at each portal, which is an IP address with an optional port. Give one
portal for each path. Hosts that boot or join later log in by themselves. Repeat the command to change the secret.

First allow the hosts' iSCSI names at the array; "kilonova san list" shows them.`
	cmd.Example = `  kilonova san login 192.0.2.10 198.51.100.10 --user kilonova
  kilonova san login 192.0.2.10 198.51.100.10 --initiator-as-user`
	cmd.Flags().StringVar(&login.User, "user", "", "user name for CHAP")
	cmd.Flags().BoolVar(&login.InitiatorAsUser, "initiator-as-user", false, "use each host's iSCSI name as its user name for CHAP")
	cmd.MarkFlagsMutuallyExclusive("user", "initiator-as-user")
	cmd.Flags().StringVar(&passwordFile, "password-file", "", "`file` with the CHAP secret; - reads standard input (default: ask)")
	return cmd
}

func (l *clusterClient) printSAN(ctx context.Context) error {
	san, err := call(ctx, l, clusterapi.SurveySAN)
	if err != nil {
		return err
	}
	if l.out.json {
		return l.out.result(san)
	}
	var rows []sanRow
	for _, h := range san.Hosts {
		switch {
		case h.Problem != "":
			printLine(l.text, "%s: %s", h.Name, h.Problem)
		case h.Initiator == "":
			printLine(l.text, "%s has no iSCSI name. For iSCSI, install open-iscsi and start iscsid there.", h.Name)
		default:
			printLine(l.text, "%s has the iSCSI name %s", h.Name, h.Initiator)
		}
		for _, lun := range h.LUNs {
			rows = append(rows, sanRow{h.Name, lun})
		}
	}
	for _, p := range san.Portals {
		printLine(l.text, "All hosts log in at %s.", p.Address)
	}
	slices.SortStableFunc(rows, func(a, b sanRow) int { return strings.Compare(a.WWID, b.WWID) })
	printLine(l.text, "")
	return printList(l.out, sanColumns, rows)
}

func newPoolGrowCommand() *cobra.Command {
	return clusterCommand("grow POOL", "Use all of a SAN pool's LUN, after the array has extended it", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.GrowPool.At(args[0])); err != nil {
				return err
			}
			l.out.say("The pool %s uses all of its LUN. Every host shows the new size within a minute.", args[0])
			return l.out.result(map[string]any{"id": args[0]})
		})
}

func newPoolCheckCommand() *cobra.Command {
	cmd := clusterCommand("check POOL", "Prove again that a SAN pool's array shuts a lost host out", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.CheckPool.At(args[0])); err != nil {
				return err
			}
			l.out.say("The array of the pool %s has proved that it shuts a lost host out.", args[0])
			return l.out.result(map[string]any{"id": args[0]})
		})
	cmd.Long = `Has one host shut another out, and records the result. Guests keep running. The host that uses the fewest volumes
is shut out, and its requests to the pool wait for that moment. The command fails unless the fence is proved.

Run it when a pool has no fence, and after a change to the array or its firmware.`
	return cmd
}

func newPoolUnfenceCommand() *cobra.Command {
	cmd := clusterCommand("unfence POOL NAME", "Stop waiting for a removed host that a SAN pool cannot shut out", cobra.ExactArgs(2),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.UnfenceInSAN.At(args[0], args[1])); err != nil {
				return err
			}
			l.out.say("The pool %s no longer waits for %s.", args[0], args[1])
			return l.out.result(map[string]any{"id": args[0], "node": args[1]})
		})
	cmd.Long = `States that a removed host is off, or cut off from the array for good. If one of its guests still runs, it will
overwrite other servers' disks.`
	return cmd
}

// printLUN prints what only a SAN pool has.
func printLUN(to io.Writer, lun *clusterapi.StoragePoolLUN) {
	printLine(to, "Its LUN is %s.", lun.WWID)
	if lun.NoFence == "" {
		printLine(to, "The array has proved that it shuts a lost host out.")
	} else {
		printLine(to, "Failover needs a BMC, because the array's fence is not proved: %s.", lun.NoFence)
		printLine(to, "\"kilonova pool check\" repeats the proof.")
	}
	if lun.Lock != "" {
		printLine(to, "%s has the lock. Other changes wait for it.", lun.Lock)
	}
	for _, f := range lun.Fences {
		printLine(to, "%s", strings.TrimSuffix(fmt.Sprintf("The fence of %s is %s: %s", f.Node, f.State, f.Problem), ": "))
	}
}

// printUnfencedPools names the hosts whose servers in a SAN pool would not fail over by themselves.
func (l *clusterClient) printUnfencedPools(ctx context.Context, to io.Writer, nodes []clusterapi.Node) error {
	pools, err := call(ctx, l, clusterapi.ListStoragePools)
	if err != nil {
		return client.UnlessMissing(err) // An earlier release has no pools.
	}
	for _, p := range pools {
		for _, n := range nodes {
			if p.LUN != nil && p.LUN.NoFence != "" && n.BMC == nil && n.Role != "witness" {
				printLine(to, "%s: its servers in the pool %s cannot fail over without a BMC, because the array's fence is not proved", n.Name, p.Name)
			}
		}
	}
	return nil
}
