package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

const passwordFileUsage = "file whose only line is the password, or - for standard input"

func newUserCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "user", Short: "Manage users (administrators only)"}
	f.add(cmd)
	cmd.AddCommand(newUserCreateCommand(f), newUserSetCommand(f), userResource.listCommand(f), userResource.showCommand(f), userResource.deleteCommand(f))
	cmd.AddCommand(newUserResetTOTPCommand(), newRecoveryCodesCommand(f))
	return cmd
}

func newUserCreateCommand(f *cloudFlags) *cobra.Command {
	var project, role, domain, file string
	cmd := f.command("create NAME", "Create a user", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) (err error) {
		if project == "" && cmd.Flags().Changed("role") {
			return usagef("--role needs --project")
		}
		ctx, a := cmd.Context(), givenTexts(cmd, "email", "description")
		var granted identityRecord
		if project != "" {
			granted, err = roleResource.find(ctx, c, role)
		}
		if err := errors.Join(err, projectResource.setID(ctx, c, a, "default_project_id", project), domainResource.setID(ctx, c, a, "domain_id", domain)); err != nil {
			return err
		}
		a["name"] = args[0]
		if a["password"], err = newPassword(cmd, file); err != nil {
			return err
		}
		made, err := userResource.send(ctx, c, http.MethodPost, "users", a)
		if err != nil {
			return doing("create user "+args[0], err)
		}
		if project != "" {
			if err := c.assignRole(ctx, true, made.Project, userResource.pathOf(made.ID), granted.ID); err != nil {
				return doing("give the newly created user "+args[0]+" the role "+role, err)
			}
		}
		return userResource.printCreated(c, made)
	})
	cmd.Long = `Creates a user. It asks for the password, unless you give --password-file. With --project, the user
gets a role in that project, which becomes the user's default project.`
	cmd.Example = `  kilonova project create shop
  kilonova user create alice --project shop`
	fl := cmd.Flags()
	fl.StringVar(&project, "project", "", "project to give the user a role in, by name or ID")
	fl.StringVar(&role, "role", "member", "role in that project; admin makes the user an administrator of the whole cloud")
	fl.StringVar(&domain, "domain", "", "domain, by name or ID (default: your own)")
	fl.StringVar(&file, "password-file", "", passwordFileUsage)
	fl.String("email", "", "email address")
	fl.String("description", "", "description of the user")
	f.completeFlags(cmd, map[string]string{"project": "PROJECT", "role": "ROLE"})
	return cmd
}

func newUserSetCommand(f *cloudFlags) *cobra.Command {
	var project, file string
	var prompt bool
	cmd := f.command("set USER", "Change a user", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		a := givenTexts(cmd, "name", "email", "description")
		err := projectResource.setID(cmd.Context(), c, a, "default_project_id", project)
		if err == nil && (prompt || file != "") {
			a["password"], err = newPassword(cmd, file)
		}
		if err != nil {
			return err
		}
		return changeIdentity(cmd, c, userResource, args[0], a)
	})
	fl := cmd.Flags()
	fl.StringVar(&project, "default-project", "", "default project, by name or ID; this grants no role")
	fl.StringVar(&file, "password-file", "", passwordFileUsage)
	fl.BoolVar(&prompt, "password-prompt", false, "ask for a new password")
	fl.String("email", "", "email address")
	fl.String("description", "", "description of the user")
	addChangeFlags(cmd, "user")
	cmd.MarkFlagsMutuallyExclusive("password-file", "password-prompt")
	f.completeFlags(cmd, map[string]string{"default-project": "PROJECT"})
	return cmd
}

// maxPasswordFile bounds what is read of a password file. The API has the limit for passwords.
const maxPasswordFile = 8 << 10

// newPassword reads a password from a file or the terminal. No flag takes one, because other users
// of the machine can see a command line.
func newPassword(cmd *cobra.Command, file string) (string, error) {
	password, err := readPassword(cmd, file, "Password: ", "Repeat the password: ")
	if err == nil && utf8.RuneCountInString(password) < advisedPasswordLength {
		printLine(cmd.ErrOrStderr(), "Warning: the password has fewer than %d characters, so it is easy to guess.", advisedPasswordLength)
	}
	return password, err
}

// advisedPasswordLength is the minimum of NIST SP 800-63B. The API accepts shorter passwords, as Keystone does.
const advisedPasswordLength = 8

// readPassword reads a file, or asks each of the prompts at the terminal.
func readPassword(cmd *cobra.Command, file string, prompts ...string) (string, error) {
	in := cmd.InOrStdin()
	if tty, ok := in.(*os.File); ok && (file == "" || file == "-") && term.IsTerminal(int(tty.Fd())) {
		return promptPassword(cmd.Context(), int(tty.Fd()), cmd.ErrOrStderr(), prompts)
	}
	switch file {
	case "":
		return "", usagef("there is no terminal to ask for the password: give --password-file")
	case "-":
	default:
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(withoutBOM(in), maxPasswordFile+1))
	password := strings.TrimRight(string(b), "\r\n")
	switch {
	case err != nil:
		return "", fmt.Errorf("read the password: %w", err)
	case len(b) > maxPasswordFile || password == "" || strings.ContainsAny(password, "\r\n\x00") || !utf8.ValidString(password):
		return "", fmt.Errorf("read the password: %s must have exactly one line of UTF-8 text, of at most %d bytes", file, maxPasswordFile)
	}
	return password, nil
}

// promptPassword needs the same answer to each prompt. If it is interrupted, it turns the terminal's echo on again.
func promptPassword(ctx context.Context, tty int, notes io.Writer, prompts []string) (string, error) {
	before, err := term.GetState(tty)
	if err != nil {
		return "", err
	}
	typed := make([]string, len(prompts))
	for i, prompt := range prompts {
		fmt.Fprint(notes, prompt)
		done := make(chan error, 1)
		go func() { // It ends with the program if the user interrupts it: nothing wakes a reader of a terminal.
			b, err := term.ReadPassword(tty)
			typed[i] = string(b)
			done <- err
		}()
		select {
		case err = <-done:
		case <-ctx.Done():
			err = errors.Join(ctx.Err(), term.Restore(tty, before))
		}
		if fmt.Fprintln(notes); err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
	}
	if typed[0] != typed[len(typed)-1] || typed[0] == "" {
		return "", errors.New("the passwords differ or are empty")
	}
	return typed[0], nil
}
