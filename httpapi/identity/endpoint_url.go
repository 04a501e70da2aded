package identity

import (
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var (
	// substitution matches what Keystone replaces in the URL of an endpoint: $(name)s, %(name)s and %%.
	substitution = lazyregexp.New(`[$%]\((\w*)\)s|%%`)

	// absoluteURL matches a URL with a scheme in which every percent sign starts an escape.
	absoluteURL = lazyregexp.New(`^[a-zA-Z][a-zA-Z0-9+.-]*:(?:[^%]|%[0-9a-fA-F]{2})+$`)
)

// urlValues are the values of the substitutions, by name.
type urlValues map[string]string

func newURLValues(identityURL string, user cluster.UserID, project cluster.ProjectID) urlValues {
	return urlValues{"project_id": string(project), "tenant_id": string(project), "user_id": string(user), "public_endpoint": identityURL}
}

// expand replaces the substitutions in a URL. If one has no value, lacking is its text.
func (v urlValues) expand(template string) (url, lacking string) {
	if !strings.ContainsAny(template, "$%") {
		return template, ""
	}
	url = substitution.ReplaceAllStringFunc(template, func(match string) string {
		if match == "%%" {
			return "%"
		}
		value := v[match[len("$("):len(match)-len(")s")]]
		if value == "" {
			lacking = match
		}
		return value
	})
	return url, lacking
}

// checkEndpointURL refuses a URL that would be missing or wrong in catalogs.
func checkEndpointURL(template string) error {
	url, lacking := newURLValues("https://identity", "user", "project").expand(template)
	switch {
	case lacking != "":
		return invalid("url", "The substitution %.80s is unknown. Use project_id, tenant_id, user_id or public_endpoint", lacking)
	case strings.Contains(url, "$(") || strings.Contains(url, "%("):
		return invalid("url", "A substitution must have the form $(project_id)s")
	case !absoluteURL.MatchString(url) || strings.ContainsFunc(url, unicode.IsSpace):
		return invalid("url", "It must be an absolute URL without spaces")
	}
	return nil
}
