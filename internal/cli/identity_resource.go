package cli

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/spf13/cobra"
)

// identityRecord is a user, group, project, domain or role.
type identityRecord struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Domain      string `json:"domain_id"`
	Enabled     bool   `json:"enabled"`
	Description string `json:"description"`
	Email       string `json:"email"`
	Project     string `json:"default_project_id"`
}

// identityKind is a kind of record of the identity service, such as "user".
type identityKind string

const (
	userKind    identityKind = "user"
	groupKind   identityKind = "group"
	projectKind identityKind = "project"
	domainKind  identityKind = "domain"
	roleKind    identityKind = "role"
)

func (c *cloud) identityService() (*gophercloud.ServiceClient, error) {
	s, err := openstack.NewIdentityV3(c.provider, gophercloud.EndpointOpts{})
	return s, noService("identity", err)
}

func (k identityKind) columns() []column[identityRecord] {
	columns := []column[identityRecord]{
		{"ID", "id", func(r identityRecord) any { return r.ID }},
		{"Name", "name", func(r identityRecord) any { return r.Name }},
	}
	if k != roleKind {
		columns = append(columns, []column[identityRecord]{
			{"Domain", "domain", func(r identityRecord) any { return r.Domain }},
			{"Enabled", "enabled", func(r identityRecord) any { return r.Enabled }},
		}...)
	}
	if k == userKind {
		columns = append(columns, []column[identityRecord]{
			{"Default project", "default_project", func(r identityRecord) any { return r.Project }},
			{"Email", "email", func(r identityRecord) any { return r.Email }},
		}...)
	}
	return append(columns, column[identityRecord]{"Description", "description", func(r identityRecord) any { return r.Description }})
}

func (k identityKind) path(id string) string { return string(k) + "s/" + url.PathEscape(id) }

func (k identityKind) list(ctx context.Context, c *cloud) (all []identityRecord, err error) {
	err = service(c.identityService).call(ctx, http.MethodGet, string(k)+"s", nil, string(k)+"s", &all)
	return all, doing("list "+string(k)+"s", err)
}

// names is a lister.
func (k identityKind) names(ctx context.Context, c *cloud) ([]string, error) {
	all, err := k.list(ctx, c)
	return namesOf(all, func(r identityRecord) string { return r.Name }), err
}

func (k identityKind) find(ctx context.Context, c *cloud, arg string) (identityRecord, error) {
	all, err := k.list(ctx, c)
	if err != nil {
		return identityRecord{}, err
	}
	return resolve(string(k), arg, all, func(r identityRecord) named { return named{r.ID, r.Name} })
}

// setID stores the ID of the record that arg names under a key, unless arg is empty.
func (k identityKind) setID(ctx context.Context, c *cloud, a attributes, key, arg string) error {
	if arg == "" {
		return nil
	}
	found, err := k.find(ctx, c, arg)
	a[key] = found.ID
	return err
}

func (k identityKind) create(ctx context.Context, c *cloud, a attributes) (made identityRecord, err error) {
	err = service(c.identityService).call(ctx, http.MethodPost, string(k)+"s", attributes{string(k): a}, string(k), &made)
	return made, doing("create "+string(k), err)
}

// update changes the record that arg names, and prints it.
func (k identityKind) update(cmd *cobra.Command, c *cloud, arg string, a attributes) error {
	for flag, enables := range map[string]bool{"enable": true, "disable": false} {
		if on, _ := cmd.Flags().GetBool(flag); on {
			a["enabled"] = enables
		}
	}
	if len(a) == 0 {
		return nothingToChange(cmd)
	}
	r, err := k.find(cmd.Context(), c, arg)
	if err != nil {
		return err
	}
	var changed identityRecord
	if err := service(c.identityService).call(cmd.Context(), http.MethodPatch, k.path(r.ID), attributes{string(k): a}, string(k), &changed); err != nil {
		return doing("update "+string(k)+" "+arg, err)
	}
	return printOne(c.out, k.columns(), changed)
}

// addChangeFlags adds the flags that "user set" and "project set" share.
func (k identityKind) addChangeFlags(cmd *cobra.Command) {
	cmd.Flags().String("name", "", "new name")
	cmd.Flags().Bool("enable", false, "enable the "+string(k))
	cmd.Flags().Bool("disable", false, "disable the "+string(k))
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
}

func (k identityKind) listCommand(f *cloudFlags) *cobra.Command {
	return f.command("list", "List "+string(k)+"s", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		all, err := k.list(cmd.Context(), c)
		if err != nil {
			return err
		}
		return printList(c.out, k.columns(), all)
	})
}

func (k identityKind) showCommand(f *cloudFlags) *cobra.Command {
	use, short := "show "+strings.ToUpper(string(k)), "Show a "+string(k)+", by name or ID"
	return f.command(use, short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		found, err := k.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return printOne(c.out, k.columns(), found)
	})
}

func (k identityKind) deleteCommand(f *cloudFlags) *cobra.Command {
	use, short := "delete "+strings.ToUpper(string(k))+"...", "Delete "+string(k)+"s, by name or ID"
	return f.command(use, short, cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
			found, err := k.find(ctx, c, arg)
			if err != nil {
				return err
			}
			return doing("delete "+string(k)+" "+arg, service(c.identityService).call(ctx, http.MethodDelete, k.path(found.ID), nil, "", nil))
		})
	})
}
