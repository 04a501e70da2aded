package cli

import (
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// maxSSOFile limits the file with a client secret, in bytes.
const maxSSOFile = 64 << 10

// ssoTexts are the flags whose text is a provider's field as it is.
var ssoTexts = []struct{ flag, field, usage string }{
	{"issuer", "issuer", "`URL` of the issuer, as in its tokens"},
	{"client-id", "client_id", "`ID` of Kilonova's client at the provider"},
	{"display-name", "display_name", "name on the login page (default: the provider's name)"},
	{"user-claim", "user_claim", "claim with the user's name (default: preferred_username)"},
	{"groups-claim", "groups_claim", "claim with the user's groups; dots select a nested claim (default: groups)"},
}

// ssoResets are the values of --unset, and the fields that they send.
var ssoResets = map[string]map[string]any{
	"client-secret": {"client_secret": ""}, "ca": {"ca_certificate": ""}, "display-name": {"display_name": ""},
	"audiences": {"audiences": []string{}}, "scopes": {"scopes": []string{}},
}

// ssoFlags are the flags of "sso add" and "sso set".
type ssoFlags struct {
	secretFile, caFile      string
	audiences, scopes       []string
	mapped, unmapped, unset []string
	ttl                     time.Duration
	enable, disable         bool
}

func (o *ssoFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	for _, text := range ssoTexts {
		f.String(text.flag, "", text.usage)
	}
	f.StringVar(&o.secretFile, "client-secret-file", "", "`file` with the client secret, or - for standard input")
	f.StringVar(&o.caFile, "ca-file", "", "`file` with the CA certificates of the provider (default: each host's trust store)")
	f.StringArrayVar(&o.audiences, "audience", nil, "another audience or client whose tokens are accepted; can be repeated")
	f.StringSliceVar(&o.scopes, "scope", nil, "scopes to request besides openid (default: profile, email and groups, if supported)")
	f.StringArrayVar(&o.mapped, "map", nil, "give a group a role on a project, as `GROUP=PROJECT:ROLE`; can be repeated")
	f.DurationVar(&o.ttl, "authorization-ttl", 0, "how long application credentials and trusts work after a user's latest login (default: 168h)")
	f.BoolVar(&o.disable, "disable", false, "refuse logins, and end the tokens of the provider's users")
}

// addChanges adds the flags that only "sso set" has.
func (o *ssoFlags) addChanges(cmd *cobra.Command) {
	f, resets := cmd.Flags(), slices.Sorted(maps.Keys(ssoResets))
	f.StringArrayVar(&o.unmapped, "unmap", nil, "remove the mapping `GROUP=PROJECT:ROLE`; can be repeated")
	f.StringSliceVar(&o.unset, "unset", nil, "settings to remove: "+strings.Join(resets, ", "))
	f.BoolVar(&o.enable, "enable", false, "allow logins again")
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
	choices(cmd, "unset", resets...)
}

// fields returns the provider's fields that the given flags change.
func (o *ssoFlags) fields(cmd *cobra.Command, current []ssoMapping) (map[string]any, error) {
	f, fields := cmd.Flags(), map[string]any{}
	for _, name := range o.unset {
		if ssoResets[name] == nil {
			return nil, usagef("--unset %q is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(ssoResets)), ", "))
		}
		maps.Copy(fields, ssoResets[name])
	}
	set := func(flag, field string, value any) {
		if f.Changed(flag) {
			fields[field] = value
		}
	}
	for _, text := range ssoTexts {
		set(text.flag, text.field, f.Lookup(text.flag).Value.String())
	}
	if o.ttl%time.Minute != 0 {
		return nil, usagef("--authorization-ttl %v is not a whole number of minutes", o.ttl)
	}
	set("authorization-ttl", "authorization_ttl", min(int64(o.ttl/time.Minute), math.MaxInt32))
	set("audience", "audiences", o.audiences)
	set("scope", "scopes", strings.Fields(strings.Join(o.scopes, " ")))
	set("enable", "enabled", o.enable)
	set("disable", "enabled", !o.disable)
	var err error
	if len(o.mapped)+len(o.unmapped) > 0 {
		if fields["mappings"], err = o.mappings(current); err != nil {
			return nil, err
		}
	}
	if o.secretFile != "" {
		if fields["client_secret"], err = readSSOFile(cmd, o.secretFile); err != nil {
			return nil, fmt.Errorf("read the client secret: %w", err)
		}
	}
	if o.caFile != "" {
		if fields["ca_certificate"], err = readCAFile(cmd.InOrStdin(), o.caFile); err != nil {
			return nil, fmt.Errorf("read the CA certificate: %w", err)
		}
	}
	return fields, nil
}

// mappings returns the current mappings with --unmap and --map applied, in the form of a request.
func (o *ssoFlags) mappings(current []ssoMapping) ([]ssoMapping, error) {
	kept := slices.Clone(current)
	for _, text := range o.unmapped {
		gone, err := ssoMappingOf(text)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(kept, func(m ssoMapping) bool {
			return m.Group == gone.Group && (m.Project == gone.Project || m.ProjectName == gone.Project) && (m.Role == gone.Role || m.RoleName == gone.Role)
		})
		if i < 0 {
			return nil, fmt.Errorf("--unmap %q: the provider has no such mapping", text)
		}
		kept = slices.Delete(kept, i, i+1)
	}
	all := []ssoMapping{}
	for _, m := range kept {
		all = append(all, ssoMapping{Group: m.Group, Project: m.Project, Role: m.Role})
	}
	for _, text := range o.mapped {
		m, err := ssoMappingOf(text)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// ssoMappingOf splits from the right, because a group can be an LDAP name or a URN.
func ssoMappingOf(text string) (ssoMapping, error) {
	equals, colon := strings.LastIndex(text, "="), strings.LastIndex(text, ":")
	if equals < 1 || colon < equals+2 || colon == len(text)-1 {
		return ssoMapping{}, usagef("the mapping %q is not GROUP=PROJECT:ROLE", text)
	}
	return ssoMapping{Group: text[:equals], Project: text[equals+1 : colon], Role: text[colon+1:]}, nil
}

// readSSOFile reads a file, or standard input for "-", without a BOM and surrounding white space.
func readSSOFile(cmd *cobra.Command, path string) (string, error) {
	in := cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(withoutBOM(in), maxSSOFile+1))
	text := strings.TrimSpace(string(b))
	switch {
	case err != nil:
		return "", err
	case len(b) > maxSSOFile:
		return "", fmt.Errorf("%s is larger than %d KiB", path, maxSSOFile>>10)
	case text == "":
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}
