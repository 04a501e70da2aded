package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// clusterResource describes a kind of object of /cluster/v1. Unlike the OpenStack services, that
// API resolves names itself, and can be read without a quorum.
type clusterResource[T any] struct {
	noun      string // in help, e.g. "backup target"
	arg       string // in usage lines, e.g. "TARGET"
	key       string // of one object in JSON, e.g. "backup_target"; the list's key and the path follow from it
	listQuery string // that every list has

	columns []column[T] // of a list
	details []column[T] // what a single object shows in addition
	whole   bool        // the JSON output is the API's object, not the columns
	name    func(T) string
}

// getter reads a path below /cluster/v1 into out.
type getter func(ctx context.Context, path string, out any) error

func (l *clusterClient) get(ctx context.Context, path string, out any) error {
	return l.call(ctx, http.MethodGet, path, nil, out)
}

// orStale returns getOrStale as a getter.
func (l *clusterClient) orStale(cmd *cobra.Command) getter {
	return func(ctx context.Context, path string, out any) error {
		return l.getOrStale(ctx, cmd.ErrOrStderr(), path, out)
	}
}

// segment turns a name or an ID into the last part of a path.
func segment(arg string) string { return "/" + url.PathEscape(arg) }

func (r clusterResource[T]) path() string { return "/" + strings.ReplaceAll(r.key, "_", "-") + "s" }

// list reads all pages of the objects that the query selects.
func (r clusterResource[T]) list(ctx context.Context, get getter, query url.Values) (all []T, err error) {
	for marker := ""; ; {
		var page map[string]json.RawMessage
		var items []T
		parameters := strings.Trim(r.listQuery+"&"+query.Encode(), "&") + marker
		if err = get(ctx, strings.TrimSuffix(r.path()+"?"+parameters, "?"), &page); err == nil {
			err = json.Unmarshal(page[r.key+"s"], &items)
		}
		if all = append(all, items...); err != nil || json.Unmarshal(page["next_marker"], &marker) != nil {
			return all, err
		}
		marker = "&marker=" + url.QueryEscape(marker)
	}
}

// names is a clusterLister.
func (r clusterResource[T]) names(ctx context.Context, get getter) ([]string, error) {
	all, err := r.list(ctx, get, nil)
	return namesOf(all, r.name), err
}

// send sends a request to a path below the collection, and returns the object in the response.
// fields, unless nil, are sent under the resource's key.
func (r clusterResource[T]) send(ctx context.Context, l *clusterClient, method, below string, fields any) (T, error) {
	if fields != nil {
		fields = attributes{r.key: fields}
	}
	var res map[string]T
	err := l.call(ctx, method, r.path()+below, fields, &res)
	return res[r.key], err
}

// change is send for a command that ends by printing the object.
func (r clusterResource[T]) change(ctx context.Context, l *clusterClient, method, below string, fields any) error {
	x, err := r.send(ctx, l, method, below, fields)
	if err != nil {
		return err
	}
	l.out.say("%s %s %s.", map[bool]string{true: "Created", false: "Changed"}[below == ""], r.noun, r.name(x))
	return r.print(l, x)
}

// find reads the object with a name or an ID.
func (r clusterResource[T]) find(ctx context.Context, get getter, arg string) (T, error) {
	var res map[string]T
	err := get(ctx, r.path()+segment(arg), &res)
	return res[r.key], err
}

// delete deletes the object with a name or an ID. query is empty or begins with a question mark.
func (r clusterResource[T]) delete(ctx context.Context, l *clusterClient, arg, query string) error {
	if err := l.call(ctx, http.MethodDelete, r.path()+segment(arg)+query, nil, nil); err != nil {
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
	if strings.Contains(r.listQuery, "all_projects") {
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
		return r.delete(cmd.Context(), l, args[0], "")
	})
}
