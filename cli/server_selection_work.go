package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file has what each command does with a selected server. Where the server shows that the work
// is done, it is left alone, so that a repetition finishes only the rest.

func deleteSelected(remove func(context.Context, *cloud, servers.Server, string) error) selection {
	return selection{verb: "Delete", prepare: func(*cobra.Command, *cloud, []string) (serverWork, error) {
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			return nil, c.each(cmd.Context(), []string{s.ID}, func(ctx context.Context, id string) error { return remove(ctx, c, s, id) })
		}, nil
	}}
}

func setSelected(q *serverChange, w *waitFlags) selection {
	return selection{verb: "Change", prepare: func(cmd *cobra.Command, c *cloud, _ []string) (serverWork, error) {
		if cmd.Flags().Changed("name") {
			return nil, usagef("--name cannot be used with --filter")
		}
		steps, err := q.read(cmd, c)
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			left := slices.DeleteFunc(slices.Clone(steps), func(step serverRequestStep) bool { return step.done != nil && step.done(s) })
			if len(left) == 0 && q.protection == (clusterapi.ProtectionChange{}) && len(q.limits) == 0 {
				return nil, errAlreadyDone
			}
			return nil, q.apply(cmd.Context(), c, s, left, *w)
		}, err
	}}
}

func hasProperties(want map[string]string) func(servers.Server) bool {
	return func(s servers.Server) bool {
		merged := map[string]string{}
		maps.Copy(merged, s.Metadata)
		maps.Copy(merged, want)
		return maps.Equal(merged, s.Metadata)
	}
}

func lacksProperty(key string) func(servers.Server) bool {
	return func(s servers.Server) bool {
		_, has := s.Metadata[key]
		return !has
	}
}

func hasTag(tag string, want bool) func(servers.Server) bool {
	return func(s servers.Server) bool { return slices.Contains(tagsOf(s), tag) == want }
}

// lacksGroup cannot tell for a group that is given by its ID.
func lacksGroup(name string) func(servers.Server) bool {
	return func(s servers.Server) bool {
		return !isUUID(name) && !slices.ContainsFunc(s.SecurityGroups, func(g map[string]any) bool { return g["name"] == name })
	}
}

func resizeSelected(size *sizeFlags, w *waitFlags, resize cloudAction) selection {
	return selection{verb: "Resize", prepare: func(cmd *cobra.Command, c *cloud, _ []string) (serverWork, error) {
		w.wait = true // Otherwise all servers would be down at once.
		if err := size.check(cmd); err != nil {
			return nil, err
		}
		want := map[string]any{}
		if size.flavor != "" {
			base, err := flavorResource.find(cmd.Context(), c, size.flavor)
			if err != nil {
				return nil, err
			}
			want["original_name"] = flavorResource.named(base).name
		}
		for key, n := range map[string]int64{"vcpus": size.custom.VCPUs, "ram": size.custom.MemoryMiB, "disk": size.custom.DiskGiB} {
			if n != 0 {
				want[key] = float64(n) // as JSON has it
			}
		}
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			for key, value := range want {
				if s.Flavor[key] != value {
					return nil, resize(cmd, c, []string{s.ID})
				}
			}
			return nil, errAlreadyDone
		}, nil
	}}
}

func migrateSelected(host *string, w *waitFlags, migrate cloudAction) selection {
	return selection{verb: "Migrate", prepare: func(*cobra.Command, *cloud, []string) (serverWork, error) {
		w.wait = true // Otherwise all servers would move at once.
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			if *host != "" && s.HypervisorHostname == *host {
				return nil, errAlreadyDone
			}
			return nil, migrate(cmd, c, []string{s.ID})
		}, nil
	}}
}

func execSelected(q *execFlags) selection {
	args := func(cmd *cobra.Command, args []string) error {
		if cmd.ArgsLenAtDash() != 0 || len(args) == 0 {
			return errors.New("with --filter, give no server, and the command after --")
		}
		return nil
	}
	prepare := func(cmd *cobra.Command, _ *cloud, args []string) (serverWork, error) {
		req, err := q.request(cmd.InOrStdin(), args)
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			l, err := c.cluster()
			if err != nil {
				return nil, err
			}
			res, err := callWith(client.SendOnce(cmd.Context()), l, clusterapi.Exec.At(s.ID), clusterapi.ExecRequest(req))
			if err != nil {
				return nil, err
			}
			if err = q.statusOf(res, s.Name); err != nil && err.Error() == "" {
				err = fmt.Errorf("the command ended with status %d", res.ExitCode)
			}
			return res, err
		}, err
	}
	return selection{verb: "Run the command in", args: args, prepare: prepare, show: showExecResult}
}

// showExecResult puts the server's name before each line of its output.
func showExecResult(out printer, s servers.Server, result any) error {
	res := result.(clusterapi.ExecResult)
	prefixed := func(output []byte) (all []byte) {
		for line := range strings.Lines(string(output)) {
			all = fmt.Appendf(all, "%s: %s\n", oneLine(s.Name), strings.TrimSuffix(line, "\n"))
		}
		return all
	}
	return errors.Join(writeGuestOutput(out.to, prefixed(res.Stdout)), writeGuestOutput(out.notes, prefixed(res.Stderr)))
}

func snapshotSelected(req *clusterapi.NewServerSnapshot, w *backupWait) selection {
	args := func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return errors.New("with --filter, give only the NAME of the snapshots")
		}
		return nil
	}
	prepare := func(_ *cobra.Command, _ *cloud, args []string) (serverWork, error) {
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			l, err := c.cluster()
			if err != nil {
				return nil, err
			}
			n, err := l.findServerSnapshot(cmd.Context(), s.ID, args[0])
			if err == nil && n.Status == "available" {
				return n, fmt.Errorf("%w: it has a snapshot of that name from %s", errAlreadyDone, cell(n.Created))
			}
			if err != nil || n.Status != "creating" {
				own := *req
				own.Server, own.Name = s.ID, args[0]
				if n, err = callWith(cmd.Context(), l, clusterapi.CreateServerSnapshot, own); err != nil {
					return nil, err
				}
			}
			err = w.whileSnapshot(cmd, l, &n, "creating")
			return n, err
		}, nil
	}
	return selection{verb: "Take a snapshot of", args: args, prepare: prepare}
}

func backupSelected(req *clusterapi.NewBackup, exclude *[]string, w *backupWait) selection {
	return selection{verb: "Back up", prepare: func(*cobra.Command, *cloud, []string) (serverWork, error) {
		return func(cmd *cobra.Command, c *cloud, s servers.Server) (any, error) {
			l, err := c.cluster()
			if err != nil {
				return nil, err
			}
			own := *req
			own.Server = s.ID
			if len(*exclude) > 0 {
				own.Exclude = exclude
			}
			b, err := callWith(cmd.Context(), l, clusterapi.CreateBackup, own)
			if err != nil {
				return nil, err
			}
			if b, err = w.whileStatus(cmd, l, b, "creating"); err == nil && b.Status == "error" {
				err = fmt.Errorf("backup %s failed: %s", b.ID, b.Fault)
			}
			return b, err
		}, nil
	}}
}
