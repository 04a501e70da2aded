package cli

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var tagsColumn = column[serverRow]{"Tags", "tags", func(s serverRow) any { return tagsOf(s.Server) }}

func tagsOf(s servers.Server) []string {
	if s.Tags == nil {
		return []string{}
	}
	return *s.Tags
}

// tagChange is what the flags of a "set" command say about tags.
type tagChange struct{ set, remove []string }

func (q *tagChange) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&q.set, "tag", nil, "tag to add; may be given more than once")
	cmd.Flags().StringArrayVar(&q.remove, "remove-tag", nil, "tag to remove; may be given more than once")
}

func (q *tagChange) check() error {
	for _, tag := range slices.Concat(q.set, q.remove) {
		switch {
		case slices.Contains(q.set, tag) && slices.Contains(q.remove, tag):
			return usagef("%s is given to both --tag and --remove-tag", tag)
		case tag == "." || tag == "..": // It would change the path of the request.
			return usagef("%q cannot be a tag", tag)
		}
	}
	return nil
}

// selectsServers is the annotation of a --tag that replaces a command's arguments. Its value is the
// status of the servers that are left out.
const selectsServers = "selects-servers"

// selectByTag lets a command take --tag in place of servers. It leaves out those that already have
// the status done, unless that is empty.
func selectByTag(cmd *cobra.Command, done string) *cobra.Command {
	cmd.Flags().StringArray("tag", nil, "take the project's servers with this tag, in place of SERVER; several tags must all match")
	_ = cmd.Flags().SetAnnotation("tag", selectsServers, []string{done}) // It fails only for a flag that does not exist.
	count := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case !cmd.Flags().Changed("tag"):
			return count(cmd, args)
		case len(args) > 0:
			return hintedError{errors.New("give either servers or --tag")}
		}
		return nil
	}
	return cmd
}

// taggedServers returns the IDs of the servers that the flag of selectByTag selects, or else args.
func (c *cloud) taggedServers(cmd *cobra.Command, args []string) ([]string, error) {
	flag := cmd.Flags().Lookup("tag")
	if flag == nil || !flag.Changed || flag.Annotations[selectsServers] == nil {
		return args, nil
	}
	tags := strings.Join(flag.Value.(pflag.SliceValue).GetSlice(), ",")
	all, err := serverResource.list(cmd.Context(), c, url.Values{"tags": {tags}})
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no server of project %s has the tag %q", c.Project().Name, tags)
	}
	slices.SortFunc(all, func(a, b servers.Server) int { return compareNaturally(a.Name, b.Name) })
	var ids []string
	for _, s := range all {
		if s.Status == flag.Annotations[selectsServers][0] && s.TaskState == "" {
			c.out.say("Server %s is already %s.", s.Name, serverStatus(s.Status).plain())
		} else {
			ids = append(ids, s.ID)
		}
	}
	return ids, err
}
