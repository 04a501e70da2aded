package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"
)

// projectCommands work on the objects of a project, except for those below notProjectCommands.
var (
	projectCommands = []string{
		"backup", "floating-ip", "image", "import", "load-balancer", "network", "port", "recycle-bin", "router", "security-group",
		"server", "snapshot", "subnet", "template", "volume",
	}
	notProjectCommands = []string{"backup restore-project", "backup target", "image catalog", "import job", "import list"}
)

// entersProject is the annotation of a --project that makes a command work in that project.
const entersProject = "enters-project"

// addProjectFlag gives a command on a project's objects the flag --project, unless it has one with
// another meaning.
func addProjectFlag(cmd *cobra.Command) {
	path := pathOf(cmd)
	if cmd.RunE == nil || !slices.Contains(projectCommands, topLevelName(cmd)) || cmd.Flags().Lookup("project") != nil ||
		slices.ContainsFunc(notProjectCommands, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
		return
	}
	cmd.Flags().String("project", "", "work in this project (administrators only)")
	// These fail only for a flag that does not exist.
	_ = cmd.Flags().SetAnnotation("project", entersProject, []string{"true"})
	_ = cmd.RegisterFlagCompletionFunc("project", completeProject)
}

func completeProject(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	f := &cloudFlags{cloudName: cmd.Flag("os-cloud").Value.String()}
	return f.complete("PROJECT")(cmd, args, begun)
}

// projectToEnter returns the value of the flag that addProjectFlag adds, or "".
func projectToEnter(cmd *cobra.Command) string {
	if flag := cmd.Flags().Lookup("project"); flag != nil && flag.Annotations[entersProject] != nil {
		return flag.Value.String()
	}
	return ""
}

// logInToProject logs in, and exchanges the token for one of the project that the command names.
func (f *cloudFlags) logInToProject(cmd *cobra.Command, creds credentials) (*cloud, error) {
	c, err := f.logIn(cmd, creds)
	if err != nil {
		return nil, err
	}
	c.renewLogin(cmd.Context())
	project := projectToEnter(cmd)
	if project != "" {
		if c, err = f.enter(cmd, c, creds, project); err != nil {
			return nil, err
		}
	}
	c.subject, c.entered = topLevelName(cmd), project
	return c, nil
}

// enter returns a login to a project in place of c.
func (f *cloudFlags) enter(cmd *cobra.Command, c *cloud, creds credentials, project string) (*cloud, error) {
	id, err := c.findProject(cmd.Context(), project)
	if err == nil && id == c.ProjectID() {
		return c, nil
	}
	defer c.Close()
	if err != nil {
		return nil, err
	}
	if creds.Auth.ApplicationCredentialSecret != "" {
		return nil, fmt.Errorf("an application credential works only in its own project (credentials: %s): name the object by its ID instead", creds.source)
	}
	scoped := *creds.Cloud
	scoped.Warning = ""
	scoped.Auth = gophercloud.AuthOptions{
		IdentityEndpoint: creds.Auth.IdentityEndpoint, TokenID: c.Provider.Token(), Scope: &gophercloud.AuthScope{ProjectID: id},
	}
	inside, err := (&cloudFlags{loginQuery: "enter=admin"}).logIn(cmd, credentials{&scoped, creds.source})
	if err != nil || c.Provider.ReauthFunc == nil {
		return inside, err
	}
	inside.Provider.ReauthFunc = func(context.Context) error { // An import or a wait may outlive the token.
		again, err := f.logInToProject(cmd, creds)
		if err == nil {
			defer again.Close()
			inside.Provider.CopyTokenFrom(again.Provider)
		}
		return err
	}
	return inside, nil
}

// checkScheduleProject refuses the name of a schedule that the entered project does not have. The
// API would give an administrator the schedule of another project.
func (l *clusterClient) checkScheduleProject(cmd *cobra.Command, args []string) error {
	r, ok := map[string]clusterResource[backupSchedule]{"SCHEDULE": scheduleResource, "SNAPSHOT_SCHEDULE": snapshotScheduleResource}[argumentAt(cmd, 0)]
	if !ok || projectToEnter(cmd) == "" {
		return nil
	}
	all, err := r.list(cmd.Context(), l, url.Values{"project_id": {l.cloud.ProjectID()}})
	if err == nil {
		_, err = resolve(r.noun, args[0], all, func(s backupSchedule) named { return named{s.ID, s.Name} })
	}
	return doing("project "+l.cloud.entered, err)
}
