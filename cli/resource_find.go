package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// find finds an object by its ID, or else by its name, or else by a short ID. See candidates for
// what a name means.
func (r resource[T]) find(ctx context.Context, c *cloud, arg string) (found T, err error) {
	if r.unlisted != nil && r.unlisted(arg) || isUUID(arg) && (r.nameFilter != nil || r.perProject || r.namedBy == "ID") {
		found, err = r.send(ctx, c, http.MethodGet, r.pathOf(arg), nil)
		if err = doing("find "+r.singular()+" "+arg, err); !client.IsMissing(err) {
			return found, err
		}
	}
	query := url.Values{}
	if r.nameFilter != nil {
		query.Set("name", r.nameFilter(arg))
	}
	all, err := r.list(ctx, c, query)
	if err != nil {
		return found, err
	}
	found, err = resolve(r.kind, arg, r.candidates(c, arg, all), r.named)
	if !errors.As(err, new(unknownError)) {
		return found, err
	}
	if c.entered != "" && r.project != nil {
		err = fmt.Errorf("project %s: %w", c.entered, err)
	}
	return r.findElsewhere(ctx, c, arg, query, err)
}

// candidates drops the objects that have a name but are not meant by it. The token's project comes
// first. After --project, no other project has the object that a command is about. One that a command
// only uses, such as the network of a new server, is a shared one rather than another project's own.
func (r resource[T]) candidates(c *cloud, name string, all []T) []T {
	all = ownFirst(all, c.ProjectID(), name, r.named, r.project)
	foreign := func(x T) bool { return r.named(x).name == name && r.project(x) != c.ProjectID() }
	switch isSubject := c.subject != "" && strings.HasPrefix(r.kind, c.subject); {
	case r.project == nil:
	case isSubject && c.entered != "", r.kind == "subnet" && c.entered != "":
		return slices.DeleteFunc(all, foreign)
	case r.kind == "network" && c.entered != "" && c.subject != "server" && c.subject != "import": // Those have always taken any.
		return slices.DeleteFunc(all, func(x T) bool { return foreign(x) && !r.shared(x) })
	case !isSubject && r.shared != nil && slices.ContainsFunc(all, func(x T) bool { return foreign(x) && r.shared(x) }):
		return slices.DeleteFunc(all, func(x T) bool { return foreign(x) && !r.shared(x) })
	}
	return all
}

// findElsewhere looks for a short ID among the objects that the first query left out. It never picks
// another project's server or volume by its name, but adds it to the error.
func (r resource[T]) findElsewhere(ctx context.Context, c *cloud, arg string, query url.Values, unknown error) (none T, _ error) {
	short, others := clusterapi.IsShortID(arg) && !isUUID(arg), r.perProject && c.IsAdmin()
	if !others && (!short || r.nameFilter == nil) {
		return none, unknown
	}
	if short {
		query.Del("name")
	}
	if others {
		query.Set("all_tenants", "true")
	}
	all, err := r.list(ctx, c, query)
	if err != nil {
		return none, unknown
	}
	var ids []string
	for _, x := range all {
		if n := r.named(x); n.name == arg {
			ids = append(ids, n.id)
		}
	}
	if len(ids) > 0 {
		return none, ambiguousError{fmt.Sprintf("there is no %s %q in your project, but in others", r.kind, arg), ids}
	}
	return resolve(r.kind, arg, all, r.named)
}

// ownFirst drops the objects of other projects that have a name which the own project uses, too.
func ownFirst[T any](all []T, own, name string, of func(T) named, project func(T) string) []T {
	if project == nil || !slices.ContainsFunc(all, func(x T) bool { return of(x).name == name && project(x) == own }) {
		return all
	}
	return slices.DeleteFunc(all, func(x T) bool { return of(x).name == name && project(x) != own })
}

// findProject returns the ID of a project. Members may name only their own.
func (c *cloud) findProject(ctx context.Context, arg string) (string, error) {
	switch own := c.Project(); {
	case arg == own.ID, arg == own.Name, !c.IsAdmin() && clusterapi.HasShortID(own.ID, arg):
		return own.ID, nil
	case !c.IsAdmin():
		return "", fmt.Errorf("only administrators can name another project than their own, which is %q: log in to %q instead", own.Name, arg)
	}
	found, err := projectResource.find(ctx, c, arg)
	return found.ID, err
}

// projectFlags choose whose objects a list shows.
type projectFlags struct {
	project string
	all     bool
}

// acceptAll lets --all pass for a list that always has every project that the user sees.
func acceptAll(cmd *cobra.Command) {
	cmd.Flags().Bool("all", false, "list those of all projects that you can see, as without the flag")
	_ = cmd.Flags().MarkHidden("all") // it fails only for a flag that does not exist
}

func (p *projectFlags) add(f *cloudFlags, cmd *cobra.Command, plural string, perProject bool) {
	cmd.Flags().StringVar(&p.project, "project", "", "list only the "+plural+" of this project, by name or ID")
	f.completeFlags(cmd, map[string]string{"project": "PROJECT"})
	if perProject {
		cmd.Flags().BoolVar(&p.all, "all", false, "list the "+plural+" of all projects (administrators only)")
	} else {
		acceptAll(cmd)
	}
}

// listOf lists the objects that the flags and the query select.
func (r resource[T]) listOf(ctx context.Context, c *cloud, p projectFlags, query url.Values) ([]T, error) {
	project := ""
	if p.project != "" {
		var err error
		if project, err = c.findProject(ctx, p.project); err != nil {
			return nil, err
		}
	}
	if p.all && !c.IsAdmin() {
		return nil, errors.New("only administrators can list all projects")
	}
	if r.perProject && (p.all || project != "" && project != c.ProjectID()) {
		query.Set("all_tenants", "true")
		if project != "" {
			query.Set("project_id", project)
		}
	}
	all, err := r.list(ctx, c, query)
	return slices.DeleteFunc(all, func(x T) bool { return project != "" && r.project(x) != project }), err
}

// printList prints objects. The details of a single object are further columns to choose from.
func (r resource[T]) printList(c *cloud, all []T) error {
	l := listing[T]{columns: r.columns, extra: slices.Concat(r.details, r.unpiped)}
	if r.project != nil && !slices.ContainsFunc(r.allColumns(), func(c column[T]) bool { return isProjectKey(c.key) }) {
		l.extra = append(l.extra, column[T]{"Project", "project", func(x T) any { return r.project(x) }})
	}
	return l.print(c.out, all)
}
