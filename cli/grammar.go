package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/internal/usertext"
)

// applyGrammar applies the rules that all commands share, so that no command repeats them. The
// tests in grammar_test.go check the result.
func applyGrammar(root *cobra.Command) {
	eachCommand(root, func(cmd *cobra.Command) {
		explainLocalOnly(cmd)
		addListFlags(cmd)
		addWaitOpposite(cmd)
		addProjectFlag(cmd)
		addVerbAliases(cmd)
		addFlagSynonyms(cmd)
		explainSizeUnits(cmd)
		addExample(cmd)
		groupByJob(cmd)
	})
}

// pathOf returns the words that name a command, without the program's name.
func pathOf(cmd *cobra.Command) string {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return path
}

// topLevelName returns the first word of a command, such as "server".
func topLevelName(cmd *cobra.Command) string {
	name, _, _ := strings.Cut(pathOf(cmd), " ")
	return name
}

// addWaitOpposite gives a command that has --wait or --no-wait the other flag, which names its default.
func addWaitOpposite(cmd *cobra.Command) {
	switch {
	case cmd.Flags().Lookup("wait") != nil:
		addOpposite(cmd, "wait", "no-wait", "do not wait, which is the default")
	case cmd.Flags().Lookup("no-wait") != nil:
		addOpposite(cmd, "no-wait", "wait", "wait for the result, which is the default")
	}
}

// addOpposite adds a boolean flag that gives an existing one the opposite value.
func addOpposite(cmd *cobra.Command, existing, name, usage string) {
	flags := cmd.Flags()
	flags.VarPF(&oppositeValue{of: flags.Lookup(existing)}, name, "", usage).NoOptDefVal = "true"
	cmd.MarkFlagsMutuallyExclusive(existing, name)
}

// oppositeValue leaves the other flag unmarked, so that the flags which exclude that one still work.
type oppositeValue struct {
	of    *pflag.Flag
	value bool
}

func (v *oppositeValue) Type() string     { return "bool" }
func (v *oppositeValue) IsBoolFlag() bool { return true }
func (v *oppositeValue) String() string   { return strconv.FormatBool(v.value) }

func (v *oppositeValue) Set(text string) (err error) {
	if v.value, err = usertext.Bool(text); err != nil {
		return err
	}
	return v.of.Value.Set(strconv.FormatBool(!v.value))
}

// verbSynonyms and flagSynonyms are pairs of words that mean the same. A command that has one of
// them also takes the other.
var (
	verbSynonyms = [][2]string{{"delete", "remove"}, {"create", "add"}, {"node", "host"}}
	flagSynonyms = [][2]string{
		{"ca-file", "ca-cert"}, {"mail-ca-file", "mail-ca-cert"}, {"node", "host"}, {"instances", "servers"}, {"cores", "vcpus"}, {"ram", "memory"},
	}
)

// otherProductsVerbs are words that people bring from other products, with the commands that they mean.
var otherProductsVerbs = map[string]string{"restart": "reboot", "logs": "console-log log", "log": "console-log", "move": "migrate move-disks move-project"}

// suggestions returns the commands that an unknown word may mean. A known meaning beats a similar spelling.
func suggestions(cmd *cobra.Command, word string) []string {
	meant := slices.DeleteFunc(strings.Fields(otherProductsVerbs[word]), func(name string) bool {
		return !slices.ContainsFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == name })
	})
	if len(meant) > 0 {
		return meant
	}
	return cmd.SuggestionsFor(word)
}

// synonymOf returns "" for a word that has none.
func synonymOf(word string, pairs [][2]string) string {
	for _, pair := range pairs {
		if i := slices.Index(pair[:], word); i >= 0 {
			return pair[1-i]
		}
	}
	return ""
}

// addVerbAliases also turns "remove-member" into "delete-member".
func addVerbAliases(cmd *cobra.Command) {
	verb, _, _ := strings.Cut(cmd.Name(), "-")
	if other := synonymOf(verb, verbSynonyms); other != "" {
		cmd.Aliases = append(cmd.Aliases, other+strings.TrimPrefix(cmd.Name(), verb))
	}
	if check := cmd.Args; cmd.Name() == "delete" && check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if cmd.CalledAs() == "remove" && len(args) > 1 && slices.Contains(detachedKinds, args[0]) {
				return usagef("%q would delete each object that it names; to do that, use %q", pathOf(cmd.Parent())+" remove", pathOf(cmd))
			}
			return check(cmd, args)
		}
	}
}

// detachedKinds follow "remove" in OpenStack's client, where "server remove volume web-1 data" only detaches.
var detachedKinds = strings.Fields("fixed floating gateway host network port project route security subnet user volume")

func addFlagSynonyms(cmd *cobra.Command) {
	flags, own := cmd.Flags(), map[string]string{}
	flags.VisitAll(func(f *pflag.Flag) {
		if other := synonymOf(f.Name, flagSynonyms); other != "" && flags.Lookup(other) == nil {
			own[other] = f.Name
		}
	})
	if len(own) == 0 {
		return
	}
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if meant, ok := own[name]; ok {
			name = meant
		}
		return pflag.NormalizedName(name)
	})
}
