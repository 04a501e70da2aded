package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/snapshots"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/keypairs"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// completionTime is how long a shell waits for names. Tests raise it.
var completionTime = 3 * time.Second

// lister gives the names of all things of a kind.
type lister func(ctx context.Context, c *cloud) ([]string, error)

// listers are by the word that stands in usage lines.
var listers = map[string]lister{
	"SERVER": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.servers(ctx, servers.ListOpts{})
		return namesOf(all, func(s servers.Server) string { return s.Name }), err
	},
	"IMAGE": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.images(ctx, images.ListOpts{})
		return namesOf(all, func(i images.Image) string { return i.Name }), err
	},
	"FLAVOR": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.flavors(ctx)
		return namesOf(all, func(x flavors.Flavor) string { return x.Name }), err
	},
	"NETWORK": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.networks(ctx, networks.ListOpts{})
		return namesOf(all, func(n cloudNetwork) string { return n.Name }), err
	},
	"SUBNET": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.subnets(ctx, subnets.ListOpts{})
		return namesOf(all, func(s subnets.Subnet) string { return s.Name }), err
	},
	"ROUTER":  routerResource.names,
	"ADDRESS": floatingIPResource.names,
	"GROUP":   securityGroupResource.names,
	"PORT":    portResource.names,
	"USER":    userKind.names,
	"PROJECT": projectKind.names,
	"ROLE":    roleKind.names,
	"VOLUME": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.volumes(ctx)
		return namesOf(all, func(v volumes.Volume) string { return v.Name }), err
	},
	"SNAPSHOT": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.volumeSnapshots(ctx)
		return namesOf(all, func(s snapshots.Snapshot) string { return s.Name }), err
	},
	"KEYPAIR": func(ctx context.Context, c *cloud) ([]string, error) {
		all, err := c.keypairs(ctx)
		return namesOf(all, func(k keypairs.KeyPair) string { return k.Name }), err
	},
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
		defer c.close()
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
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	cmd.SetContext(ctx)
	l, err := connectCluster(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer l.close()
	var names []string
	switch argumentAt(cmd, len(args)) {
	case "NODE":
		var res struct{ Nodes []clusterapi.Node }
		_, err = l.send(ctx, "GET", "/nodes", nil, &res, consistency, "stale")
		names = namesOf(res.Nodes, func(n clusterapi.Node) string { return n.Name })
	case "ID":
		var res struct{ Tokens []clusterapi.Token }
		_, err = l.send(ctx, "GET", "/tokens", nil, &res, consistency, "stale")
		names = namesOf(res.Tokens, func(t clusterapi.Token) string { return string(t.ID) })
	case "POOL":
		var res struct {
			Pools []clusterapi.CephPool `json:"ceph_pools"`
		}
		_, err = l.send(ctx, "GET", "/ceph-pools", nil, &res, consistency, "stale")
		names = namesOf(res.Pools, func(p clusterapi.CephPool) string { return p.Name })
	case "WEBHOOK":
		var res struct{ Webhooks []clusterapi.Webhook }
		_, err = l.send(ctx, "GET", "/webhooks", nil, &res, consistency, "stale")
		names = namesOf(res.Webhooks, func(w clusterapi.Webhook) string { return w.Name })
	case "BACKUP":
		var res clusterapi.Backups
		_, err = l.send(ctx, "GET", "/backups?all_projects=true", nil, &res, consistency, "stale")
		names = namesOf(res.Backups, func(b clusterapi.Backup) string { return cmp.Or(b.Name, b.ID) })
	case "TARGET":
		var res targetList
		_, err = l.send(ctx, "GET", "/backup-targets", nil, &res, consistency, "stale")
		names = namesOf(res.Targets, func(t backupTarget) string { return t.Name })
	case "SCHEDULE":
		var res scheduleList
		_, err = l.send(ctx, "GET", allSchedules, nil, &res, consistency, "stale")
		names = namesOf(res.Schedules, func(s backupSchedule) string { return s.Name })
	}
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
		if name != "" && strings.HasPrefix(name, begun) && !strings.ContainsFunc(name, isControl) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func without(names, taken []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(taken, name) })
}
