package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// refuseEmptyValues makes a command refuse empty arguments and flag values. They usually come from
// an unset shell variable, and the command would otherwise act on a default, or on the one
// resource that has no name.
func refuseEmptyValues(cmd *cobra.Command) {
	count := cmd.Args
	if count == nil {
		count = cobra.ArbitraryArgs
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := count(cmd, args); err != nil {
			return err
		}
		names := argumentsOf(cmd)
		if i := slices.Index(args, ""); i >= 0 && len(names) > 0 && cmd.Name() != "create" && // a new resource may have no name
			(cmd.Name() != "exec" || i == 0) { // a guest's program may have empty arguments
			return fmt.Errorf("%s is empty", names[min(i, len(names)-1)].name)
		}
		return emptyFlag(cmd.Flags())
	}
}

// emptyFlag reports a flag that was given with an empty value.
func emptyFlag(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		empty := f.Value.String() == "" && f.Value.Type() != "period" // That is how a period prints off.
		if many, ok := f.Value.(pflag.SliceValue); ok {
			empty = slices.Contains(many.GetSlice(), "")
		}
		if empty && !mayBeEmpty(flags, f) {
			err = fmt.Errorf("--%s is empty: give it a value, or leave the flag out", f.Name)
		}
	})
	return err
}

// mayBeEmpty reports whether the empty string is a value of its own for a flag. It is for a
// description, an email address, a flag whose help says so, the cluster's API address, and for a saved setting of a node that
// is unset by default, which it resets.
func mayBeEmpty(flags *pflag.FlagSet, f *pflag.Flag) bool {
	runsNode := flags.Lookup(configSetting) != nil
	saved := runsNode && !slices.Contains(notRemembered, f.Name) && !slices.Contains(notSettings, f.Name)
	clears := f.Name == "description" || f.Name == "email" || strings.Contains(f.Usage, `"" clears`) || f.Name == "api-address" && !runsNode
	return clears || saved && f.DefValue == ""
}
