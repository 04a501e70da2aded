package cli

import (
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var hostDiskColumns = []column[clusterapi.HostDisk]{
	{"Device", "device", func(d clusterapi.HostDisk) any { return d.Device }},
	{"Model", "model", func(d clusterapi.HostDisk) any { return d.Model }},
	{"Serial", "serial", func(d clusterapi.HostDisk) any { return d.Serial }},
	{"Size", "size_bytes", func(d clusterapi.HostDisk) any { return bytesSize(d.SizeBytes) }},
	{"Type", "type", func(d clusterapi.HostDisk) any { return d.Type }},
	{"Use", "use", func(d clusterapi.HostDisk) any { return d.Use }},
	{"Pools", "pools", func(d clusterapi.HostDisk) any { return d.Pools }},
	{"Detail", "use_detail", func(d clusterapi.HostDisk) any { return d.UseDetail }},
	{"Health", "health", func(d clusterapi.HostDisk) any { return d.Health }},
	{"Reason", "health_detail", func(d clusterapi.HostDisk) any { return d.HealthDetail }},
}

func newNodeDisksCommand() *cobra.Command {
	cmd := clusterCommand("disks NODE", "List the disks of a node, with their use and SMART health", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			disks, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListHostDisks.At(args[0]))
			if err != nil {
				return err
			}
			return printList(l.out, hostDiskColumns, disks)
		})
	cmd.Long = `Lists a node's disks without waking those that sleep. The use is system, pool, holder (part of
RAID, LVM or the like), partitions, signature or empty. "kilonova pool add --device" takes empty ones.`
	return cmd
}
