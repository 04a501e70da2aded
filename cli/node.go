package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/node"
)

func newNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Manage the nodes of the cluster",
		Long:  "Manage the nodes of the cluster.\n\n" + clusterAccessHelp,
	}
	cmd.AddCommand(
		markLocalOnly(newInitCommand()), markLocalOnly(newJoinCommand()), markLocalOnly(newRunCommand()), newLeaveCommand(), newTokenCommand(),
		newNodeListCommand(), newNodeShowCommand(), newNodeUsageCommand(), newNodeDevicesCommand(), newNodeCellsCommand(), newNodeGuestCommand(),
		newNodeSystemCommand(), newNodeLogCommand(), newNodeRebootCommand(),
		newNodeDisksCommand(), newNodeRecoveryKeyCommand(), newBMCCommand(), newPowerOnCommand(), newPreparePowerOffCommand(),
		newConfirmDeadCommand(), newNodeReplaceCommand(), newWatchdogCommand(), newRelayCommand(), newNodeCheckCommand(), newDrainCommand(true), newDrainCommand(false), newRemoveCommand(), newRecoverCommand(),
	)
	return cmd
}

func newInitCommand() *cobra.Command {
	var s settings
	var enrolOnly bool
	var backup, networks, apiAddress, encryption string
	cmd := &cobra.Command{
		Use:   "init --bind ADDRESS",
		Short: "Create a cluster with this host as its first node, and run the node",
		Long: `Creates a cluster: its ID, its certificate authority (CA) and its first administrator. No other
command creates a cluster; add the other hosts with "node join".

The node then runs in the foreground until it is interrupted. Guests keep running when it stops.
Running the command again with the same data directory resumes the node. Settings given as flags,
such as --bridge, are saved in the data directory for "node run" and systemd.

With --restore, the cluster is created from a backup of a lost cluster ("kilonova cluster backup").
It has the state of the old cluster, and a new ID, CA and keys.`,
		Example: `  kilonova node init --bind 192.0.2.11 --bridge lan=br0
  kilonova node init --bind 192.0.2.11 --restore /root/cloud.backup`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			flags := given(cmd.Flags())
			cfg, err := s.config(cmd)
			if err != nil {
				return err
			}
			if cfg.FlatDefaults, err = flatDefaults(networks, backup); err != nil {
				return err
			}
			if cfg.PlainTunnels, err = plainTunnels(cmd, encryption, backup); err != nil {
				return err
			}
			if cfg.API.Address, err = firstAPIAddress(apiAddress, backup); err != nil {
				return err
			}
			flags = append(flags, sizeMemoryReserve(cmd.Flags(), &cfg, hostMemoryMiB())...)
			var clouds string
			if backup != "" {
				clouds, err = restore(cmd.OutOrStdout(), cfg, backup)
			} else {
				clouds, err = node.Init(cfg)
			}
			if err != nil {
				return err
			}
			if err := remember(cmd.Flags(), flags); err != nil {
				return err
			}
			printNextSteps(cmd.OutOrStdout(), clouds, cfg.DataDir)
			if enrolOnly {
				return nil
			}
			return run(cmd.Context(), cfg)
		},
	}
	s.addFlags(cmd)
	cmd.Flags().BoolVar(&enrolOnly, "enrol-only", false, "set up the node but do not run it, so that systemd can")
	cmd.Flags().StringVar(&networks, "network-defaults", "neutron", networkDefaultsUsage)
	cmd.Flags().StringVar(&encryption, "tunnel-encryption", "on", encryptionUsage)
	cmd.Flags().StringVar(&apiAddress, "api-address", "", apiAddressUsage)
	cmd.Flags().StringVar(&backup, "restore", "", "create the cluster from this backup file")
	return cmd
}

// printNextSteps prints where the credentials are and which commands to run next.
func printNextSteps(w io.Writer, clouds, dataDir string) {
	token := "kilonova node token create"
	if dataDir != node.DefaultDataDir {
		token += " --data-dir " + dataDir
	}
	fmt.Fprintf(w, `Cluster created. The administrator's credentials are in
  %[1]s
Next:
  %[3]s                 # on this host: creates a token for the next node
  OS_CLIENT_CONFIG_FILE=%[1]s openstack --os-cloud %[2]s hypervisor list
`, clouds, node.CloudName, token)
}

func newJoinCommand() *cobra.Command {
	var s settings
	var token string
	var enrolOnly bool
	cmd := &cobra.Command{
		Use:   "join NODE[:PORT] --token TOKEN --bind ADDRESS",
		Short: "Join this host to a cluster, and run the node",
		Long: `Joins this host to a cluster through any of its nodes. Get the token from
"kilonova node token create" on an existing node. The token identifies the cluster, so its secret is
never sent to a different one.

The node then runs in the foreground until it is interrupted. Running the command again with the
same data directory resumes the node. Settings given as flags, such as --bridge, are saved in the
data directory for "node run" and systemd.`,
		Example: `  kilonova node join 192.0.2.11 --token kn1.AbC... --bind 192.0.2.12 --bridge lan=br0`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			flags := given(cmd.Flags())
			cfg, err := s.config(cmd)
			if err != nil {
				return err
			}
			flags = append(flags, sizeMemoryReserve(cmd.Flags(), &cfg, hostMemoryMiB())...)
			if err := node.Join(cmd.Context(), cfg, args[0], token); err != nil {
				return err
			}
			if err := remember(cmd.Flags(), flags); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "This host has joined the cluster.")
			if enrolOnly {
				return nil
			}
			return run(cmd.Context(), cfg)
		},
	}
	s.addFlags(cmd)
	cmd.Flags().StringVar(&token, "token", "", "join token; set KILONOVA_TOKEN instead to hide it from other users of this host")
	cmd.Flags().BoolVar(&enrolOnly, "enrol-only", false, "set up the node but do not run it, so that systemd can")
	return cmd
}

func newRunCommand() *cobra.Command {
	var s settings
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run the node on this host (used by systemd)",
		Long: `Runs a node that was set up with "node init" or "node join", in the foreground, until it is
interrupted. Guests keep running when the node stops, and it adopts them when it starts again.

Each setting comes from the first of these that has it: a flag, an environment variable (--bridge is
KILONOVA_BRIDGE), the configuration file, and the flags of "node init" or "node join" that are saved
in settings.yaml in the data directory.

If the host's IP address has changed, start the node once with --bind NEW --moved-from OLD. Its
guests are not affected. Never do this with a copy of a data directory: two nodes with the same
identity could cast conflicting Raft votes.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := s.config(cmd)
			if err != nil {
				return err
			}
			return run(cmd.Context(), cfg)
		},
	}
	s.addFlags(cmd)
	cmd.Flags().StringVar(&s.cfg.MovedFrom, "moved-from", "", "previous IP address of this host, if --bind has changed")
	return cmd
}

func run(ctx context.Context, cfg node.Config) error { return node.Run(ctx, cfg) }
