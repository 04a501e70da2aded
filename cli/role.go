package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
)

func newRoleCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "role", Short: "Manage the roles of users in projects (administrators only)"}
	f.add(cmd)
	add := newRoleChangeCommand(f, "add", "Give a user or group a role in a project")
	add.Long = `Gives a user or group a role in a project. A reader can see the project's resources, an operator can
also switch servers on and off and use their consoles, and a member can change everything.
The role admin, in any project, makes an administrator of the whole cloud.`
	add.Example = `  kilonova role add member --user alice --project shop`
	cmd.AddCommand(roleResource.listCommand(f), roleResource.showCommand(f), add,
		newRoleChangeCommand(f, "remove", "Remove a role of a user or group in a project"), newAssignmentsCommand(f))
	return cmd
}

// roleFlags say whose roles a command is about, and in which project.
type roleFlags struct{ user, group, project string }

func (q *roleFlags) add(f *cloudFlags, cmd *cobra.Command) {
	cmd.Flags().StringVar(&q.user, "user", "", "user, by name or ID")
	cmd.Flags().StringVar(&q.group, "group", "", "group of users, by name or ID")
	cmd.Flags().StringVar(&q.project, "project", "", "project, by name or ID")
	cmd.MarkFlagsMutuallyExclusive("user", "group")
	f.completeFlags(cmd, map[string]string{"user": "USER", "project": "PROJECT"})
}

func newRoleChangeCommand(f *cloudFlags, verb, short string) *cobra.Command {
	var q roleFlags
	cmd := f.command(verb+" ROLE --user USER --project PROJECT", short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx, kind := cmd.Context(), userResource
		if q.group != "" {
			kind = groupResource
		}
		actor, err := kind.find(ctx, c, cmp.Or(q.group, q.user))
		if err != nil {
			return err
		}
		project, noProject := projectResource.find(ctx, c, q.project)
		role, noRole := roleResource.find(ctx, c, args[0])
		if err := errors.Join(noProject, noRole); err != nil {
			return err
		}
		err = c.assignRole(ctx, verb == "add", project.ID, kind.pathOf(actor.ID), role.ID)
		has := map[string]string{"add": "now has", "remove": "no longer has"}[verb]
		return c.out.done(doing(verb+" role "+args[0], err), "The %s %s %s the role %s in project %s.", kind.kind, actor.Name, has, role.Name, project.Name)
	})
	q.add(f, cmd)
	required(cmd, "project")
	cmd.MarkFlagsOneRequired("user", "group")
	return cmd
}

// assignRole adds or removes an assignment. actor is the path of a user or a group.
func (c *cloud) assignRole(ctx context.Context, add bool, project, actor, role string) error {
	method := http.MethodDelete
	if add {
		method = http.MethodPut
	}
	return c.Identity().Call(ctx, method, projectResource.pathOf(project)+"/"+actor+"/"+roleResource.pathOf(role), nil, "", nil)
}

// roleAssignment is an entry of GET /role_assignments?include_names.
type roleAssignment struct {
	Role, User, Group identityRecord
	Scope             struct {
		Project, Domain identityRecord
		System          struct{ All bool }
		Inherited       string `json:"OS-INHERIT:inherited_to"`
	}
}

var assignmentColumns = []column[roleAssignment]{
	{"Role", "role", func(a roleAssignment) any { return a.Role.Name }},
	{"User", "user", func(a roleAssignment) any { return a.User.Name }},
	{"Group", "group", func(a roleAssignment) any { return a.Group.Name }},
	{"Project", "project", func(a roleAssignment) any { return a.Scope.Project.Name }},
	{"Domain", "domain", func(a roleAssignment) any { return a.Scope.Domain.Name }},
	{"System", "system", func(a roleAssignment) any { return a.Scope.System.All }},
	{"", "inherited", func(a roleAssignment) any { return a.Scope.Inherited != "" }},
	{"", "user_id", func(a roleAssignment) any { return a.User.ID }},
	{"", "group_id", func(a roleAssignment) any { return a.Group.ID }},
	{"", "project_id", func(a roleAssignment) any { return a.Scope.Project.ID }},
}

func newAssignmentsCommand(f *cloudFlags) *cobra.Command {
	var q roleFlags
	cmd := f.command("assignments", "List who has which role in which project", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		ctx, filter := cmd.Context(), attributes{"include_names": "true"}
		if err := errors.Join(userResource.setID(ctx, c, filter, "user.id", q.user), groupResource.setID(ctx, c, filter, "group.id", q.group),
			projectResource.setID(ctx, c, filter, "scope.project.id", q.project)); err != nil {
			return err
		}
		query := url.Values{}
		for key, value := range filter {
			query.Set(key, fmt.Sprint(value))
		}
		var all []roleAssignment
		if err := c.Identity().Call(ctx, http.MethodGet, "role_assignments?"+query.Encode(), nil, "role_assignments", &all); err != nil {
			return doing("list role assignments", err)
		}
		return printList(c.out, assignmentColumns, all)
	})
	q.add(f, cmd)
	return cmd
}
