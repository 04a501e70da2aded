package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
)

// quotaService is a service that has quotas.
type quotaService struct {
	name   string
	client func(*cloud) client.Service
	path   string // of a project's quotas, without the project
	detail string // what follows the project to get the usage, too
	key    string // of the quotas in JSON
	limits []quotaLimit
}

// quotaLimit is one quota: its flag, its key in the API, and what it counts.
type quotaLimit struct{ flag, key, counts string }

// backupQuotas are left out of a table in a pipe, which keeps the rows that scripts know.
const backupQuotas = "backup"

var quotaServices = []quotaService{
	{"compute", (*cloud).Compute, "os-quota-sets/", "/detail", "quota_set", []quotaLimit{
		{"instances", "instances", "servers"}, {"cores", "cores", "vCPUs"}, {"ram", "ram", "MiB of memory"},
		{"server-groups", "server_groups", "server groups"},
	}},
	{"volume", (*cloud).Volume, "os-quota-sets/", "?usage=true", "quota_set", []quotaLimit{
		{"volumes", "volumes", "volumes"}, {"snapshots", "snapshots", "volume snapshots"},
		{"gigabytes", "gigabytes", "GiB of volumes and snapshots"},
	}},
	{"network", (*cloud).Network, "quotas/", "/details", "quota", []quotaLimit{
		{"networks", "network", "networks"}, {"subnets", "subnet", "subnets"}, {"ports", "port", "ports"},
		{"routers", "router", "routers"}, {"floating-ips", "floatingip", "floating IPs"},
		{"security-groups", "security_group", "security groups"}, {"security-group-rules", "security_group_rule", "security group rules"},
	}},
	{backupQuotas, (*cloud).Volume, "os-quota-sets/", "?usage=true", "quota_set", []quotaLimit{
		{"backups", "backups", "backups"}, {"backup-gigabytes", "backup_gigabytes", "GiB of backups"},
	}},
}

// quotaUse is a limit and how much of it is used. Neutron says "used", and the others say "in_use".
type quotaUse struct {
	name  string
	Limit quotaAmount `json:"limit"`
	InUse int64       `json:"in_use"`
	Used  int64       `json:"used"`
}

// quotaAmount is a limit, where -1 means none.
type quotaAmount int64

// String is the limit as tables show it.
func (n quotaAmount) String() string {
	if n < 0 {
		return "unlimited"
	}
	return strconv.FormatInt(int64(n), 10)
}

var quotaColumns = []column[quotaUse]{
	{"Quota", "name", func(q quotaUse) any { return q.name }},
	{"Used", "used", func(q quotaUse) any { return q.InUse + q.Used }},
	{"Limit", "limit", func(q quotaUse) any { return q.Limit }},
}

func newQuotaCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "quota", Short: "Manage the quotas of projects"}
	f.add(cmd)
	cmd.AddCommand(newQuotaSetCommand(f),
		f.command("show [PROJECT]", "Show the quotas and usage of a project, by default your own", cobra.MaximumNArgs(1),
			func(cmd *cobra.Command, c *cloud, args []string) error {
				project := c.ProjectID()
				if len(args) > 0 {
					found, err := projectResource.find(cmd.Context(), c, args[0])
					if err != nil {
						return err
					}
					project = found.ID
				}
				if project == "" {
					return usagef("the credentials name no project: give PROJECT")
				}
				return c.showQuotas(cmd.Context(), project, false)
			}),
		f.command("reset PROJECT", "Give a project the default quotas again (administrators only)", cobra.ExactArgs(1),
			func(cmd *cobra.Command, c *cloud, args []string) error {
				project, err := projectResource.find(cmd.Context(), c, args[0])
				if err != nil {
					return err
				}
				for _, s := range quotaServices {
					err := doing("reset the "+s.name+" quotas", s.client(c).Call(cmd.Context(), http.MethodDelete, s.path+project.ID, nil, "", nil))
					if err != nil && !client.IsMissing(err) { // Neutron says 404 if the project has no quotas of its own.
						return err
					}
				}
				return c.showQuotas(cmd.Context(), project.ID, false)
			}))
	return cmd
}

func (c *cloud) showQuotas(ctx context.Context, project string, withBackups bool) error {
	var rows []quotaUse
	for _, s := range quotaServices {
		if s.name == backupQuotas && c.out.format == asTable && !c.out.forPeople() && !withBackups {
			continue
		}
		var set map[string]json.RawMessage
		if err := s.client(c).Call(ctx, http.MethodGet, s.path+project+s.detail, nil, s.key, &set); err != nil {
			return doing("show the "+s.name+" quotas", err)
		}
		limits := slices.Clone(s.limits)
		for _, key := range slices.Sorted(maps.Keys(set)) {
			if alias, ok := strings.CutPrefix(key, string(cluster.QuotaDevicePrefix)); ok {
				limits = append(limits, quotaLimit{flag: "device " + alias, key: key})
			}
		}
		for _, limit := range limits {
			row := quotaUse{name: limit.flag}
			if err := json.Unmarshal(set[limit.key], &row); err != nil {
				return fmt.Errorf("read the quota %s: %w", limit.key, err)
			}
			rows = append(rows, row)
		}
	}
	return printList(c.out, quotaColumns, rows)
}

func newQuotaSetCommand(f *cloudFlags) *cobra.Command {
	values := map[string]*int{}
	var devices map[string]int
	cmd := f.command("set PROJECT", "Change the quotas of a project (administrators only)", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		changes := map[string]attributes{}
		for _, s := range quotaServices {
			for _, limit := range s.limits {
				if !cmd.Flags().Changed(limit.flag) {
					continue
				}
				if *values[limit.flag] < -1 {
					return usagef("--%s must be 0 or more, or -1 for no limit", limit.flag)
				}
				if changes[s.name] == nil {
					changes[s.name] = attributes{}
				}
				changes[s.name][limit.key] = *values[limit.flag]
			}
		}
		for alias, n := range devices {
			if changes["compute"] == nil {
				changes["compute"] = attributes{}
			}
			changes["compute"][string(cluster.QuotaDevicePrefix)+alias] = n
		}
		if len(changes) == 0 {
			return nothingToChange(cmd)
		}
		project, err := projectResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		var errs []error
		for _, s := range quotaServices {
			if a := changes[s.name]; a != nil {
				err := s.client(c).Call(cmd.Context(), http.MethodPut, s.path+project.ID, attributes{s.key: a}, "", nil)
				errs = append(errs, doing("set the "+s.name+" quotas", err))
			}
		}
		return errors.Join(errors.Join(errs...), c.showQuotas(cmd.Context(), project.ID, changes[backupQuotas] != nil))
	})
	cmd.Long = `Changes the quotas that are given as flags, and shows all of them. The value -1 means no limit.`
	cmd.Example = `  kilonova quota set shop --instances 50 --cores 200 --ram 400G --backups 100 --gigabytes -1`
	cmd.Flags().StringToIntVar(&devices, "device", nil, "limit on the devices with an alias, e.g. gpu=2; may be given more than once")
	for _, s := range quotaServices {
		for _, limit := range s.limits {
			values[limit.flag] = cmd.Flags().Int(limit.flag, 0, "limit on "+limit.counts+" (default: unchanged)")
		}
	}
	return cmd
}
