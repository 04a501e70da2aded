package cli

import (
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
)

// ssoProvider is an identity provider as the API shows it.
type ssoProvider struct {
	ID          string       `json:"id"`
	Revision    uint64       `json:"revision"`
	DisplayName string       `json:"display_name"`
	Enabled     bool         `json:"enabled"`
	Issuer      string       `json:"issuer"`
	ClientID    string       `json:"client_id"`
	HasSecret   bool         `json:"has_client_secret"`
	CA          string       `json:"ca_certificate"`
	Audiences   []string     `json:"audiences"`
	Scopes      []string     `json:"scopes"`
	UserClaim   string       `json:"user_claim"`
	GroupsClaim string       `json:"groups_claim"`
	TTLMinutes  int64        `json:"authorization_ttl"`
	Mappings    []ssoMapping `json:"mappings"`
	Users       int          `json:"users"`
}

// ssoMapping gives a group a role on a project. A request has no ProjectName and RoleName, and may
// have names in Project and Role.
type ssoMapping struct {
	Group       string `json:"group"`
	Project     string `json:"project"`
	Role        string `json:"role"`
	ProjectName string `json:"project_name,omitempty"`
	RoleName    string `json:"role_name,omitempty"`
}

var ssoResource = resource[ssoProvider]{
	kind: "sso", noun: "identity provider",
	service: (*cloud).Identity, key: "provider", path: "sso/providers", columns: ssoColumns, details: ssoDetails,
	named: func(p ssoProvider) named { return named{p.ID, p.ID} },
}

var ssoColumns = []column[ssoProvider]{
	{"Name", "name", func(p ssoProvider) any { return p.ID }},
	{"Enabled", "enabled", func(p ssoProvider) any { return p.Enabled }},
	{"Issuer", "issuer", func(p ssoProvider) any { return p.Issuer }},
	{"Client ID", "client_id", func(p ssoProvider) any { return p.ClientID }},
	{"Users", "users", func(p ssoProvider) any { return p.Users }},
}

var ssoDetails = []column[ssoProvider]{
	{"Display name", "display_name", func(p ssoProvider) any { return p.DisplayName }},
	{"Redirect path", "redirect_path", func(p ssoProvider) any { return "/ui/sso/" + p.ID }},
	{"Client secret", "has_client_secret", func(p ssoProvider) any { return p.HasSecret }},
	{"Own CA", "has_ca_certificate", func(p ssoProvider) any { return p.CA != "" }},
	{"Audiences", "audiences", func(p ssoProvider) any { return p.Audiences }},
	{"Scopes", "scopes", func(p ssoProvider) any { return p.Scopes }},
	{"User claim", "user_claim", func(p ssoProvider) any { return p.UserClaim }},
	{"Groups claim", "groups_claim", func(p ssoProvider) any { return p.GroupsClaim }},
	{"Authorization TTL", "authorization_ttl", func(p ssoProvider) any { return (time.Duration(p.TTLMinutes) * time.Minute).String() }},
	{"Mappings", "mappings", func(p ssoProvider) any {
		texts := []string{}
		for _, m := range p.Mappings {
			texts = append(texts, m.Group+"="+m.ProjectName+":"+m.RoleName)
		}
		return texts
	}},
}

func newSSOCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "sso", Short: "Manage identity providers for single sign-on"}
	f.add(cmd)
	show := f.command("show PROVIDER", "Show an identity provider", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		p, err := ssoResource.send(cmd.Context(), c, http.MethodGet, ssoResource.pathOf(args[0]), nil) // Its name is its ID.
		if err != nil {
			return doing("show identity provider "+args[0], err)
		}
		return ssoResource.print(c, p)
	})
	cmd.AddCommand(newSSOAddCommand(f), ssoResource.listCommand(f), show, newSSOSetCommand(f), newSSORemoveCommand(f))
	return cmd
}

func newSSOAddCommand(f *cloudFlags) *cobra.Command {
	var o ssoFlags
	cmd := f.command("add NAME --issuer URL --client-id ID", "Add an OpenID Connect provider", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			fields, err := o.fields(cmd, nil)
			if err != nil {
				return err
			}
			fields["id"] = args[0]
			p, err := ssoResource.send(cmd.Context(), c, http.MethodPost, ssoResource.path, fields)
			if err != nil {
				return doing("add identity provider "+args[0], err)
			}
			if len(p.Mappings) == 0 {
				c.Note("Nobody can log in until a group is mapped: kilonova sso set %s --map GROUP=PROJECT:ROLE", args[0])
			}
			return ssoResource.printCreated(c, p)
		})
	cmd.Long = `Adds an OpenID Connect provider, and a domain of the same name for its users. First register a
client at the provider, with the redirect URI https://ADDRESS:8774/ui/sso/NAME for each address
at which users open the web UI.`
	cmd.Example = `  kilonova sso add corp --issuer https://login.example.org --client-id kilonova \
      --client-secret-file secret.txt --map developers=web:member`
	o.add(cmd)
	required(cmd, "issuer", "client-id")
	return cmd
}

func newSSOSetCommand(f *cloudFlags) *cobra.Command {
	var o ssoFlags
	cmd := f.command("set PROVIDER", "Change an identity provider", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		act := "change identity provider " + args[0]
		old, err := ssoResource.send(cmd.Context(), c, http.MethodGet, ssoResource.pathOf(args[0]), nil)
		if err != nil {
			return doing(act, err)
		}
		fields, err := o.fields(cmd, old.Mappings)
		if err != nil {
			return err
		}
		if len(fields) == 0 {
			return usagef("nothing to change: give at least one flag")
		}
		fields["revision"] = old.Revision
		p, err := ssoResource.send(cmd.Context(), c, http.MethodPatch, ssoResource.pathOf(args[0]), fields)
		if err != nil {
			return doing(act, err)
		}
		c.out.say("Changed identity provider %s.", p.ID)
		return ssoResource.print(c, p)
	})
	cmd.Long = `Changes only what the flags name. --map adds to the mappings, and --audience and --scope replace
their lists. Removing a mapping takes its role from the users at once.`
	cmd.Example = `  kilonova sso set corp --unmap developers=web:member --map developers=web:reader`
	o.add(cmd)
	o.addChanges(cmd)
	return cmd
}

func newSSORemoveCommand(f *cloudFlags) *cobra.Command {
	var deleteUsers bool
	cmd := f.command("remove PROVIDER", "Remove an identity provider", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		act := "remove identity provider " + args[0]
		p, err := ssoResource.send(cmd.Context(), c, http.MethodGet, ssoResource.pathOf(args[0]), nil)
		if err != nil {
			return doing(act, err)
		}
		if n := p.Users; n > 0 && !deleteUsers {
			return fmt.Errorf("%s: it has users (%d): add --delete-users, or keep them with `kilonova sso set %s --disable`", act, n, args[0])
		}
		return c.out.done(doing(act, ssoResource.delete(cmd.Context(), c, args[0])), "Removed identity provider %s.", args[0])
	})
	cmd.Long = `Removes an identity provider. Its users are deleted with their key pairs, application credentials
and trusts. Servers and other resources belong to projects, and stay.`
	cmd.Flags().BoolVar(&deleteUsers, "delete-users", false, "remove the provider even if it has users")
	return cmd
}
