package cli

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/node"
)

const clusterAccessHelp = `The commands that query or change a running cluster reach it in the first of these ways that applies:

  1. With --os-cloud, through the API with the credentials of that cloud. A --project to work in
     needs credentials, too.
  2. On a node, or if a data directory is named, through the node's local socket. Only root can
     open it. It needs no credentials, so OS_CLOUD and the other OS_* variables are ignored.
  3. Through the API, with the credentials that the other commands use: OS_CLOUD, OS_AUTH_URL or
     clouds.yaml. On a node, "node" and "cluster" commands never do so without
     --os-cloud, so that a forgotten sudo cannot change another cluster.

The API requires an administrator's credentials, except for events and backups. Logging in needs a quorum, so
use the local socket of a node to examine a cluster that has none.`

// clusterAction is what a command does once it has a client of /cluster/v1.
type clusterAction func(cmd *cobra.Command, l *clusterClient, args []string) error

// clusterCommand makes a command that uses /cluster/v1, on a node or from any other machine. It has
// the flags --data-dir, --os-cloud and --output. If l.out.json is set, the action prints one JSON
// value to l.out.to; prose always goes to l.text.
func clusterCommand(use, short string, args cobra.PositionalArgs, do clusterAction) *cobra.Command {
	cmd := newClusterAPICommand(use, short, args, connectCluster, do)
	cmd.Flags().String("os-cloud", "", "use the API with this cloud of clouds.yaml, even on a node")
	cmd.MarkFlagsMutuallyExclusive("os-cloud", "data-dir")
	return cmd
}

// localCommand is clusterCommand for what only the node on this host can do.
func localCommand(use, short string, args cobra.PositionalArgs, do clusterAction) *cobra.Command {
	cmd := newClusterAPICommand(use, short, args, connectLocal, do)
	markLocalOnly(cmd)
	return cmd
}

func newClusterAPICommand(use, short string, args cobra.PositionalArgs, connect func(*cobra.Command) (*clusterClient, error), do clusterAction) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  args,

		ValidArgsFunction: completeCluster,
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd)
			if err != nil {
				return err
			}
			l, err := connect(cmd)
			if err != nil {
				return err
			}
			defer l.Close()
			out.names = l.nameLookup(cmd.Context())
			l.printTo(out, cmd.ErrOrStderr())
			if err = l.checkScheduleProject(cmd, args); err == nil {
				err = out.nameError(do(cmd, l, args))
			}
			if l.cloud != nil && client.HasStatus(err, http.StatusForbidden) {
				return fmt.Errorf("%w (credentials: %s): use an administrator's credentials, or run this command as root on a node", err, l.cloud.source)
			}
			return err
		},
	}
	addDataDir(cmd.Flags(), new(string))
	cmd.Flags().StringP("output", "o", asTable, outputUsage)
	choices(cmd, "output", outputFormats...)
	return cmd
}

// localOnly is the annotation of commands that act on the host that they run on.
const localOnly = "local-only"

const localOnlyHelp = "This command works only on the node's own host, as root."

func markLocalOnly(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = map[string]string{localOnly: "true"}
	return cmd
}

// explainLocalOnly makes a command that acts on this host say so, in its help and when it is given
// --os-cloud.
func explainLocalOnly(cmd *cobra.Command) {
	if cmd.Annotations[localOnly] == "" {
		return
	}
	cmd.Long += "\n\n" + localOnlyHelp
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if strings.HasSuffix(err.Error(), "unknown flag: --os-cloud") {
			return fmt.Errorf("%s does not take --os-cloud: it works only on the node's own host, as root", cmd.CommandPath())
		}
		return err
	})
}

func connectLocal(cmd *cobra.Command) (*clusterClient, error) {
	dir, err := dataDir(cmd.Flags())
	if err != nil {
		return nil, err
	}
	return newLocal(dir), nil
}

// connectCluster follows the order in clusterAccessHelp.
func connectCluster(cmd *cobra.Command) (*clusterClient, error) {
	f, dir := &cloudFlags{}, ""
	if flag := cmd.Flags().Lookup("os-cloud"); flag != nil {
		f.cloudName = flag.Value.String()
	}
	if f.cloudName == "" && projectToEnter(cmd) == "" { // The local socket is in no project.
		var err error
		if dir, err = dataDir(cmd.Flags()); err != nil {
			return nil, err
		}
		named := cmd.Flags().Changed("data-dir") || os.Getenv(envPrefix+"DATA_DIR") != "" || dir != defaultDataDir
		if named || isOwnNode(dir) || administersNodes(cmd) && errors.Is(socketError(dir), os.ErrPermission) {
			return newLocal(dir), nil
		}
	}
	creds, err := f.credentials(cmd)
	if err != nil && dir != "" {
		return nil, fmt.Errorf("%w. To use the API instead: %w", newLocal(dir).Explain(socketError(dir)), err)
	}
	if err != nil {
		return nil, err
	}
	c, err := f.logInToProject(cmd, creds)
	if err != nil {
		return nil, err
	}
	return c.cluster()
}

// administersNodes reports whether cmd is below "kilonova node" or "kilonova cluster".
func administersNodes(cmd *cobra.Command) bool {
	return topLevelName(cmd) == "node" || topLevelName(cmd) == "cluster"
}

// defaultDataDir is where a node is looked for. Tests change it.
var defaultDataDir = node.DefaultDataDir

// isOwnNode reports whether dir belongs to a node, running or not, that this user administers. A
// stopped node counts, because scripts use a command's failure to detect that it is stopped.
func isOwnNode(dir string) bool { return readable(node.IdentityFile(dir)) }

// socketError is why a user who has no node of their own in dir cannot open its socket.
func socketError(dir string) error {
	if _, err := os.Stat(node.IdentityFile(dir)); errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.ErrPermission
}
