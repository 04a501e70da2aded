package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node"
)

// cloudFlags are the flags that all commands share which use the cloud through OpenStack's API.
type cloudFlags struct {
	cloudName  string
	second     bool   // The cloud is not the one that the shell's variables are for.
	loginQuery string // of the requests for a token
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
			defer c.Close()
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
	*client.Cloud
	out     printer
	source  string // where the credentials came from, for messages
	subject string // the kind of object that the command is about, e.g. "network"
	entered string // the project that --project has entered, as it was typed

	waits []func() error // that each runs once it has sent the requests for all its objects
}

// connect finds the credentials and logs in.
func (f *cloudFlags) connect(cmd *cobra.Command) (*cloud, error) {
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
	login, err := client.LogIn(cmd.Context(), client.Login{
		Settings: creds.Cloud, Notes: cmd.ErrOrStderr(), UserAgent: "kilonova/" + version, Query: f.loginQuery,
	})
	if err != nil {
		return nil, fmt.Errorf("log in at %s (credentials: %s): %w", creds.Auth.IdentityEndpoint, creds.source, explainLogin(creds.Auth.IdentityEndpoint, err))
	}
	return &cloud{Cloud: login, source: creds.source, out: printer{to: cmd.OutOrStdout()}}, nil
}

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
