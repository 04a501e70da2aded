package cli

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// networkResource is a kind of resource of the network service, with the requests and commands
// that all kinds have.
type networkResource[T any] struct {
	kind    string // the command, e.g. "floating-ip"
	noun    string // in help and errors, e.g. "floating IP"
	key     string // of one resource in JSON, e.g. "floatingip"
	arg     string // in usage lines, e.g. "ADDRESS"
	columns []column[T]
	named   func(T) named
	project func(T) string // if set, a name means the resource of the token's project before those of others

	// parts, if set, is a collection below a resource whose items must be deleted before it.
	parts string
}

// attributes are the members of a request's JSON object.
type attributes = map[string]any

// networkCall sends a request to the network service, and decodes the member key of the answer into
// result unless that is nil.
func (c *cloud) networkCall(ctx context.Context, method, path string, body any, key string, result any) error {
	return service(c.network).call(ctx, method, path, body, key, result)
}

func (r networkResource[T]) collection() string { return strings.ReplaceAll(r.key, "_", "-") + "s" }

func (r networkResource[T]) path(x T) string {
	return r.collection() + "/" + url.PathEscape(r.named(x).id)
}

func (r networkResource[T]) list(ctx context.Context, c *cloud, query url.Values) (all []T, err error) {
	path := strings.TrimSuffix(r.collection()+"?"+query.Encode(), "?")
	err = c.networkCall(ctx, http.MethodGet, path, nil, r.key+"s", &all)
	return all, doing("list "+r.noun+"s", err)
}

// names is a lister.
func (r networkResource[T]) names(ctx context.Context, c *cloud) ([]string, error) {
	all, err := r.list(ctx, c, nil)
	return namesOf(all, func(x T) string { return r.named(x).name }), err
}

func (r networkResource[T]) find(ctx context.Context, c *cloud, arg string) (found T, err error) {
	all, err := r.list(ctx, c, nil)
	if err != nil {
		return found, err
	}
	own := c.projectID()
	if r.project != nil && slices.ContainsFunc(all, func(x T) bool { return r.named(x).name == arg && r.project(x) == own }) {
		all = slices.DeleteFunc(all, func(x T) bool { return r.project(x) != own })
	}
	return resolve(r.kind, arg, all, r.named)
}

// create creates a resource and prints it.
func (r networkResource[T]) create(ctx context.Context, c *cloud, a attributes) error {
	var made T
	if err := c.networkCall(ctx, http.MethodPost, r.collection(), attributes{r.key: a}, r.key, &made); err != nil {
		return doing("create "+r.noun, err)
	}
	return printOne(c.out, r.columns, made)
}

// update sends attributes to a resource, or to an action below it such as "/add_extraroutes", and
// prints the result.
func (r networkResource[T]) update(ctx context.Context, c *cloud, x T, action string, a attributes) error {
	var changed T
	if err := c.networkCall(ctx, http.MethodPut, r.path(x)+action, attributes{r.key: a}, r.key, &changed); err != nil {
		return doing("update "+r.noun+" "+r.named(x).name, err)
	}
	return printOne(c.out, r.columns, changed)
}

// command makes a command whose first argument names a resource. do gets the other arguments.
func (r networkResource[T]) command(f *cloudFlags, use, short string, do func(ctx context.Context, c *cloud, x T, args []string) error) *cobra.Command {
	return f.command(use, short, cobra.ExactArgs(len(strings.Fields(use))-1), func(cmd *cobra.Command, c *cloud, args []string) error {
		x, err := r.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return do(cmd.Context(), c, x, args[1:])
	})
}

func (r networkResource[T]) listCommand(f *cloudFlags) *cobra.Command {
	return f.command("list", "List "+r.noun+"s", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		all, err := r.list(cmd.Context(), c, nil)
		if err != nil {
			return err
		}
		return printList(c.out, r.columns, all)
	})
}

func (r networkResource[T]) showCommand(f *cloudFlags) *cobra.Command {
	return r.command(f, "show "+r.arg, "Show a "+r.noun, func(_ context.Context, c *cloud, x T, _ []string) error {
		return printOne(c.out, r.columns, x)
	})
}

func (r networkResource[T]) deleteCommand(f *cloudFlags) *cobra.Command {
	return f.command("delete "+r.arg+"...", "Delete "+r.noun+"s", cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
			x, err := r.find(ctx, c, arg)
			if err != nil {
				return err
			}
			return doing("delete "+r.noun+" "+arg, r.delete(ctx, c, x))
		})
	})
}

// delete deletes a resource with its parts.
func (r networkResource[T]) delete(ctx context.Context, c *cloud, x T) error {
	var parts []struct{ ID string }
	collection := r.path(x) + "/" + r.parts
	if r.parts != "" {
		if err := c.networkCall(ctx, http.MethodGet, collection, nil, r.parts, &parts); err != nil {
			return err
		}
	}
	for _, part := range parts {
		if err := c.networkCall(ctx, http.MethodDelete, collection+"/"+url.PathEscape(part.ID), nil, "", nil); err != nil {
			return err
		}
	}
	return c.networkCall(ctx, http.MethodDelete, r.path(x), nil, "", nil)
}
