package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
)

// completionTime is how long a shell waits for names. Tests raise it.
var completionTime = 3 * time.Second

// lister gives the names of all things of a kind.
type lister func(ctx context.Context, c *cloud) ([]string, error)

// listers are by the word that stands in usage lines.
var listers = map[string]lister{
	"SERVER":   serverResource.names,
	"IMAGE":    imageResource.names,
	"FLAVOR":   flavorResource.names,
	"KEYPAIR":  keypairResource.names,
	"NETWORK":  networkResource.names,
	"SUBNET":   subnetResource.names,
	"ROUTER":   routerResource.names,
	"ADDRESS":  floatingIPResource.names,
	"GROUP":    securityGroupResource.names,
	"BALANCER": balancerResource.names,
	"MEMBER":   serverResource.names,
	"POOL":     poolNames,
	"PORT":     portResource.names,
	"USER":     userResource.names,
	"PROJECT":  projectResource.names,
	"ROLE":     roleResource.names,
	"PROVIDER": ssoResource.names,
	"VOLUME":   volumeResource.names,
	"SNAPSHOT": volumeSnapshotResource.names,
	"TEMPLATE": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.templates(ctx, nil)
		return namesOf(all, templateResource.name), err
	},
	"DELETED": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.recycleBin(ctx, false)
		return namesOf(all, func(s clusterapi.ListedInstance) string { return s.Name }), err
	},

	"DIRECTORY": directoryNames,
}

// clusterLister is a lister for /cluster/v1.
type clusterLister func(ctx context.Context, l requester) ([]string, error)

var clusterListers = map[string]clusterLister{
	"NODE":     clusterResource[clusterapi.Node]{lists: listOf(clusterapi.ListNodes), name: func(n clusterapi.Node) string { return n.Name }}.names,
	"ID":       tokenResource.names,
	"POOL":     poolResource.names,
	"STANDBY":  standbyResource.names,
	"WEBHOOK":  webhookResource.names,
	"BACKUP":   backupResource.names,
	"TARGET":   targetResource.names,
	"SCHEDULE": scheduleResource.names,

	"DESTINATION":       mailDestinationNames,
	"SNAPSHOT_SCHEDULE": snapshotScheduleResource.names,
}

func namesOf[T any](all []T, name func(T) string) []string {
	out := make([]string, 0, len(all))
	for _, x := range all {
		out = append(out, name(x))
	}
	return out
}

// completeArguments completes the arguments of a command that uses the cloud: names of what its usage line says.
func (f *cloudFlags) completeArguments(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	kind := argumentAt(cmd, len(args))
	names, directive := f.complete(kind)(cmd, args, begun)
	return without(names, args), directive
}

// complete gives the names of a kind, for arguments and for flags.
func (f *cloudFlags) complete(kind string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		list, ok := listers[kind]
		if !ok {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
		defer cancel()
		cmd.SetContext(ctx)
		c, err := f.connect(cmd)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		defer c.Close()
		names, err := list(ctx, c)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return offered(names, begun), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeFlags completes flags with names; kinds are by the flag.
func (f *cloudFlags) completeFlags(cmd *cobra.Command, kinds map[string]string) {
	for flag, kind := range kinds {
		// It fails only for a flag that does not exist.
		_ = cmd.RegisterFlagCompletionFunc(flag, f.complete(kind))
	}
}

// completeCluster completes the arguments of a node or cluster command: names of nodes, or the IDs of tokens.
func completeCluster(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	list, ok := clusterListers[argumentAt(cmd, len(args))]
	if !ok {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	cmd.SetContext(ctx)
	l, err := connectCluster(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer l.Close()
	names, err := list(ctx, lastKnownReader{l})
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return without(offered(names, begun), args), cobra.ShellCompDirectiveNoFileComp
}

// argumentAt is the name of a command's argument at a place; "" when it takes none there.
func argumentAt(cmd *cobra.Command, at int) string {
	switch want := argumentsOf(cmd); {
	case at < len(want):
		return want[at].name
	case len(want) > 0 && want[len(want)-1].many:
		return want[len(want)-1].name
	}
	return ""
}

// offered are the names that begin as what was typed, each once. Names are anybody's: one with a control character would be a line of its
// own to the shell.
func offered(names []string, begun string) []string {
	var out []string
	for _, name := range names {
		if name != "" && strings.HasPrefix(name, begun) && !strings.ContainsFunc(name, terminal.IsControl) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func without(names, taken []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(taken, name) })
}
