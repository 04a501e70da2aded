package cli

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
)

// ldapDirectory is a directory as the API shows it.
type ldapDirectory struct {
	ID            string       `json:"id"`
	Revision      uint64       `json:"revision"`
	DisplayName   string       `json:"display_name"`
	Enabled       bool         `json:"enabled"`
	Schema        string       `json:"schema"`
	URLs          []string     `json:"urls"`
	CA            string       `json:"ca_certificate"`
	BindDN        string       `json:"bind_dn"`
	BaseDN        string       `json:"base_dn"`
	GroupBaseDN   string       `json:"group_base_dn"`
	UserAttribute string       `json:"user_attribute"`
	UserFilter    string       `json:"user_filter"`
	Recheck       int64        `json:"recheck_seconds"`
	Mappings      []ssoMapping `json:"mappings"`
	Users         int          `json:"users"`
	Fault         string       `json:"fault"`
	UserFaults    []userFault  `json:"user_faults"`
	Warnings      []string     `json:"warnings"` // only in the answer to a change
}

// userFault says why a user's entry could not be rechecked.
type userFault struct {
	User  string `json:"user_name"`
	Fault string `json:"fault"`
}

func (f userFault) String() string { return "user " + f.User + ": " + f.Fault }

// fault returns why the directory is unreachable, or else the first fault of a user.
func (d ldapDirectory) fault() string {
	switch {
	case d.Fault != "" || len(d.UserFaults) == 0:
		return d.Fault
	case len(d.UserFaults) == 1:
		return d.UserFaults[0].String()
	}
	return fmt.Sprintf("%v (and %d more)", d.UserFaults[0], len(d.UserFaults)-1)
}

func (c *cloud) warnOfMappings(warnings []string) {
	for _, text := range warnings {
		c.Note("Warning: %s", text)
	}
}

var ldapResource = resource[ldapDirectory]{
	kind: "ldap", noun: "directory", service: (*cloud).Identity, key: "directory", path: "ldap/directories",
	named: func(d ldapDirectory) named { return named{d.ID, d.ID} },
	columns: []column[ldapDirectory]{
		{"Name", "name", func(d ldapDirectory) any { return d.ID }},
		{"Enabled", "enabled", func(d ldapDirectory) any { return d.Enabled }},
		{"Servers", "urls", func(d ldapDirectory) any { return d.URLs }},
		{"Users", "users", func(d ldapDirectory) any { return d.Users }},
		{"Fault", "fault", func(d ldapDirectory) any { return d.fault() }},
	},
	details: []column[ldapDirectory]{
		{"Display name", "display_name", func(d ldapDirectory) any { return d.DisplayName }},
		{"Schema", "schema", func(d ldapDirectory) any { return d.Schema }},
		{"Own CA", "has_ca_certificate", func(d ldapDirectory) any { return d.CA != "" }},
		{"Service account", "bind_dn", func(d ldapDirectory) any { return d.BindDN }},
		{"Base DN", "base_dn", func(d ldapDirectory) any { return d.BaseDN }},
		{"Group base DN", "group_base_dn", func(d ldapDirectory) any { return d.GroupBaseDN }},
		{"User attribute", "user_attribute", func(d ldapDirectory) any { return d.UserAttribute }},
		{"User filter", "user_filter", func(d ldapDirectory) any { return d.UserFilter }},
		{"Recheck", "recheck", func(d ldapDirectory) any { return (time.Duration(d.Recheck) * time.Second).String() }},
		{"User faults", "user_faults", func(d ldapDirectory) any { return namesOf(d.UserFaults, userFault.String) }},
		{"Mappings", "mappings", func(d ldapDirectory) any {
			return namesOf(d.Mappings, func(m ssoMapping) string { return m.Group + "=" + m.ProjectName + ":" + m.RoleName })
		}},
	},
}

func (c *cloud) directories(ctx context.Context) (all []ldapDirectory, err error) {
	err = ldapResource.service(c).Call(ctx, http.MethodGet, ldapResource.path, nil, "directories", &all)
	return all, doing("list directories", err)
}

func directoryNames(ctx context.Context, c *cloud) ([]string, error) {
	all, err := c.directories(ctx)
	return namesOf(all, ldapResource.label), err
}

func newLDAPCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "ldap", Short: "Manage logins through LDAP and Active Directory"}
	f.add(cmd)
	list := f.command("list", "List directories", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		all, err := c.directories(cmd.Context())
		if err != nil {
			return err
		}
		return ldapResource.printList(c, all)
	})
	show := directoryCommand(f, "show", "Show a directory", func(_ *cobra.Command, c *cloud, d ldapDirectory) error { return ldapResource.print(c, d) })
	cmd.AddCommand(newLDAPAddCommand(f), list, show, newLDAPSetCommand(f), newLDAPDeleteCommand(f), newLDAPTestCommand(f))
	return cmd
}

// directoryCommand makes a command whose argument names a directory.
func directoryCommand(f *cloudFlags, verb, short string, do func(*cobra.Command, *cloud, ldapDirectory) error) *cobra.Command {
	return f.command(verb+" DIRECTORY", short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		d, err := ldapResource.send(cmd.Context(), c, http.MethodGet, ldapResource.pathOf(args[0]), nil)
		if err != nil {
			return doing("find directory "+args[0], err)
		}
		return do(cmd, c, d)
	})
}

func newLDAPAddCommand(f *cloudFlags) *cobra.Command {
	var o ldapFlags
	cmd := f.command("add NAME --url URL --bind-dn ACCOUNT", "Add an LDAP directory or an Active Directory", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			fields, err := o.fields(cmd, nil)
			if err != nil {
				return err
			}
			fields["id"] = args[0]
			d, err := ldapResource.send(cmd.Context(), c, http.MethodPost, ldapResource.path, fields)
			if err != nil {
				return doing("add directory "+args[0], err)
			}
			if c.warnOfMappings(d.Warnings); len(d.Mappings) == 0 {
				c.Note("Give a group a role with: kilonova ldap set %s --map GROUP=PROJECT:ROLE", d.ID)
			}
			c.Note("Users log in with: kilonova login --domain %s", d.ID)
			return ldapResource.printCreated(c, d)
		})
	cmd.Long = `Adds a directory, and a domain of the same name for its users. It connects first, and reads the schema
and the base DN from the server. The service account only needs to read users and groups.`
	cmd.Example = `  kilonova ldap add corp --url ldaps://dc1.corp.example --url ldaps://dc2.corp.example --ca-file ca.pem \
      --bind-dn kilonova@corp.example --map developers=web:member`
	o.add(cmd)
	cmd.Flags().String("schema", "", "ad for Active Directory, or ldap (default: detected)")
	choices(cmd, "schema", "ad", "ldap")
	required(cmd, "url", "bind-dn")
	return cmd
}

func newLDAPSetCommand(f *cloudFlags) *cobra.Command {
	var o ldapFlags
	cmd := directoryCommand(f, "set", "Change a directory", func(cmd *cobra.Command, c *cloud, d ldapDirectory) error {
		fields, err := o.fields(cmd, d.Mappings)
		if err != nil {
			return err
		}
		if len(fields) == 0 {
			return nothingToChange(cmd)
		}
		fields["revision"] = d.Revision
		changed, err := ldapResource.send(cmd.Context(), c, http.MethodPatch, ldapResource.pathOf(d.ID), fields)
		if err != nil {
			return doing("update directory "+d.ID, err)
		}
		c.warnOfMappings(changed.Warnings)
		c.out.say("Changed directory %s.", ldapResource.label(changed))
		return ldapResource.print(c, changed)
	})
	cmd.Long = `Changes only what the flags name. --map adds to the mappings, and --url replaces the servers.`
	o.add(cmd)
	o.addChanges(cmd)
	return cmd
}

func newLDAPDeleteCommand(f *cloudFlags) *cobra.Command {
	var deleteUsers bool
	cmd := directoryCommand(f, "delete", "Delete a directory", func(cmd *cobra.Command, c *cloud, d ldapDirectory) error {
		act := "delete directory " + d.ID
		if d.Users > 0 && !deleteUsers {
			return fmt.Errorf("%s: it has users (%d): add --delete-users, or keep them with `kilonova ldap set %s --disable`", act, d.Users, d.ID)
		}
		return c.out.done(doing(act, ldapResource.delete(cmd.Context(), c, d.ID)), "Deleted directory %s.", d.ID)
	})
	cmd.Flags().BoolVar(&deleteUsers, "delete-users", false, "also delete its users here, with their key pairs and application credentials")
	return cmd
}

// ldapTest is what a login would find.
type ldapTest struct {
	Server, Name, DN string
	Groups, Roles    []string
	Warnings         []string
	Checked          bool `json:"password_checked"`
}

func newLDAPTestCommand(f *cloudFlags) *cobra.Command {
	var passwordFile string
	cmd := f.command("test DIRECTORY LOGIN", "Show the groups and roles that a user would get", cobra.ExactArgs(2), func(cmd *cobra.Command, c *cloud, args []string) (err error) {
		body := attributes{"user": args[1]}
		if passwordFile != "" {
			if body["password"], err = readPassword(cmd, passwordFile, "Password of "+oneLine(args[1])+": "); err != nil {
				return err
			}
		}
		var t ldapTest
		if err := ldapResource.service(c).Call(cmd.Context(), http.MethodPost, ldapResource.pathOf(args[0])+"/test", body, "test", &t); err != nil {
			return doing("test directory "+args[0], err)
		}
		if c.warnOfMappings(t.Warnings); len(t.Roles) == 0 {
			c.Note("None of the user's groups is mapped to a role.")
		}
		return printOne(c.out, []column[ldapTest]{
			{"Name", "name", func(t ldapTest) any { return t.Name }},
			{"DN", "dn", func(t ldapTest) any { return t.DN }},
			{"Groups", "groups", func(t ldapTest) any { return t.Groups }},
			{"Roles", "roles", func(t ldapTest) any { return t.Roles }},
			{"Password checked", "password_checked", func(t ldapTest) any { return t.Checked }},
			{"Server", "server", func(t ldapTest) any { return t.Server }},
		}, t)
	})
	cmd.Flags().StringVar(&passwordFile, "password-file", "", "also check the password in this `file`; - asks for it")
	return cmd
}
