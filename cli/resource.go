package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// resource describes a kind of object of an OpenStack service. Its methods are the requests and
// the commands that all kinds share. clusterResource does the same for /cluster/v1.
type resource[T any] struct {
	kind    string // the command, e.g. "floating-ip"
	noun    string // in help and errors, e.g. "floating IP"; the default is kind
	arg     string // in usage lines, e.g. "ADDRESS"; the default is kind in capitals
	namedBy string // in help; the default is "name or ID"

	service  func(*cloud) client.Service
	key      string // of one object in JSON, e.g. "floatingip"; the key of a list adds an s
	path     string // of the collection; the default is the key of a list
	listPath string // with its query, if it is not path
	bare     bool   // a response with one object has no key around it

	columns []column[T] // of a list
	details []column[T] // what a single object shows in addition
	unpiped []column[T] // further details, which a table in a pipe leaves out: see notInPipes
	named   func(T) named

	// nameFilter, if set, returns the value of the parameter "name" that selects a name. A lookup
	// then reads only the objects that match.
	nameFilter func(name string) string

	// unlisted, if set, reports whether an argument may be the ID of an object that lists leave out.
	unlisted func(arg string) bool

	// project, if set, returns the owner. Lists then take --project, and a name means the object of
	// the token's project before those of others.
	project func(T) string

	// shared, if set, reports whether all projects can use an object.
	shared func(T) bool

	// perProject says that even an administrator's list has only one project, unless it asks for all_tenants.
	perProject bool

	// parts, if set, is a collection below an object whose items must be deleted before it.
	parts string

	// deletedLater says that the cluster deletes an object after it has answered the request.
	deletedLater bool
}

// attributes are the members of a request's JSON object.
type attributes = map[string]any

func (r resource[T]) singular() string   { return cmp.Or(r.noun, r.kind) }
func (r resource[T]) argument() string   { return cmp.Or(r.arg, strings.ToUpper(r.kind)) }
func (r resource[T]) collection() string { return cmp.Or(r.path, r.key+"s") }

func (r resource[T]) pathOf(id string) string { return r.collection() + "/" + url.PathEscape(id) }

// send sends attributes, unless they are nil, and returns the object in the response.
func (r resource[T]) send(ctx context.Context, c *cloud, method, path string, a attributes) (x T, err error) {
	var body any
	if a != nil {
		body = attributes{r.key: a}
	}
	key := r.key
	if r.bare {
		key = ""
	}
	err = r.service(c).Call(ctx, method, path, body, key, &x)
	return x, err
}

// list reads all pages of the objects that the query selects.
func (r resource[T]) list(ctx context.Context, c *cloud, query url.Values) (all []T, err error) {
	all, err = client.List[T](ctx, r.service(c), cmp.Or(r.listPath, r.collection()), r.key+"s", query)
	return all, doing("list "+r.singular()+"s", err)
}

// names is a lister.
func (r resource[T]) names(ctx context.Context, c *cloud) ([]string, error) {
	all, err := r.list(ctx, c, nil)
	return namesOf(all, func(x T) string { return r.named(x).name }), err
}

// setID stores the ID of the object that arg names under a key, unless arg is empty.
func (r resource[T]) setID(ctx context.Context, c *cloud, a attributes, key, arg string) error {
	if arg == "" {
		return nil
	}
	found, err := r.find(ctx, c, arg)
	a[key] = r.named(found).id
	return err
}

func (r resource[T]) allColumns() []column[T] { return slices.Concat(r.columns, r.details) }

func (r resource[T]) print(c *cloud, x T) error {
	return printOne(c.out, append(r.allColumns(), notInPipes(c.out, r.unpiped...)...), x)
}

// create creates an object and prints it.
func (r resource[T]) create(ctx context.Context, c *cloud, a attributes) error {
	made, err := r.send(ctx, c, http.MethodPost, r.collection(), a)
	if err != nil {
		name, _ := a["name"].(string)
		return doing(strings.TrimSpace("create "+r.singular()+" "+name), err)
	}
	return r.printCreated(c, made)
}

// label returns the name of an object, or its ID if it has none.
func (r resource[T]) label(x T) string { return cmp.Or(r.named(x).name, r.named(x).id) }

func (r resource[T]) printCreated(c *cloud, x T) error {
	c.out.say("Created %s %s.", r.singular(), r.label(x))
	return r.print(c, x)
}

// update sends attributes to an object, or to an action below it such as "/add_extraroutes", and
// prints the result.
func (r resource[T]) update(ctx context.Context, c *cloud, method string, x T, action string, a attributes) error {
	changed, err := r.send(ctx, c, method, r.pathOf(r.named(x).id)+action, a)
	if err != nil {
		return doing("update "+r.singular()+" "+r.named(x).name, err)
	}
	c.out.say("Changed %s %s.", r.singular(), r.label(changed))
	return r.print(c, changed)
}

// delete deletes an object with its parts.
func (r resource[T]) delete(ctx context.Context, c *cloud, id string) error {
	var parts []struct{ ID string }
	collection := r.pathOf(id) + "/" + r.parts
	if r.parts != "" {
		if err := r.service(c).Call(ctx, http.MethodGet, collection, nil, r.parts, &parts); err != nil {
			return err
		}
	}
	for _, part := range parts {
		if err := r.service(c).Delete(ctx, collection, part.ID); err != nil {
			return err
		}
	}
	return r.service(c).Delete(ctx, r.collection(), id)
}

// command makes a command whose first argument names an object. do gets the other arguments.
func (r resource[T]) command(f *cloudFlags, use, short string, do func(ctx context.Context, c *cloud, x T, args []string) error) *cobra.Command {
	return f.command(use, short, cobra.ExactArgs(len(strings.Fields(use))-1), func(cmd *cobra.Command, c *cloud, args []string) error {
		x, err := r.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return do(cmd.Context(), c, x, args[1:])
	})
}

// commandForEach makes a command that acts on each object that it is given, even if some fail.
func (r resource[T]) commandForEach(f *cloudFlags, verb, short string, do func(ctx context.Context, c *cloud, x T, arg string) error) *cobra.Command {
	return f.command(verb+" "+r.argument()+"...", short, cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
			x, err := r.find(ctx, c, arg)
			if err != nil {
				return err
			}
			return do(ctx, c, x, arg)
		})
	})
}

func (r resource[T]) listCommand(f *cloudFlags) *cobra.Command {
	var p projectFlags
	cmd := f.command("list", "List "+r.singular()+"s", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		all, err := r.listOf(cmd.Context(), c, p, url.Values{})
		if err != nil {
			return err
		}
		return r.printList(c, all)
	})
	if r.project != nil {
		p.add(f, cmd, r.singular()+"s", r.perProject)
	}
	return cmd
}

func (r resource[T]) showCommand(f *cloudFlags) *cobra.Command {
	article := "a"
	if strings.ContainsAny(r.singular()[:1], "aeio") {
		article = "an"
	}
	short := fmt.Sprintf("Show %s %s, by %s", article, r.singular(), cmp.Or(r.namedBy, "name or ID"))
	return r.command(f, "show "+r.argument(), short, func(_ context.Context, c *cloud, x T, _ []string) error { return r.print(c, x) })
}

// deleteCommand appends the remarks to its help.
func (r resource[T]) deleteCommand(f *cloudFlags, remarks ...string) *cobra.Command {
	short := fmt.Sprintf("Delete %ss, by %s", r.singular(), cmp.Or(r.namedBy, "name or ID"))
	short = strings.Join(append([]string{short}, remarks...), "; ")
	var w waitFlags
	cmd := r.commandForEach(f, "delete", short, func(ctx context.Context, c *cloud, x T, arg string) error {
		err := doing("delete "+r.singular()+" "+arg, r.delete(ctx, c, r.named(x).id))
		if err == nil && w.wait {
			err = c.Wait(ctx, r.singular()+" "+r.label(x), w.limit, func(ctx context.Context) (string, bool, error) {
				_, err := r.send(ctx, c, http.MethodGet, r.pathOf(r.named(x).id), nil)
				if err = doing("watch "+r.singular()+" "+arg, err); client.IsMissing(err) {
					return "deleted", true, nil
				}
				return "deleting", false, err
			})
		}
		return c.out.done(err, "Deleted %s %s.", r.singular(), r.label(x))
	})
	if r.deletedLater {
		w.add(cmd)
	}
	return cmd
}

// setCommand makes the command that changes an object. change returns the attributes that the flags
// ask for, apart from the name and the description.
func (r resource[T]) setCommand(f *cloudFlags, change func(cmd *cobra.Command, c *cloud, x T) (attributes, error)) *cobra.Command {
	var cmd *cobra.Command
	cmd = r.command(f, "set "+r.argument(), "Change a "+r.singular(), func(ctx context.Context, c *cloud, x T, _ []string) error {
		a, err := change(cmd, c, x)
		if err != nil {
			return err
		}
		if maps.Copy(a, givenTexts(cmd, "name", "description")); len(a) == 0 {
			return nothingToChange(cmd)
		}
		query := ""
		if cmd.Flags().Changed("remove-property") {
			query = explicit
		}
		return r.update(ctx, c, http.MethodPut, x, query, a)
	})
	cmd.Flags().String("name", "", "new name")
	cmd.Flags().String("description", "", "description of the "+r.singular())
	return cmd
}
