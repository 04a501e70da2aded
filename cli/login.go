package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// loginFlags are the flags of "kilonova login".
type loginFlags struct {
	user, domain, project string
	passwordFile, caFile  string
	passcode              string
}

func newLoginCommand() *cobra.Command {
	var q loginFlags
	cmd := &cobra.Command{
		Use: "login [HOST]", Short: "Log in to a cluster, for the commands that follow",
		Args: cobra.MaximumNArgs(1), RunE: q.run, ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Long = `Logs in at a node's name, address or URL, and stores the token in ~/.config/kilonova/login.json. The
password is not stored. Later commands use and renew the token, unless --os-cloud, --data-dir or
the OS_* variables name other credentials.

The command asks for what it lacks, including the passcode of a second factor. If it does not know the
cluster's CA, it shows the fingerprint and asks whether to trust it. It remembers the host, the CA, the
user and the project, so "kilonova login" alone renews a login.`
	cmd.Example = `  kilonova login 192.0.2.11 --user alice
  kilonova login --project shop
  kilonova login cloud.example.org --user ci --ca-file ca.pem --password-file secret.txt`
	f := cmd.Flags()
	f.StringVarP(&q.user, "user", "u", "", "user name")
	f.StringVar(&q.domain, "domain", "", "domain or directory of the user and the project (default: Default)")
	f.StringVar(&q.project, "project", "", "project to work in, by name or ID (default: the user's default or only project)")
	f.StringVar(&q.passwordFile, "password-file", "", passwordFileUsage)
	f.StringVar(&q.passcode, "passcode", "", "current passcode of the user's second factor, or a recovery code")
	f.StringVar(&q.caFile, "ca-file", "", "file with the cluster's CA certificate, ca.pem in a node's data directory")
	return cmd
}

// askFor asks for a missing value, or says how a script gives it.
func askFor(cmd *cobra.Command, prompt, instead string) (string, error) {
	if !hasTerminal(cmd) {
		return "", usagef("there is no terminal to ask for the %s: give %s", strings.ToLower(prompt), instead)
	}
	answer, err := askLine(cmd, prompt+": ")
	if err == nil && answer == "" {
		err = fmt.Errorf("the %s is empty", strings.ToLower(prompt))
	}
	return answer, err
}

// target returns where and as whom to log in. It starts from the previous login, as far as that applies.
func (q *loginFlags) target(cmd *cobra.Command, args []string) (s savedLogin, err error) {
	s, _ = readLogin() // A damaged file is replaced.
	if len(args) == 0 && s.AuthURL == "" {
		host, err := askFor(cmd, "Host", "HOST")
		if args = []string{host}; err != nil {
			return s, err
		}
	}
	if len(args) > 0 {
		at, err := identityURL(args[0])
		if err != nil {
			return s, usagef("HOST cannot be used: %v", err)
		}
		if at != s.AuthURL {
			s = savedLogin{AuthURL: at}
		}
	}
	if q.caFile != "" {
		s.CA, err = readCAFile(cmd.InOrStdin(), q.caFile)
	} else {
		s.CA, err = trustedCA(cmd, s)
	}
	if err != nil {
		return s, err
	}
	if q.user != "" && q.user != s.User || q.domain != "" && q.domain != s.Domain {
		s.Project = ""
	}
	s.User, s.Domain, s.Project = cmp.Or(q.user, s.User), cmp.Or(q.domain, s.Domain), cmp.Or(q.project, s.Project)
	if s.User == "" {
		s.User, err = askFor(cmd, "User", "--user")
	}
	return s, err
}

func (q *loginFlags) run(cmd *cobra.Command, args []string) error {
	s, err := q.target(cmd, args)
	if err != nil {
		return err
	}
	if strings.HasPrefix(s.AuthURL, "http://") {
		printLine(cmd.ErrOrStderr(), "Warning: %s does not use TLS, so the password is sent unencrypted.", s.AuthURL)
	}
	auth := gophercloud.AuthOptions{Username: s.User, DomainName: s.Domain, Passcode: strings.ReplaceAll(q.passcode, " ", "")}
	if s.Domain == "" {
		auth.DomainID = "default"
	}
	if isUUID(s.Project) {
		auth.Scope = &gophercloud.AuthScope{ProjectID: s.Project}
	} else if s.Project != "" {
		auth.Scope = &gophercloud.AuthScope{ProjectName: s.Project, DomainID: auth.DomainID, DomainName: auth.DomainName}
	}
	if auth.Password, err = readPassword(cmd, q.passwordFile, "Password of "+oneLine(s.User)+": "); err != nil {
		return err
	}
	c, err := s.logIn(cmd, auth)
	if errors.Is(err, client.ErrNeedsPasscode) && auth.Passcode == "" {
		var typed string
		if typed, err = askFor(cmd, "Passcode", "--passcode"); err == nil {
			auth.Passcode = strings.ReplaceAll(typed, " ", "")
			c, err = s.logIn(cmd, auth)
		}
	}
	if client.HasStatus(err, http.StatusUnauthorized) && auth.Passcode != "" {
		return fmt.Errorf("%w; or the passcode is wrong or was used before", err)
	}
	if err == nil && c.ProjectID() == "" {
		c, err = s.chooseProject(cmd, c)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	return s.save(c)
}

func (s savedLogin) logIn(cmd *cobra.Command, auth gophercloud.AuthOptions) (*cloud, error) {
	creds, err := s.credentials(auth)
	if err != nil {
		return nil, err
	}
	return (&cloudFlags{loginQuery: "session&enter"}).logIn(cmd, creds)
}

// chooseProject exchanges a token without a project for one of the user's only project, or of the chosen one.
func (s savedLogin) chooseProject(cmd *cobra.Command, c *cloud) (*cloud, error) {
	defer c.Close()
	own := projectResource
	own.listPath = "auth/projects"
	all, err := own.list(cmd.Context(), c, nil)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("user %s has no role in any project: an administrator gives one with `kilonova role add`", s.User)
	}
	project := all[0]
	if len(all) > 1 {
		c.Note("Your projects: %s", strings.Join(namesOf(all, own.label), ", "))
		name, err := askFor(cmd, "Project", "--project")
		if err != nil {
			return nil, err
		}
		if project, err = resolve("project", name, all, own.named); err != nil {
			return nil, fmt.Errorf("%q is not the name of exactly one of your projects", name)
		}
	}
	return s.logIn(cmd, gophercloud.AuthOptions{TokenID: c.Provider.Token(), Scope: &gophercloud.AuthScope{ProjectID: project.ID}})
}

// save stores the token of a connection.
func (s savedLogin) save(c *cloud) error {
	result, ok := c.Provider.GetAuthResult().(tokens.CreateResult)
	if !ok {
		return errors.New("log in: the response has no token")
	}
	token, err := result.ExtractToken()
	if err != nil {
		return doing("log in", err)
	}
	s.Token, s.Expires, s.Project = c.Provider.Token(), token.ExpiresAt, c.ProjectID()
	if err := s.write(); err != nil {
		return fmt.Errorf("save the login: %w", err)
	}
	c.Note("Logged in as %s, in project %s, until %s. Each command extends that.", s.User, c.Project().Name, s.Expires.UTC().Format(time.RFC3339))
	for _, name := range []string{"OS_CLOUD", "OS_AUTH_URL", "OS_CLIENT_CONFIG_FILE", envPrefix + "DATA_DIR"} {
		if os.Getenv(name) != "" {
			c.Note("Warning: commands ignore this login while %s is set.", name)
		}
	}
	return nil
}

func newLogoutCommand() *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "Revoke and forget the token of \"kilonova login\"", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, _ := readLogin() // A damaged file is removed, too.
			path, err := loginPath()
			if err == nil {
				err = os.Remove(path)
			}
			switch {
			case isNoLoginFile(err):
				printLine(cmd.ErrOrStderr(), "You are not logged in.")
				return nil
			case err != nil:
				return fmt.Errorf("remove the saved login: %w", err)
			}
			if err := s.revoke(cmd); err != nil {
				return fmt.Errorf("the login was removed from this machine, but its token stays valid until %s: %w", cell(s.Expires), err)
			}
			printLine(cmd.ErrOrStderr(), "Logged out.")
			return nil
		},
	}
}

func (s savedLogin) revoke(cmd *cobra.Command) error {
	if time.Now().After(s.Expires) {
		if err := s.revokeExpired(cmd.Context()); err != nil {
			printLine(cmd.ErrOrStderr(), "Warning: the login has expired, but consoles that it opened may stay open: %v", err)
		}
		return nil
	}
	c, err := s.logIn(cmd, gophercloud.AuthOptions{TokenID: s.Token})
	if client.HasStatus(err, http.StatusUnauthorized) || client.IsMissing(err) { // It is revoked already.
		return nil
	}
	if err != nil {
		return err
	}
	defer c.Close()
	identity, err := c.Identity().Client()
	if err != nil {
		return err
	}
	return doing("revoke the token", tokens.Revoke(cmd.Context(), identity, s.Token).Err)
}
