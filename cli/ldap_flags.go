package cli

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// ldapTexts are the flags whose text is a directory's field of the same name.
var ldapTexts = []struct{ flag, usage string }{
	{"bind-dn", "DN or principal name of the service `account`"},
	{"base-dn", "`DN` below which users are (default: the server's own)"},
	{"group-base-dn", "`DN` below which groups are (default: --base-dn)"},
	{"user-attribute", "`attribute` with the login name (default: sAMAccountName or uid)"},
	{"user-filter", "LDAP `filter` that users must match too"},
	{"display-name", "name on the login page (default: the directory's name)"},
}

// ldapResets are the values of --unset, and the fields that they empty.
var ldapResets = map[string]string{"ca": "ca_certificate", "display-name": "display_name", "group-base-dn": "group_base_dn", "user-filter": "user_filter"}

// ldapFlags are the flags of "ldap add" and "ldap set".
type ldapFlags struct {
	shared       ssoFlags
	urls         []string
	passwordFile string
	recheck      time.Duration
}

func (o *ldapFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	for _, text := range ldapTexts {
		f.String(text.flag, "", text.usage)
	}
	f.StringSliceVar(&o.urls, "url", nil, "server, as ldaps://HOST, or ldap://HOST for StartTLS; can be repeated")
	f.StringVar(&o.passwordFile, "bind-password-file", "", "`file` with the service account's password, or - for standard input (default: ask)")
	f.StringVar(&o.shared.caFile, "ca-file", "", "`file` with the CA certificates of the servers (default: each host's trust store)")
	f.StringArrayVar(&o.shared.mapped, "map", nil, "give a group, by name or DN, a role on a project, as `GROUP=PROJECT:ROLE`; can be repeated")
	f.DurationVar(&o.recheck, "recheck", 0, "how often users' accounts and groups are read again (default: 1m)")
}

// addChanges adds the flags that only "ldap set" has.
func (o *ldapFlags) addChanges(cmd *cobra.Command) {
	f, resets := cmd.Flags(), slices.Sorted(maps.Keys(ldapResets))
	f.StringArrayVar(&o.shared.unmapped, "unmap", nil, "remove the mapping `GROUP=PROJECT:ROLE`; can be repeated")
	f.StringSliceVar(&o.shared.unset, "unset", nil, "settings to remove: "+strings.Join(resets, ", "))
	f.BoolVar(&o.shared.disable, "disable", false, "refuse logins, and end the tokens of the directory's users")
	f.BoolVar(&o.shared.enable, "enable", false, "allow logins again")
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
	choices(cmd, "unset", resets...)
}

// fields returns the directory's fields that the given flags change.
func (o *ldapFlags) fields(cmd *cobra.Command, current []ssoMapping) (fields attributes, err error) {
	f, fields := cmd.Flags(), attributes{}
	for _, name := range o.shared.unset {
		if ldapResets[name] == "" {
			return nil, usagef("--unset %q is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(ldapResets)), ", "))
		}
		fields[ldapResets[name]] = ""
	}
	texts := append(namesOf(ldapTexts, func(t struct{ flag, usage string }) string { return t.flag }), "schema")
	for flag, value := range givenTexts(cmd, texts...) {
		fields[strings.ReplaceAll(flag, "-", "_")] = value
	}
	if o.shared.enable || o.shared.disable {
		fields["enabled"] = o.shared.enable
	}
	if f.Changed("recheck") {
		fields["recheck_seconds"] = min(int64(o.recheck/time.Second), math.MaxInt32)
	}
	if f.Changed("url") {
		fields["urls"] = o.urls
	}
	if len(o.shared.mapped)+len(o.shared.unmapped) > 0 {
		if fields["mappings"], err = o.shared.mappings(current); err != nil {
			return nil, err
		}
	}
	if o.shared.caFile != "" {
		if fields["ca_certificate"], err = readCAFile(cmd.InOrStdin(), o.shared.caFile); err != nil {
			return nil, fmt.Errorf("read the CA certificate: %w", err)
		}
	}
	switch {
	case o.passwordFile == "" && !f.Changed("url") && !f.Changed("bind-dn"):
	case o.passwordFile == "" && !hasTerminal(cmd):
		return nil, usagef("there is no terminal to ask for the service account's password: give --bind-password-file")
	default:
		fields["bind_password"], err = readPassword(cmd, o.passwordFile, "Password of the service account: ")
	}
	return fields, err
}
