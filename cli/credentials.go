package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/node"
)

const credentialsHelp = `As with other OpenStack clients, the credentials and the API address come from clouds.yaml
(--os-cloud or OS_CLOUD), or else from the variables OS_AUTH_URL, OS_USERNAME and so on.
After "kilonova login", and as root on the first node, you need neither.
If clouds.yaml has only one cloud, it need not be named.`

// credentials say who the user is, and where the cloud is.
type credentials struct {
	*cloudconfig.Cloud
	source string // where they came from, for messages
}

// credentials takes the first of these that exists: a cloud that is named, the OS_* variables, the
// file that OS_CLIENT_CONFIG_FILE names, the saved login unless a data directory is named, the
// administrator's clouds.yaml in the local node's data directory, and a clouds.yaml in the standard places.
func (f *cloudFlags) credentials(cmd *cobra.Command) (credentials, error) {
	name := cmp.Or(f.cloudName, strings.TrimSpace(os.Getenv("OS_CLOUD")))
	if os.Getenv("OS_AUTH_URL") != "" && (name == "" || name == cloudconfig.EnvironmentName()) {
		c, err := cloudconfig.FromEnvironment()
		return withSource("OS_* environment variables", c, err)
	}
	if name != "" || os.Getenv("OS_CLIENT_CONFIG_FILE") != "" {
		file, err := cloudconfig.Find()
		if err != nil {
			return credentials{}, fmt.Errorf("read the credentials: %w: `kilonova node init` wrote a clouds.yaml into the data directory of the "+
				"first node, with a cloud named %s; set OS_CLIENT_CONFIG_FILE to its path", err, node.CloudName)
		}
		if f.second {
			c, err := file.SecondCloud(name)
			return withSource("cloud "+name+" of "+file.Path, c, err)
		}
		return cloudOfFile(file, name)
	}
	if !cmd.Flags().Changed("data-dir") && os.Getenv(envPrefix+"DATA_DIR") == "" {
		if login, err := readLogin(); err != nil {
			return credentials{}, err
		} else if login.Token != "" {
			return login.tokenCredentials()
		}
	}
	dir, err := dataDir(cmd.Flags())
	if err != nil {
		return credentials{}, err
	}
	return defaultCredentials(node.CloudsFile(dir), !cmd.Flags().Changed("data-dir"))
}

// defaultCredentials reads the local node's clouds.yaml, if it has one that this user may read, or
// else the user's own.
func defaultCredentials(nodeFile string, search bool) (credentials, error) {
	missing := errors.New("no credentials found: copy clouds.yaml from the first node (`kilonova node init` printed its path) " +
		"to ~/.config/openstack/clouds.yaml, and copy the ca.pem that its cacert entry names; " +
		"or run `kilonova login`; or set OS_AUTH_URL and the related variables; or, on the first node, pass --data-dir")
	if nodeFile != "" {
		file, err := cloudconfig.OpenAlone(nodeFile)
		if err == nil {
			return cloudOfFile(file, node.CloudName)
		}
		missing = fmt.Errorf("read the administrator's credentials (run this command as root, or set OS_CLOUD): %w", err)
		search = search && errors.Is(err, os.ErrPermission)
	}
	if !search {
		return credentials{}, missing
	}
	switch file, err := cloudconfig.Find(); {
	case errors.Is(err, cloudconfig.ErrNoFile):
		return credentials{}, missing
	case err != nil:
		return credentials{}, fmt.Errorf("read the credentials: %w", err)
	default:
		return cloudOfFile(file, "")
	}
}

// cloudOfFile reads a cloud of the file. Without a name, that is the only cloud, or Kilonova's own.
func cloudOfFile(file *cloudconfig.File, name string) (credentials, error) {
	switch names := file.Names(); {
	case name != "":
	case len(names) == 1:
		name = names[0]
	case len(names) == 0 || slices.Contains(names, node.CloudName):
		name = node.CloudName
	default:
		return credentials{}, fmt.Errorf("%s has several clouds: choose one of %s with --os-cloud or OS_CLOUD", file.Path, strings.Join(names, ", "))
	}
	c, err := file.Cloud(name)
	return withSource("cloud "+name+" of "+file.Path, c, err)
}

func withSource(source string, c *cloudconfig.Cloud, err error) (credentials, error) {
	if err != nil {
		return credentials{}, fmt.Errorf("read the credentials (%s): %w", source, err)
	}
	return credentials{c, source}, nil
}
