package cli

import "github.com/spf13/cobra"

// givenTexts returns the values of those string flags that were given, by the flag's name.
func givenTexts(cmd *cobra.Command, flags ...string) attributes {
	a := attributes{}
	for _, name := range flags {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			a[name] = f.Value.String()
		}
	}
	return a
}

// addSwitch adds two flags that turn something on and off.
func addSwitch(cmd *cobra.Command, on, onUsage, off, offUsage string) {
	cmd.Flags().Bool(on, false, onUsage)
	addOpposite(cmd, on, off, offUsage)
}

// setSwitch stores what the flags of addSwitch say under a key, if one of them was given.
func setSwitch(cmd *cobra.Command, a attributes, key, on, off string) {
	if cmd.Flags().Changed(on) || cmd.Flags().Changed(off) {
		a[key], _ = cmd.Flags().GetBool(on)
	}
}

func nothingToChange(cmd *cobra.Command) error {
	return usagef("nothing to change: give at least one flag (see `%s --help`)", cmd.CommandPath())
}
