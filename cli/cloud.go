package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/config"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node"
)

// computeVersion is the microversion of Nova's API that these commands speak: the first one that takes a host in
// a create, and late enough for a server to say what its flavor was.
const computeVersion = "2.74"

// cloudFlags are the flags that all commands share which use the cloud through OpenStack's API.
type cloudFlags struct {
	cloudName  string
	loginQuery string                                // of the requests for a token
	fixed      func(context.Context) (*cloud, error) // if set, it replaces the search for credentials
}

func (f *cloudFlags) add(cmd *cobra.Command) {
	p := cmd.PersistentFlags()
	p.StringVar(&f.cloudName, "os-cloud", "", "name of the cloud in clouds.yaml (default: $OS_CLOUD)")
	p.StringP("output", "o", asTable, outputUsage)
	p.String("data-dir", node.DefaultDataDir, "data directory of the local node, used to find the administrator's credentials")
	cmd.Long = cmd.Short + ".\n\n" + credentialsHelp
	choices(cmd, "output", outputFormats...)
}

// choicesOf is the annotation of a flag with the values that it takes.
const choicesOf = "choices"

// choices completes a flag with the values that it takes, and has it read them in any case.
func choices(cmd *cobra.Command, flag string, values ...string) {
	// These fail only for a flag that does not exist, or that is not in their set.
	_ = cmd.Flags().SetAnnotation(flag, choicesOf, values)
	_ = cmd.PersistentFlags().SetAnnotation(flag, choicesOf, values)
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// cloudAction is what a command does once it is connected.
type cloudAction func(cmd *cobra.Command, c *cloud, args []string) error

// command makes a command that uses the cloud.
func (f *cloudFlags) command(use, short string, args cobra.PositionalArgs, do cloudAction) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  args,

		ValidArgsFunction: f.completeArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd)
			if err != nil {
				return err
			}
			c, err := f.connect(cmd)
			if err != nil {
				return err
			}
			defer c.close()
			if l, err := c.cluster(); err == nil {
				out.names = l.nameLookup(cmd.Context())
			}
			c.out = out
			if args, err = c.taggedServers(cmd, args); err != nil {
				return err
			}
			return out.nameError(do(cmd, c, args))
		},
	}
}

// cloud is a connection to the services, with a token.
type cloud struct {
	provider *gophercloud.ProviderClient
	out      printer
	notes    io.Writer // progress and what else is not the result
	source   string    // where the credentials came from, for messages
	subject  string    // the kind of object that the command is about, e.g. "network"
	entered  string    // the project that --project has entered, as it was typed

	waits []func() error // that each runs once it has sent the requests for all its objects
}

// connect finds the credentials and logs in.
func (f *cloudFlags) connect(cmd *cobra.Command) (*cloud, error) {
	if f.fixed != nil {
		return f.fixed(cmd.Context())
	}
	creds, err := f.credentials(cmd)
	if err != nil {
		return nil, err
	}
	return f.logInToProject(cmd, creds)
}

func (f *cloudFlags) logIn(cmd *cobra.Command, creds credentials) (*cloud, error) {
	if _, err := usertext.URL(creds.Auth.IdentityEndpoint); err != nil {
		return nil, fmt.Errorf("read the credentials (%s): auth_url cannot be used: %w", creds.source, err)
	}
	if creds.Warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", creds.Warning)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig, transport.ResponseHeaderTimeout = creds.TLS, creds.Timeout
	var next http.RoundTripper = transport
	nodes := newNodeSet(creds, transport)
	if nodes != nil {
		next = &failoverTransport{nodes: nodes, notes: cmd.ErrOrStderr()}
	}
	if f.loginQuery != "" {
		next = loginQueryTransport{next, f.loginQuery}
	}
	httpClient := http.Client{Transport: &retryTransport{next: next, notes: cmd.ErrOrStderr()}}
	creds.Auth.AllowReauth = creds.Auth.TokenID == "" // a long --wait may outlive its token
	provider, err := config.NewProviderClient(cmd.Context(), creds.Auth, config.WithHTTPClient(httpClient))
	if err != nil {
		httpClient.CloseIdleConnections()
		return nil, fmt.Errorf("log in at %s (credentials: %s): %w", creds.Auth.IdentityEndpoint, creds.source, explainLogin(creds.Auth.IdentityEndpoint, err))
	}
	if nodes != nil {
		nodes.learn(cmd.Context(), provider.Token())
	}
	provider.UserAgent.Prepend("kilonova/" + version)
	provider.EndpointLocator = creds.Locator(provider.EndpointLocator)
	return &cloud{
		provider: provider, source: creds.source,
		out: printer{to: cmd.OutOrStdout()}, notes: cmd.ErrOrStderr(),
	}, nil
}

func (c *cloud) close() { c.provider.HTTPClient.CloseIdleConnections() }

func (c *cloud) compute() (*gophercloud.ServiceClient, error) {
	s, err := openstack.NewComputeV2(c.provider, gophercloud.EndpointOpts{})
	if err != nil {
		return nil, noService("compute", err)
	}
	s.Microversion = computeVersion
	return s, nil
}

func (c *cloud) image() (*gophercloud.ServiceClient, error) {
	s, err := openstack.NewImageV2(c.provider, gophercloud.EndpointOpts{})
	return s, noService("image", err)
}

func (c *cloud) network() (*gophercloud.ServiceClient, error) {
	s, err := openstack.NewNetworkV2(c.provider, gophercloud.EndpointOpts{})
	return s, noService("network", err)
}

func noService(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("find the %s service in the cloud's catalog: %w", name, explain(err))
}

// note writes a line that is not the result.
func (c *cloud) note(format string, args ...any) { printLine(c.notes, format, args...) }

// each runs an action on several things in turn, and joins what went wrong.
func (c *cloud) each(ctx context.Context, names []string, act func(ctx context.Context, name string) error) error {
	var errs []error
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return errors.Join(append(errs, err)...)
		}
		if err := act(ctx, name); err != nil {
			errs = append(errs, err)
		}
	}
	for ; len(c.waits) > 0 && ctx.Err() == nil; c.waits = c.waits[1:] {
		errs = append(errs, c.waits[0]())
	}
	if len(c.waits) > 0 {
		errs = append(errs, ctx.Err())
	}
	return errors.Join(errs...)
}
