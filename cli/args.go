package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// argument is a place in the usage line of a command, such as SERVER or IMAGE...
type argument struct {
	name string
	many bool
}

var argumentNames = lazyregexp.New(`^[A-Z_]+(\[:PORT\])?(\.\.\.)?$`)

// argumentsOf are the arguments in a command's usage line; what flags take is none.
func argumentsOf(cmd *cobra.Command) []argument {
	var out []argument
	flag := false
	for _, word := range strings.Fields(cmd.Use)[1:] {
		switch {
		case word == "--": // What follows belongs to another program.
			return out
		case strings.HasPrefix(word, "--"):
			flag = true
			continue
		case !flag && strings.HasPrefix(word, "[") && argumentNames.MatchString(strings.Trim(word, "[]")):
			out = append(out, argument{name: strings.Trim(word, "[]")})
		case !flag && argumentNames.MatchString(word):
			name, many := strings.CutSuffix(word, "...")
			out = append(out, argument{name: name, many: many})
		}
		flag = false
	}
	return out
}

// hintedError is an error about a command's arguments that already says what to do.
type hintedError struct{ error }

// nameArgument says which argument is missing, or which one is too much, where cobra only counted them.
func nameArgument(cmd *cobra.Command, args []string, counted error) error {
	want := argumentsOf(cmd)
	switch {
	case counted == nil, errors.As(counted, new(hintedError)):
		return counted
	case len(args) < len(want):
		return fmt.Errorf("%s is missing: %s", want[len(args)].name, cmd.UseLine())
	case len(args) == len(want):
		return counted
	case len(want) == 0:
		return fmt.Errorf("%s takes no arguments, got %q", cmd.CommandPath(), args[0])
	}
	return fmt.Errorf("unexpected argument %q: %s", args[len(want)], cmd.UseLine())
}
