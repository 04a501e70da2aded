package cli

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// clusterResource describes a kind of object of /cluster/v1. Unlike the OpenStack services, that
// API resolves names itself, and can be read without a quorum.
type clusterResource[T any] struct {
	noun string // in help, e.g. "backup target"
	arg  string // in usage lines, e.g. "TARGET"

	lists       listReader[T]
	shows       clusterapi.Route[clusterapi.None, T]
	deletes     clusterapi.Route[clusterapi.None, clusterapi.None]
	allProjects bool // every list asks for the objects of all projects

	columns []column[T] // of a list
	details []column[T] // what a single object shows in addition
	whole   bool        // the JSON output is the API's object, not the columns
	name    func(T) string
}

// listReader reads the objects that a query selects.
type listReader[T any] func(ctx context.Context, l requester, query url.Values) ([]T, error)

// listOf returns the listReader of a route whose reply is the whole list.
func listOf[T any](route clusterapi.Route[clusterapi.None, []T]) listReader[T] {
	return func(ctx context.Context, l requester, query url.Values) ([]T, error) {
		return call(ctx, l, route.WithQuery(query))
	}
}

// segment turns a name or an ID into the last part of a path.
func segment(arg string) string { return "/" + url.PathEscape(arg) }

// list reads the objects that the query selects.
func (r clusterResource[T]) list(ctx context.Context, l requester, query url.Values) ([]T, error) {
	whole := url.Values{}
	if r.allProjects {
		whole.Set("all_projects", "true")
	}
	maps.Copy(whole, query)
	return r.lists(ctx, l, whole)
}

// names is a clusterLister.
func (r clusterResource[T]) names(ctx context.Context, l requester) ([]string, error) {
	all, err := r.list(ctx, l, nil)
	return namesOf(all, r.name), err
}

// putResource calls the route that creates or changes an object, and prints the object.
func putResource[In, T any](ctx context.Context, l *clusterClient, r clusterResource[T], route clusterapi.Route[In, T], in In) error {
	x, err := callWith(ctx, l, route, in)
	if err != nil {
		return err
	}
	l.out.say("%s %s %s.", map[bool]string{true: "Created", false: "Changed"}[route.Method == http.MethodPost], r.noun, r.name(x))
	return r.print(l, x)
}

// find reads the object with a name or an ID.
func (r clusterResource[T]) find(ctx context.Context, l requester, arg string) (T, error) {
	return call(ctx, l, r.shows.At(arg))
}

// delete deletes the object with a name or an ID.
func (r clusterResource[T]) delete(ctx context.Context, l *clusterClient, arg string, query url.Values) error {
	if _, err := call(ctx, l, r.deletes.At(arg).WithQuery(query)); err != nil {
		return err
	}
	l.out.say("Removed %s %s.", r.noun, arg)
	return l.out.result(map[string]any{"id": arg, "deleted": true})
}

func (r clusterResource[T]) print(l *clusterClient, x T) error {
	if r.whole && l.out.json {
		return printJSON(l.out.to, x)
	}
	return printOne(l.out, slices.Concat(r.columns, r.details), x)
}

func (r clusterResource[T]) printList(l *clusterClient, all []T) error {
	return listing[T]{columns: r.columns, extra: r.details, whole: r.whole}.print(l.out, all)
}

func (r clusterResource[T]) listCommand() *cobra.Command {
	cmd := clusterCommand("list", "List "+r.noun+"s", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		all, err := r.list(cmd.Context(), l.orStale(cmd), projectQuery(cmd))
		if err != nil {
			return err
		}
		return r.printList(l, all)
	})
	if r.allProjects {
		cmd.Flags().String("project", "", "list only the "+r.noun+"s of this project, by name or ID")
		acceptAll(cmd)
	}
	return cmd
}

// projectQuery returns the parameter for a list's flag --project, if that was given.
func projectQuery(cmd *cobra.Command) url.Values {
	if project, _ := cmd.Flags().GetString("project"); project != "" {
		return url.Values{"project_id": {project}}
	}
	return url.Values{}
}

func (r clusterResource[T]) showCommand() *cobra.Command {
	return clusterCommand("show "+r.arg, "Show a "+r.noun, cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		x, err := r.find(cmd.Context(), l.orStale(cmd), args[0])
		if err != nil {
			return err
		}
		return r.print(l, x)
	})
}

func (r clusterResource[T]) deleteCommand(verb, short string) *cobra.Command {
	return clusterCommand(verb+" "+r.arg, short, cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		return r.delete(cmd.Context(), l, args[0], nil)
	})
}
