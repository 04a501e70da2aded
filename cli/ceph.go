package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var cephPoolResource = clusterResource[clusterapi.CephPool]{
	noun: "Ceph pool", arg: "POOL", columns: cephPoolColumns,
	lists: listOf(clusterapi.ListCephPools), shows: clusterapi.ShowCephPool, deletes: clusterapi.RemoveCephPool,
	name: func(p clusterapi.CephPool) string { return p.Name },
}

var cephPoolColumns = []column[clusterapi.CephPool]{
	{"", "id", func(p clusterapi.CephPool) any { return p.ID }},
	{"Name", "name", func(p clusterapi.CephPool) any { return p.Name }},
	{"Pool", "pool", func(p clusterapi.CephPool) any { return p.Pool }},
	{"User", "user", func(p clusterapi.CephPool) any { return p.User }},
	{"Monitors", "monitors", func(p clusterapi.CephPool) any { return p.Monitors }},
	{"FSID", "fsid", func(p clusterapi.CephPool) any { return p.FSID }},
	{"Namespace", "namespace", func(p clusterapi.CephPool) any { return p.Namespace }},
	{"Data pool", "data_pool", func(p clusterapi.CephPool) any { return p.DataPool }},
	{"", "created", func(p clusterapi.CephPool) any { return p.Created }},
	{"", "nodes", func(p clusterapi.CephPool) any { return p.Nodes }},
}

var cephNodeColumns = []column[clusterapi.CephNode]{
	{"Node", "name", func(n clusterapi.CephNode) any {
		if n.Removed {
			return n.Name + " (removed)"
		}
		return n.Name
	}},
	{"Reaches the pool", "reaches", func(n clusterapi.CephNode) any { return n.Reaches }},
	{"Addresses", "addresses", func(n clusterapi.CephNode) any { return n.Addresses }},
	{"Fence", "fence", func(n clusterapi.CephNode) any { return cmp.Or(n.Fence, "none") }},
	{"Problem", "problem", func(n clusterapi.CephNode) any { return n.Problem }},
}

func newCephCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ceph", Short: "Keep volumes in the pools of an existing Ceph cluster"}
	cmd.AddCommand(
		newCephAddCommand(),
		newCephSetCommand(),
		newCephUnfenceCommand(),
		cephPoolResource.listCommand(),
		clusterCommand("show POOL", "Show a Ceph pool, which nodes reach it, and which are fenced", cobra.ExactArgs(1), showCephPool),
		cephPoolResource.deleteCommand("remove", "Remove an empty Ceph pool and its volume type"),
	)
	return cmd
}

func showCephPool(cmd *cobra.Command, l *clusterClient, args []string) error {
	pool, err := cephPoolResource.find(cmd.Context(), l.orStale(cmd), args[0])
	if err != nil {
		return err
	}
	if err := printOne(l.out, cephPoolColumns, pool); err != nil || l.out.json {
		return err
	}
	printLine(l.text, "")
	return printList(l.out, cephNodeColumns, pool.Nodes)
}

// cephFlags say how to reach a pool.
type cephFlags struct{ monitors, conf, user, keyFile string }

func (f *cephFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.monitors, "monitors", "", "addresses of the monitors, separated by commas, each with an optional port")
	cmd.Flags().StringVar(&f.conf, "conf", "", "ceph.conf to take the monitors from, instead of --monitors")
	cmd.Flags().StringVar(&f.user, "user", "", "cephx user (default: the only user in the keyring)")
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "keyring, or file with only the user's key; - reads standard input")
	cmd.MarkFlagsMutuallyExclusive("monitors", "conf")
}

// change reads the files that the flags name.
func (f *cephFlags) change(cmd *cobra.Command) (c clusterapi.CephPoolChange, err error) {
	c.User, c.Monitors = strings.TrimPrefix(f.user, "client."), splitCephMonitors(f.monitors)
	if f.conf != "" {
		if c.Monitors, err = readCephMonitors(cmd.InOrStdin(), f.conf); err != nil {
			return c, doing("read --conf", err)
		}
	}
	if f.keyFile != "" {
		if c.User, c.Key, err = readCephKey(cmd.InOrStdin(), f.keyFile, c.User); err != nil {
			return c, doing("read --key-file", err)
		}
	}
	return c, nil
}

func newCephAddCommand() *cobra.Command {
	var f cephFlags
	var pool, namespace, dataPool string
	cmd := clusterCommand("add NAME", "Register a Ceph pool, and create a volume type for it", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			c, err := f.change(cmd)
			if err != nil {
				return err
			}
			if c.User == "" {
				return errors.New("the key file does not name a user: pass --user")
			}
			c.Name, c.Pool, c.Namespace, c.DataPool = args[0], cmp.Or(pool, args[0]), namespace, dataPool
			return putResource(cmd.Context(), l, cephPoolResource, clusterapi.AddCephPool, c)
		})
	cmd.Long = `Register an RBD pool of an existing Ceph cluster, and create a volume type with the same name.

The node that takes the request first creates, writes and removes a trial image. It also tries the
user's right to change Ceph's blocklist, which fencing needs. If a capability is missing, the error
names it.`
	cmd.Example = "  kilonova ceph add fast --monitors 10.0.0.1,10.0.0.2 --pool volumes --user kilonova --key-file key\n" +
		"  kilonova ceph add fast --conf /etc/ceph/ceph.conf --pool volumes --key-file /etc/ceph/ceph.client.kilonova.keyring"
	f.addTo(cmd)
	cmd.Flags().StringVar(&pool, "pool", "", "name of the pool in Ceph (default: NAME)")
	cmd.Flags().StringVar(&namespace, "namespace", "", "existing RBD namespace in the pool; the hosts need libvirt 11.6 or later")
	cmd.Flags().StringVar(&dataPool, "data-pool", "", "pool for the data of the images, such as an erasure-coded one")
	cmd.MarkFlagsOneRequired("monitors", "conf")
	cmd.MarkFlagsOneRequired("key-file")
	return cmd
}

func newCephSetCommand() *cobra.Command {
	var f cephFlags
	cmd := clusterCommand("set POOL", "Change the monitors, the user or the key of a Ceph pool", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			c, err := f.change(cmd)
			if err != nil {
				return err
			}
			return putResource(cmd.Context(), l, cephPoolResource, clusterapi.ChangeCephPool.At(args[0]), c)
		})
	cmd.Long = `Change the monitors, the user or the key of a Ceph pool. The new values are tried first.

A running guest keeps the values that it was started with.`
	f.addTo(cmd)
	cmd.MarkFlagsOneRequired("monitors", "conf", "user", "key-file")
	return cmd
}

func newCephUnfenceCommand() *cobra.Command {
	cmd := clusterCommand("unfence POOL NODE", "Lift the fence of a node whose old guests are gone", cobra.ExactArgs(2),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.UnfenceInCeph.At(args[0], args[1])); err != nil {
				return err
			}
			printLine(l.text, "The fence of node %s is being lifted. `kilonova ceph show %s` shows when it is gone.", args[1], args[0])
			return l.out.result(map[string]any{"pool": args[0], "node": args[1]})
		})
	cmd.Long = `Lift the fence of a node in a pool's Ceph cluster. A node that comes back lifts its own fence, so
this command is only for:

  - a node that was removed,
  - a node that cannot be fenced, after "kilonova node confirm-dead", and
  - a node that is on Ceph's blocklist without a fence. It restarts its guests in that cluster.

In the first two cases, power the host off or reboot it first. A guest that still runs there would
overwrite its volumes.`
	return cmd
}
