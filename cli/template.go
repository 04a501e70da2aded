package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var templateResource = clusterResource[clusterapi.Template]{
	lists: listOf(clusterapi.ListTemplates),
	name:  func(t clusterapi.Template) string { return t.Name },
	columns: []column[clusterapi.Template]{
		{"Name", "name", func(t clusterapi.Template) any { return t.Name }},
		{"Status", "status", func(t clusterapi.Template) any { return t.Status }},
		{"Flavor", "flavor", func(t clusterapi.Template) any { return t.Flavor }},
		{"Disks", "disks", func(t clusterapi.Template) any { return templateDisks(t) }},
		{"Networks", "networks", func(t clusterapi.Template) any {
			return namesOf(t.NICs, func(n clusterapi.TemplateNIC) string { return n.Network.Name })
		}},
		{"Created", "created", func(t clusterapi.Template) any { return t.Created }},
	},
	details: []column[clusterapi.Template]{
		{"ID", "id", func(t clusterapi.Template) any { return t.ID }},
		{"Description", "description", func(t clusterapi.Template) any { return t.Description }},
		{"Fault", "fault", func(t clusterapi.Template) any { return t.Fault }},
		{"Warning", "warning", func(t clusterapi.Template) any { return t.Warning }},
	},
}

func templateDisks(t clusterapi.Template) []string {
	sizes := t.VolumesGiB
	if t.RootGiB > 0 {
		sizes = append([]int64{t.RootGiB}, sizes...)
	}
	return namesOf(sizes, func(gib int64) string { return fmt.Sprintf("%d GiB", gib) })
}

func newTemplateCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "template", Short: "Save whole servers as templates"}
	cmd.Long = `Saves a server's disks, size, hardware settings, networks and security groups.
"kilonova server create --template" creates servers from them.`
	f.add(cmd)
	cmd.AddCommand(newTemplateCreateCommand(f),
		f.command("list", "List templates", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
			all, err := c.templates(cmd.Context(), nil)
			if err != nil {
				return err
			}
			return listing[clusterapi.Template]{columns: templateResource.columns, extra: templateResource.details, whole: true}.print(c.out, all)
		}),
		f.command("show TEMPLATE", "Show a template", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
			return c.showTemplate(cmd.Context(), args[0])
		}),
		f.command("delete TEMPLATE", "Delete a template and its snapshots", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
			t, err := c.findTemplate(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			err = imageResource.service(c).Call(cmd.Context(), http.MethodDelete, imageResource.pathOf(t.ID)+explicit, nil, "", nil)
			return c.out.done(doing("delete template "+t.Name, err), "Deleted template %s.", t.Name)
		}),
	)
	return cmd
}

func newTemplateCreateCommand(f *cloudFlags) *cobra.Command {
	var description string
	var w waitFlags
	cmd := f.command("create SERVER NAME", "Save a server as a template", cobra.ExactArgs(2), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		s, server, err := c.serverNamed(ctx, args[0])
		if err != nil {
			return err
		}
		var id string
		body := attributes{"createTemplate": attributes{"name": args[1], "description": description}}
		if err := c.Compute().At(client.DetailsVersion).Call(ctx, http.MethodPost, "servers/"+server.ID+"/action", body, "image_id", &id); err != nil {
			return doing("save server "+server.Name+" as a template", err)
		}
		if c.out.say("Saving server %s as the template %s.", server.Name, args[1]); w.wait {
			err = c.Wait(ctx, "template "+args[1], w.limit, func(ctx context.Context) (string, bool, error) {
				t, err := c.findTemplate(ctx, id)
				if err != nil { // A template whose disk cannot be saved is removed.
					return "", false, cmp.Or(client.ActionFailure(ctx, s, server, ""), err)
				}
				if t.Fault != "" {
					return "", false, fmt.Errorf("save the template %s: %s", t.Name, t.Fault)
				}
				return t.Status, t.Status != "saving", nil
			})
		}
		if err != nil {
			return err
		}
		return c.showTemplate(ctx, id)
	})
	cmd.Flags().StringVar(&description, "description", "", "description of the template")
	w.add(cmd)
	return cmd
}

func (c *cloud) templates(ctx context.Context, query url.Values) ([]clusterapi.Template, error) {
	l, err := c.cluster()
	if err != nil {
		return nil, err
	}
	all, err := templateResource.list(ctx, l, query)
	return all, doing("list templates", err)
}

// findTemplate finds a template by its name in the project. Administrators find any by its ID.
func (c *cloud) findTemplate(ctx context.Context, arg string) (clusterapi.Template, error) {
	all, err := c.templates(ctx, url.Values{"all_projects": {strconv.FormatBool(isUUID(arg))}})
	if err != nil {
		return clusterapi.Template{}, err
	}
	return resolve("template", arg, all, func(t clusterapi.Template) named { return named{t.ID, t.Name} })
}

func (c *cloud) showTemplate(ctx context.Context, arg string) error {
	t, err := c.findTemplate(ctx, arg)
	if err != nil {
		return err
	}
	if c.out.json {
		return printJSON(c.out.to, t)
	}
	return printOne(c.out, slices.Concat(templateResource.columns, templateResource.details), t)
}

// fromTemplate names a template in a request, and leaves out the fields that the template then fills in.
type fromTemplate struct {
	servers.CreateOptsBuilder
	id string
}

// ToServerCreateMap implements servers.CreateOptsBuilder.
func (r fromTemplate) ToServerCreateMap() (map[string]any, error) {
	body, err := r.CreateOptsBuilder.ToServerCreateMap()
	if server, ok := body["server"].(map[string]any); ok {
		server["kilonova:template"] = r.id
		if delete(server, "imageRef"); server["flavorRef"] == "" {
			delete(server, "flavorRef")
		}
	}
	return body, err
}
