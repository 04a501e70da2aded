package cli

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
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
	HA          any    `json:"kilonova:ha"` // a property of projects, so clients can give it any type
}

var (
	userResource = identityResource("user", append(identityStateColumns, []column[identityRecord]{
		{"Default project", "default_project", func(r identityRecord) any { return r.Project }},
		{"Email", "email", func(r identityRecord) any { return r.Email }},
	}...))
	groupResource   = identityResource("group", identityStateColumns)
	projectResource = withColumn(identityResource("project", identityStateColumns), column[identityRecord]{"HA", "ha", func(r identityRecord) any {
		on, _ := cluster.ParseBool(fmt.Sprint(r.HA))
		return on
	}})
	domainResource = identityResource("domain", identityStateColumns)
	roleResource   = identityResource("role", nil)
)

var identityStateColumns = []column[identityRecord]{
	{"Domain", "domain", func(r identityRecord) any { return r.Domain }},
	{"Enabled", "enabled", func(r identityRecord) any { return r.Enabled }},
}

// identityResource describes a kind whose own columns stand between the name and the description.
func identityResource(kind string, own []column[identityRecord]) resource[identityRecord] {
	return resource[identityRecord]{
		kind: kind, service: (*cloud).Identity, key: kind,
		nameFilter: map[string]func(string) string{"project": exactName}[kind],
		named:      func(r identityRecord) named { return named{r.ID, r.Name} },
		columns: slices.Insert([]column[identityRecord]{
			{"ID", "id", func(r identityRecord) any { return r.ID }},
			{"Name", "name", func(r identityRecord) any { return r.Name }},
			{"Description", "description", func(r identityRecord) any { return r.Description }},
		}, 2, own...),
	}
}

// withColumn adds a last column, so that the others keep their places.
func withColumn(r resource[identityRecord], c column[identityRecord]) resource[identityRecord] {
	r.columns = append(r.columns, c)
	return r
}

// changeIdentity changes the record that arg names, and prints it.
func changeIdentity(cmd *cobra.Command, c *cloud, k resource[identityRecord], arg string, a attributes) error {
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
	return k.update(cmd.Context(), c, http.MethodPatch, r, "", a)
}

// addChangeFlags adds the flags that "user set" and "project set" share.
func addChangeFlags(cmd *cobra.Command, kind string) {
	cmd.Flags().String("name", "", "new name")
	cmd.Flags().Bool("enable", false, "enable the "+kind)
	cmd.Flags().Bool("disable", false, "disable the "+kind)
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
}
