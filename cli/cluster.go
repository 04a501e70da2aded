package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node/lease"
)

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Manage the cluster", Long: "Manage the cluster.\n\n" + clusterAccessHelp}
	cmd.AddCommand(newShowCommand(), newSettingsCommand(), newCheckCommand(), newClusterFailoverCommand(), newRotateGossipCommand(), newRotateCACommand(),
		newClusterBackupCommand(), newConfirmRestoreCommand(), newGrantsCommand(), newCPUModelCommand(), newRollCommand(), newRebalanceCommand())
	cmd.AddCommand(newClusterShutdownCommand(), newClusterStartCommand(), newClusterVerifyCommand())
	cmd.AddCommand(newCapacityCommand(), newProtectCommand(), newClusterCertificateCommand(), newExportCommand(), newApplyCommand())
	return cmd
}

const networkDefaultsUsage = "flat networks and open default security groups (flat), or private networks and " +
	"default groups that admit only their members (neutron)"

const (
	tunnelPortUsage  = "UDP port of the VXLAN tunnels between nodes"
	vniRangeUsage    = "VXLAN network identifiers of new private networks and routers"
	encryptionUsage  = "encrypt private networks between nodes: on or off"
	keyLifetimeUsage = "time after which the cluster replaces the key of encrypted tunnels"
)

// flatDefaults reads the flag --network-defaults of "node init".
func flatDefaults(value, backup string) (bool, error) {
	switch {
	case value != clusterapi.FlatDefaults && value != clusterapi.NeutronDefaults:
		return false, fmt.Errorf("--network-defaults is %q: want flat or neutron", value)
	case value == clusterapi.FlatDefaults && backup != "":
		return false, errors.New("--network-defaults cannot be used with --restore: the backup has the cluster's settings")
	}
	return value == clusterapi.FlatDefaults, nil
}

// plainTunnels reads the flag --tunnel-encryption of "node init".
func plainTunnels(cmd *cobra.Command, value, backup string) (bool, error) {
	on, err := usertext.Bool(value)
	switch {
	case err != nil:
		return false, fmt.Errorf("--tunnel-encryption is %q: want on or off", value)
	case backup != "" && cmd.Flags().Changed("tunnel-encryption"):
		return false, errors.New("--tunnel-encryption cannot be used with --restore: the backup has the cluster's settings")
	}
	return !on, nil
}

const settingsHelp = `Shows the cluster-wide settings, or changes those given as flags.

A node that has not renewed its lease for lease-dead is declared dead, and its HA-protected servers
restart on other nodes. A server is HA-protected if it has kilonova:ha=true as a flavor extra spec
or server property, and its disks are on shared or Ceph volumes or have a current replica. The node
must have stopped those servers by then, so lease-dead must be at least

  (lease-stop + lease-kill) x 1.05 + lease-stop / 10

If you change lease-stop or lease-kill without --lease-dead, lease-dead is set to this minimum.

A server with a replica, in Ceph or on a SAN is frozen instead of powered off, and resumes if no other
node has taken it over. It has the shorter lease of lease-freeze. If you change lease-stop or lease-dead
without --lease-freeze, those two apply to all servers.

The shortest lease, 3s, outlasts one election after the leader's host fails; 7s also outlasts a
repeated election.`

const surviveUsage = "auto spreads copies of disks over zones, zone also reserves the capacity of a zone, and host ignores zones"
const volumeKeysUsage = "refuse or allow encrypted volumes on the hosts' own disks while a host stores their keys in plain text"

func newSettingsCommand() *cobra.Command {
	var stop, kill, dead, placement, networks, apiAddress, vniRange, rebalance, encryption, keyLifetime, coldWait string
	var restarts, reserve, tunnelPort int
	var expiry, freeze, recycleBin, survive, volumeKeys, dnsZone string
	var sizes customSizeFlags
	cmd := clusterCommand("settings", "Show or change cluster-wide settings", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		want := clusterapi.Settings{Stop: stop, Kill: kill, Dead: dead, Placement: placement, NetworkDefaults: networks, VNIRange: vniRange, Rebalance: rebalance}
		want.TunnelEncryption, want.TunnelKeyLifetime, want.ColdStartWait = encryption, keyLifetime, coldWait
		want.Expiry, want.Freeze, want.RecycleBin, want.Survive, want.PlainVolumeKeys = expiry, freeze, recycleBin, survive, volumeKeys
		if cmd.Flags().Changed("tunnel-port") {
			want.TunnelPort = &tunnelPort
		}
		if cmd.Flags().Changed("restarts") {
			want.Restarts = &restarts
		}
		if cmd.Flags().Changed("reserve-nodes") {
			want.Reserve = &reserve
		}
		if cmd.Flags().Changed("api-address") {
			want.APIAddress = &apiAddress
		}
		want.DNSZone = ifGiven(cmd, "dns-zone", dnsZone)
		sizes.apply(cmd, &want)
		want.ReplicaBuilds, want.ReplicaBuildMiBps = changedInt64(cmd.Flags(), "replica-builds"), changedInt64(cmd.Flags(), "replica-build-mibps")
		want.ScrubDays, want.ScrubMiBps = changedInt64(cmd.Flags(), "scrub-days"), changedInt64(cmd.Flags(), "scrub-mibps")
		want.GuestOverheadMiB = changedInt64(cmd.Flags(), "guest-overhead-mib")
		var settings clusterapi.Settings
		var err error
		if want == (clusterapi.Settings{}) {
			settings, err = call(cmd.Context(), l.orStale(cmd), clusterapi.ShowSettings)
		} else {
			settings, err = callWith(cmd.Context(), l, clusterapi.ChangeSettings, want)
		}
		if err != nil {
			return err
		}
		if l.out.json {
			return printJSON(l.out.to, settings)
		}
		return table(cmd.OutOrStdout(), "SETTING\tVALUE\tMEANING", func(w io.Writer) { printSettings(w, settings) })
	})
	cmd.Long = settingsHelp
	cmd.Example = `  kilonova cluster settings
  kilonova cluster settings --lease-stop 3400ms --lease-kill 1s --lease-dead 5s`
	cmd.Flags().StringVar(&stop, "lease-stop", "", "how long HA-protected servers keep running without a lease renewal")
	cmd.Flags().StringVar(&expiry, "lease-expiry", "", "what happens to HA-protected servers whose lease expires: freeze (where possible) or poweroff")
	cmd.Flags().StringVar(&freeze, "lease-freeze", "", "a shorter lease-stop for the servers that are frozen")
	cmd.Flags().StringVar(&kill, "lease-kill", "", "maximum time that a node takes to stop its HA-protected servers")
	cmd.Flags().StringVar(&dead, "lease-dead", "", "time without a lease renewal after which a node is declared dead")
	cmd.Flags().StringVar(&placement, "placement", "", "schedule new servers on the emptiest nodes (spread) or the fullest that fit (pack)")
	cmd.Flags().StringVar(&rebalance, "rebalance", "", rebalanceUsage)
	cmd.Flags().StringVar(&coldWait, "cold-start-wait", "", coldStartWaitUsage)
	cmd.Flags().StringVar(&networks, "network-defaults", "", networkDefaultsUsage)
	cmd.Flags().StringVar(&apiAddress, "api-address", "", apiAddressUsage+`; "" removes it`)
	cmd.Flags().IntVar(&tunnelPort, "tunnel-port", 0, tunnelPortUsage)
	cmd.Flags().StringVar(&vniRange, "vni-range", "", vniRangeUsage+", as FIRST-LAST")
	cmd.Flags().StringVar(&encryption, "tunnel-encryption", "", encryptionUsage)
	cmd.Flags().StringVar(&keyLifetime, "tunnel-key-lifetime", "", keyLifetimeUsage)
	cmd.Flags().IntVar(&reserve, "reserve-nodes", 0, "number of node failures to reserve failover capacity for; creates and resizes cannot use that capacity")
	cmd.Flags().StringVar(&survive, "survive", "", surviveUsage)
	choices(cmd, "survive", "auto", "host", "zone")
	cmd.Flags().IntVar(&restarts, "restarts", 0, "maximum number of servers that fail over at the same time")
	cmd.Flags().StringVar(&volumeKeys, "plain-volume-keys", "", volumeKeysUsage)
	choices(cmd, "plain-volume-keys", "refuse", "allow")
	sizes.add(cmd)
	cmd.Flags().StringVar(&recycleBin, "recycle-bin", "", recycleBinUsage)
	cmd.Flags().StringVar(&dnsZone, "dns-zone", "", dnsZoneUsage+", or off")
	addLimitFlags(cmd)
	return cmd
}

// addLimitFlags adds the settings that changedInt64 reads.
func addLimitFlags(cmd *cobra.Command) {
	cmd.Flags().Int64("replica-builds", 0, replicaBuildsUsage)
	cmd.Flags().Int64("replica-build-mibps", 0, replicaSpeedUsage)
	cmd.Flags().Int64("scrub-days", 0, scrubDaysUsage)
	cmd.Flags().Int64("scrub-mibps", 0, scrubSpeedUsage)
	cmd.Flags().Int64("guest-overhead-mib", 0, guestOverheadUsage)
}

func printSettings(w io.Writer, s clusterapi.Settings) {
	fmt.Fprintf(w, "lease-stop\t%s\ttime without a lease renewal after which a node stops its HA-protected servers\n", s.Stop)
	fmt.Fprintf(w, "lease-kill\t%s\tmaximum time that a node takes to stop them\n", s.Kill)
	fmt.Fprintf(w, "lease-dead\t%s\ttime without a lease renewal after which a node is declared dead (at least %s)\n", s.Dead, s.Least)
	if s.Former != "" {
		fmt.Fprintf(w, "\t%s\tprevious lease-dead, which applies to nodes that have not seen the change yet\n", s.Former)
	}
	if s.Expiry != "" {
		fmt.Fprintf(w, "lease-expiry\t%s\twhether a node freezes those servers where possible (freeze) or powers all off (poweroff)\n", s.Expiry)
		fmt.Fprintf(w, "lease-freeze\t%s\tlease-stop for the servers that are frozen, which fail over after %s\n", s.Freeze, s.FrozenDead)
	}
	fmt.Fprintf(w, "restarts\t%d\tmaximum number of servers that fail over at the same time\n", *s.Restarts)
	if s.ColdStartWait != "" {
		fmt.Fprintf(w, "cold-start-wait\t%s\t%s\n", s.ColdStartWait, coldStartWaitUsage)
	}
	if s.ReplicaBuilds != nil && s.ReplicaBuildMiBps != nil {
		fmt.Fprintf(w, "replica-builds\t%d\t%s\n", *s.ReplicaBuilds, replicaBuildsUsage)
		fmt.Fprintf(w, "replica-build-mibps\t%d\t%s\n", *s.ReplicaBuildMiBps, replicaSpeedUsage)
	}
	if s.ScrubDays != nil && s.ScrubMiBps != nil {
		fmt.Fprintf(w, "scrub-days\t%d\t%s\n", *s.ScrubDays, scrubDaysUsage)
		fmt.Fprintf(w, "scrub-mibps\t%d\t%s\n", *s.ScrubMiBps, scrubSpeedUsage)
	}
	if s.Reserve != nil {
		fmt.Fprintf(w, "reserve-nodes\t%d\tnumber of node failures for which failover capacity is reserved\n", *s.Reserve)
	}
	if s.Survive != "" {
		fmt.Fprintf(w, "survive\t%s\t%s\n", s.Survive, surviveUsage)
	}
	fmt.Fprintf(w, "placement\t%s\tschedule new servers on the emptiest nodes (spread) or the fullest that fit (pack)\n", s.Placement)
	if s.GuestOverheadMiB != nil {
		fmt.Fprintf(w, "guest-overhead-mib\t%d\t%s\n", *s.GuestOverheadMiB, guestOverheadUsage)
	}
	if s.Rebalance != "" {
		fmt.Fprintf(w, "rebalance\t%s\t%s\n", s.Rebalance, rebalanceUsage)
	}
	if s.NetworkDefaults != "" {
		fmt.Fprintf(w, "network-defaults\t%s\t%s\n", s.NetworkDefaults, networkDefaultsUsage)
	}
	if s.APIAddress != nil {
		fmt.Fprintf(w, "api-address\t%s\t%s\n", cmp.Or(*s.APIAddress, "none"), apiAddressUsage)
	}
	if s.DNSZone != nil {
		fmt.Fprintf(w, "dns-zone\t%s\t%s\n", cmp.Or(*s.DNSZone, "off"), dnsZoneUsage)
	}
	if s.TunnelPort != nil {
		fmt.Fprintf(w, "tunnel-port\t%d\t%s\nvni-range\t%s\t%s\n", *s.TunnelPort, tunnelPortUsage, s.VNIRange, vniRangeUsage)
	}
	if s.TunnelEncryption != "" {
		status := "private networks are not encrypted between nodes"
		if s.TunnelEncryptionStatus != nil {
			status = s.TunnelEncryptionStatus.Summary
		}
		fmt.Fprintf(w, "tunnel-encryption\t%s\t%s\ntunnel-key-lifetime\t%s\t%s\n", s.TunnelEncryption, status, s.TunnelKeyLifetime, keyLifetimeUsage)
	}
	if s.RecycleBin != "" {
		fmt.Fprintf(w, "recycle-bin\t%s\t%s\n", s.RecycleBin, recycleBinUsage)
	}
	fmt.Fprintf(w, "plain-volume-keys\t%s\t%s\n", s.PlainVolumeKeys, volumeKeysUsage)
	printCustomSizes(w, s)
}

func newConfirmDeadCommand() *cobra.Command {
	var yes bool
	cmd := clusterCommand("confirm-dead NODE", "Confirm that a node is powered off, so that its servers fail over", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if !yes {
			return fmt.Errorf("if %s still runs its guests, they will run twice and corrupt their disks: power it off, then pass --yes", args[0])
		}
		if _, err := call(cmd.Context(), l, clusterapi.ConfirmDead.At(args[0])); err != nil {
			return err
		}
		printLine(l.text, "%s is declared dead. Its HA-protected servers are failing over.", args[0])
		return l.nodeResult(cmd.Context(), args[0])
	})
	cmd.Long = `Confirms that a node is powered off. Its HA-protected servers restart on other nodes immediately,
without waiting for its lease to expire. If the node returns, it deletes its old copies of them.`
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the node is powered off or destroyed")
	return cmd
}

// newWatchdogCommand is what a node starts for itself.
func newWatchdogCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "watchdog FILE",
		Short:  "Stop HA-protected guests if the node fails to (internal; FILE is the lease file)",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			leaseFile, err := lease.OpenStore(args[0])
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			if err := lease.PinProgram(); err != nil {
				log.Warn("failed to lock the watchdog in memory, continuing; a hung disk may delay it", "err", err)
			}
			// A signal to the daemon's group is not for it: it goes when there is nothing left to guard.
			return lease.Watch(cmd.Context(), leaseFile, "/proc", lease.BootTime, log)
		},
	}
}
