package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// topLevel builds the commands by their names.
var topLevel = map[string]func() *cobra.Command{
	"server": newServerCommand, "import": newImportCommand, "image": newImageCommand, "flavor": newFlavorCommand,
	"network": newNetworkCommand, "subnet": newSubnetCommand, "keypair": newKeypairCommand, "volume": newVolumeCommand,
	"router": newRouterCommand, "floating-ip": newFloatingIPCommand, "security-group": newSecurityGroupCommand, "port": newPortCommand,
	"project": newProjectCommand, "user": newUserCommand, "role": newRoleCommand, "quota": newQuotaCommand,
	"load-balancer": newLoadBalancerCommand, "node": newNodeCommand, "cluster": newClusterCommand, "sso": newSSOCommand,
	"events": newEventsCommand, "webhook": newWebhookCommand, "mail": newMailCommand, "backup": newBackupsCommand,
	"snapshot": newSnapshotsCommand, "pool": newPoolCommand, "ceph": newCephCommand, "device": newDeviceCommand,
	"template": newTemplateCommand, "recycle-bin": newRecycleBinCommand, "status": newStatusCommand, "ldap": newLDAPCommand,
	"san": newSANCommand, "standby": newStandbyCommand, "login": newLoginCommand, "logout": newLogoutCommand,
	"version": newVersionCommand, "support-bundle": newSupportBundleCommand,
}

// newRootCommand builds only the top-level command with which the arguments begin, or else all.
func newRootCommand(args ...string) *cobra.Command {
	root := &cobra.Command{
		Use:   "kilonova",
		Short: "An OpenStack-compatible compute cloud without control-plane machines",
		Long: `Kilonova is OpenStack Nova without control-plane machines. Every hypervisor host runs this binary.
The nodes replicate their state with Raft, and each of them serves the OpenStack API.

On the first host:    kilonova node init --bind 192.0.2.11
                      kilonova node token create     (once for each other host)
On every other host:  kilonova node join 192.0.2.11 --token kn1... --bind 192.0.2.12
Then:                 export OS_CLIENT_CONFIG_FILE=/var/lib/kilonova/clouds.yaml OS_CLOUD=kilonova
                      kilonova server list
On another machine:   kilonova login 192.0.2.11`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	if len(args) > 0 && topLevel[args[0]] != nil {
		root.AddCommand(topLevel[args[0]]())
	} else {
		for _, build := range topLevel {
			root.AddCommand(build())
		}
	}
	applyGrammar(root)
	return root
}

// execute runs a command line. What goes wrong before a command begins is a fault of how it was called.
func execute(ctx context.Context, root *cobra.Command) error {
	began := false
	eachCommand(root, func(cmd *cobra.Command) {
		acceptUserText(cmd)
		if run := cmd.RunE; run != nil {
			if count := cmd.Args; count != nil {
				cmd.Args = func(cmd *cobra.Command, args []string) error { return nameArgument(cmd, args, count(cmd, args)) }
			}
			refuseEmptyValues(cmd)
			cmd.RunE = func(cmd *cobra.Command, args []string) error {
				began = true
				return run(cmd, args)
			}
		} else if cmd.Run == nil && cmd.HasSubCommands() && cmd.HasParent() {
			cmd.Args, cmd.RunE, cmd.DisableFlagsInUseLine = cobra.ArbitraryArgs, helpOrRefuse, true
			cmd.SuggestionsMinimumDistance = 2
		}
	})
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil || began {
		return err
	}
	return usageError{fmt.Errorf("%w (see `%s --help`)", err, cmd.CommandPath())}
}

func eachCommand(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, c := range cmd.Commands() {
		eachCommand(c, do)
	}
}

// helpOrRefuse is what a group of commands does: cobra would show the help for a command that does not exist, and call it
// a success.
func helpOrRefuse(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	if near := suggestions(cmd, args[0]); len(near) > 0 {
		err = fmt.Errorf("%w: did you mean %s?", err, strings.Join(near, ", "))
	}
	return err
}
