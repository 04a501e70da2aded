package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var poolResource = clusterResource[clusterapi.StoragePool]{
	noun: "pool", arg: "POOL", whole: true,
	lists: listOf(clusterapi.ListStoragePools), shows: clusterapi.ShowStoragePool, deletes: clusterapi.RemoveStoragePool,
	name: func(p clusterapi.StoragePool) string { return p.Name },
	columns: append([]column[clusterapi.StoragePool]{
		{"Name", "name", func(p clusterapi.StoragePool) any { return p.Name }},
		{"Kind", "kind", func(p clusterapi.StoragePool) any { return p.Kind }},
		{"Status", "status", func(p clusterapi.StoragePool) any { return p.Status }},
	}, append(poolSpaceColumns(func(p clusterapi.StoragePool) *clusterapi.StoragePoolSpace { return p.Space }),
		column[clusterapi.StoragePool]{"Missing on", "missing_on", func(p clusterapi.StoragePool) any { return p.MissingOn }})...),
	details: []column[clusterapi.StoragePool]{
		{"Volume type", "volume_type", func(p clusterapi.StoragePool) any { return p.VolumeType }},
		{"Replica sync", "replica_sync", func(p clusterapi.StoragePool) any { return string(p.ReplicaSync) }},
	},
}

var poolNodeColumns = slices.Concat([]column[clusterapi.StoragePoolNode]{
	{"Node", "name", func(n clusterapi.StoragePoolNode) any { return n.Name }},
	{"Path", "path", func(n clusterapi.StoragePoolNode) any { return n.Path }},
}, poolSpaceColumns(func(n clusterapi.StoragePoolNode) *clusterapi.StoragePoolSpace { return n.Space }), []column[clusterapi.StoragePoolNode]{
	{"Reflinks", "reflinks", func(n clusterapi.StoragePoolNode) any { return n.Reflinks }},
	{"Problem", "problem", func(n clusterapi.StoragePoolNode) any { return n.Problem }},
})

func poolSpaceColumns[T any](of func(T) *clusterapi.StoragePoolSpace) []column[T] {
	size := func(field func(*clusterapi.StoragePoolSpace) int64) func(T) any {
		return func(x T) any {
			if space := of(x); space != nil {
				return bytesSize(field(space))
			}
			return ""
		}
	}
	return []column[T]{
		{"Size", "capacity_bytes", size(func(s *clusterapi.StoragePoolSpace) int64 { return s.CapacityBytes })},
		{"Used", "used_bytes", size(func(s *clusterapi.StoragePoolSpace) int64 { return s.UsedBytes })},
		{"Free", "free_bytes", size(func(s *clusterapi.StoragePoolSpace) int64 { return s.FreeBytes })},
		{"Allocated", "allocated_bytes", size(func(s *clusterapi.StoragePoolSpace) int64 { return s.AllocatedGiB << 30 })},
	}
}

func newPoolCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "pool", Short: "Manage the storage pools that hold disks"}
	cmd.AddCommand(newPoolDrainCommand(),
		newPoolAddCommand(),
		poolResource.listCommand(),
		newPoolShowCommand(),
		newPoolSetCommand(), newPoolRemoveCommand(), newPoolGrowCommand(), newPoolCheckCommand(), newPoolUnfenceCommand(),
	)
	return cmd
}

func printPool(l *clusterClient, pool clusterapi.StoragePool) error {
	if err := poolResource.print(l, pool); err != nil || l.out.json || len(pool.Nodes) == 0 {
		return err
	}
	printLine(l.text, "")
	if pool.LUN != nil {
		printLUN(l.text, pool.LUN)
		printLine(l.text, "")
		return printList(l.out, sanNodeColumns, pool.Nodes)
	}
	if err := printList(l.out, poolNodeColumns, pool.Nodes); err != nil || len(pool.MissingOn) == 0 {
		return err
	}
	l.out.say(`Its disks cannot move or fail over to %s. "kilonova pool add %s --dir PATH" gives them the pool.`, strings.Join(pool.MissingOn, ", "), pool.Name)
	return nil
}

func newPoolAddCommand() *cobra.Command {
	var c clusterapi.StoragePoolChange
	cmd := clusterCommand("add NAME", "Add a pool, or add nodes to one", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			c.Name = args[0]
			pool, err := callWith(cmd.Context(), l, clusterapi.AddStoragePool, c)
			if err != nil {
				return err
			}
			l.out.say("Added pool %s.", pool.Name)
			return printPool(l, pool)
		})
	cmd.Long = `Adds a pool, and a volume type with the same name. Repeat it with --dir to give more nodes the
pool; their paths may differ. For a Ceph pool, use "kilonova ceph add".

The directory must exist, with its file system mounted. A local one that is not itself a mount point
needs the file kilonova-local in it. Each node checks it first, and nothing changes unless
all of them accept it.

--device formats an empty disk of one node with XFS and mounts it; two devices become a mirror. A disk
with any signature is refused. Repeat an interrupted command to finish it.

--san makes a pool of LVM volumes on a blank LUN that all hosts see. It first has one host shut another out,
to prove the array's fence. "kilonova san list" shows the WWIDs.`
	cmd.Example = `  kilonova pool add fast --dir /srv/nvme
  kilonova pool add bulk --dir /srv/hdd --node n1 --node n2
  kilonova pool add safe --node n1 --device /dev/sdb --device /dev/sdc
  kilonova pool add nas --shared-dir /mnt/nas
  kilonova pool add array --san 3600a098038303053453f463045727a31`
	cmd.Flags().StringVar(&c.Dir, "dir", "", "directory on each node's own disk")
	cmd.Flags().StringVar(&c.SharedDir, "shared-dir", "", "directory on a shared file system (NFS, CephFS) that all nodes mount")
	cmd.Flags().StringSliceVar(&c.Nodes, "node", nil, "node that gets the pool; may be given more than once (default: all that lack it)")
	cmd.Flags().StringArrayVar(&c.Devices, "device", nil, "empty disk to format; give it twice for a mirror")
	cmd.Flags().StringVar(&c.SAN, "san", "", "`WWID` of a LUN on iSCSI, Fibre Channel, SAS or NVMe")
	cmd.MarkFlagsOneRequired("dir", "shared-dir", "device", "san")
	cmd.MarkFlagsMutuallyExclusive("dir", "shared-dir", "device", "san")
	cmd.MarkFlagsMutuallyExclusive("node", "shared-dir", "san")
	return cmd
}

func newPoolSetCommand() *cobra.Command {
	var settings clusterapi.StoragePoolSettings
	cmd := clusterCommand("set POOL", "Change when the replicas of a pool's disks are synced", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			pool, err := callWith(cmd.Context(), l, clusterapi.ChangeStoragePool.At(args[0]), settings)
			if err != nil {
				return err
			}
			l.out.say("Changed pool %s.", pool.Name)
			return poolResource.print(l, pool)
		})
	cmd.Long = `By default a replica syncs each write. With --replica-sync flush it syncs when the guest flushes, which is
much faster on disks without power-loss protection. If both hosts then lose power, only flushed writes survive,
as on any disk. Running servers follow within seconds.

"kilonova cluster verify" says whether it would help.`
	cmd.Example = `  kilonova pool set local --replica-sync flush`
	cmd.Flags().StringVar((*string)(&settings.ReplicaSync), "replica-sync", "", "sync replicas at each write or flush: `write|flush`")
	_ = cmd.MarkFlagRequired("replica-sync") // The flag exists.
	return cmd
}

func newPoolRemoveCommand() *cobra.Command {
	var node string
	cmd := clusterCommand("remove POOL", "Remove an empty pool and its volume types", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if !cmd.Flags().Changed("node") {
				return poolResource.delete(cmd.Context(), l, args[0], nil)
			}
			if _, err := call(cmd.Context(), l, clusterapi.RemoveStoragePool.At(args[0]).With("node", node)); err != nil {
				return err
			}
			l.out.say("Removed pool %s from node %s.", args[0], node)
			return l.out.result(map[string]any{"id": args[0], "node": node, "deleted": true})
		})
	cmd.Long = `Removes a pool that holds no disk, snapshot or replica. It deletes no file and unmounts nothing.`
	cmd.Flags().StringVar(&node, "node", "", "remove the pool only from this node")
	return cmd
}

// poolNames is a lister.
func poolNames(ctx context.Context, c *cloud) ([]string, error) {
	l, err := c.cluster()
	if err != nil {
		return nil, err
	}
	return poolResource.names(ctx, l)
}
