package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A flagSet is some flags that many commands have with the same meaning. The page prints them once.
type flagSet struct {
	title   string
	command string // one that has the flags
	names   []string
}

var flagSets = []flagSet{
	{"`--project`", "server stop", []string{"project"}},
	{"`--tag`", "server stop", []string{"tag"}},
	{"`--yes`", "backup end-drill", []string{"yes"}},
	{"`--wait`", "server stop", []string{"wait", "no-wait", "timeout"}},
	{"`--no-wait`", "backup create", []string{"wait", "no-wait", "timeout"}},
	{"List flags", "server list", []string{"columns", "filter", "no-header", "sort"}},
}

// A flagEntry is a flag and its item in a list. Two commands share a flag if their entries are equal.
type flagEntry struct{ name, item string }

// flagEntries returns the visible flags that keep accepts.
func flagEntries(flags *pflag.FlagSet, keep func(name string) bool) (entries []flagEntry) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || !keep(f.Name) {
			return
		}
		item := "* `--" + f.Name + "`"
		if f.Shorthand != "" {
			item += ", `-" + f.Shorthand + "`"
		}
		def, meaning := flagCells(f)
		item += ": " + meaning
		switch def {
		case "", "`false`":
		case "required":
			item += " (required)"
		default:
			item += " (default: " + def + ")"
		}
		entries = append(entries, flagEntry{f.Name, item + "\n"})
	})
	return entries
}

func flagList(entries []flagEntry) (list string) {
	for _, e := range entries {
		list += e.item
	}
	return list
}

// splitFlags divides entries into those that others has too, and the rest.
func splitFlags(entries, others []flagEntry) (shared, rest []flagEntry) {
	for _, e := range entries {
		if slices.Contains(others, e) {
			shared = append(shared, e)
		} else {
			rest = append(rest, e)
		}
	}
	return shared, rest
}

var notInAnchor = regexp.MustCompile(`[^\w -]`)

func linkToHeading(text, heading string) string {
	anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	return fmt.Sprintf("[%s](#%s)", text, anchor)
}

// A printedSection is a part of the page that later ones can refer to.
type printedSection struct {
	link    string
	flags   []flagEntry
	details string // the paragraphs of a description after the first
}

// commandsPage prints each text that several commands share once, and links to it afterwards.
type commandsPage struct {
	sets, commands []printedSection
}

func (p *commandsPage) setSection(t *testing.T, root *cobra.Command, set flagSet) string {
	flags := findCommand(t, root, strings.Fields(set.command)...).LocalNonPersistentFlags()
	entries := flagEntries(flags, func(name string) bool { return slices.Contains(set.names, name) })
	if len(entries) != len(set.names) {
		t.Fatalf("%s lacks one of the flags %q", set.command, set.names)
	}
	p.sets = append(p.sets, printedSection{link: linkToHeading(strings.ToLower(set.title), set.title), flags: entries})
	return "### " + set.title + "\n\n" + flagList(entries) + "\n"
}

func (p *commandsPage) commandSection(cmd *cobra.Command) string {
	heading := "`" + cmd.Parent().CommandPath() + " " + cmd.Use + "`"
	text := description(cmd)
	summary, details, _ := strings.Cut(text, "\n\n")
	const worthALink = 150 // bytes
	same := slices.IndexFunc(p.commands, func(s printedSection) bool { return s.details == details })
	if same >= 0 && len(details) > worthALink {
		text = summary + " " + p.commands[same].link + " has the details."
	}
	text = "### " + heading + "\n\n" + text + "\n\n"

	settings := pflag.NewFlagSet("", pflag.ContinueOnError)
	if cmd.Flags().Lookup(configSetting) != nil {
		settings = nodeSettings()
		text += "It also takes every [node setting](settings.md#node-settings) as a flag.\n\n"
	} else if cmd.CommandPath() == "kilonova cluster settings" {
		settings = cmd.Flags()
		text += "Its flags are the [cluster settings](settings.md#cluster-settings).\n\n"
	}
	list, printed := p.flagsOf(flagEntries(cmd.LocalNonPersistentFlags(), func(name string) bool {
		return !slices.Contains(commonFlags, name) && settings.Lookup(name) == nil
	}))
	if list != "" {
		text += list + "\n"
	}
	name := "`" + strings.TrimPrefix(cmd.CommandPath(), "kilonova ") + "`"
	p.commands = append(p.commands, printedSection{linkToHeading(name, heading), printed, details})
	if cmd.Example != "" {
		text += codeBlock(cmd.Example) + "\n"
	}
	return text
}

// flagsOf returns the list for a command's flags, and the entries that it has in full. It only names
// the sets, and the flags that the most similar earlier command has explained.
func (p *commandsPage) flagsOf(entries []flagEntry) (list string, printed []flagEntry) {
	var sets []string
	for _, set := range p.sets {
		if shared, rest := splitFlags(entries, set.flags); len(shared) == len(set.flags) {
			sets, entries = append(sets, set.link), rest
		}
	}
	var repeated []flagEntry
	var source printedSection
	for _, earlier := range p.commands {
		if shared, _ := splitFlags(entries, earlier.flags); len(shared) > max(len(repeated), 1) {
			repeated, source = shared, earlier
		}
	}
	_, printed = splitFlags(entries, repeated)
	list = flagList(printed)
	if len(repeated) > 0 {
		var names []string
		for _, e := range repeated {
			names = append(names, "`--"+e.name+"`")
		}
		list += "* " + strings.Join(names, ", ") + ": as for " + source.link + "\n"
	}
	if len(sets) > 0 {
		list += "* Shared: " + strings.Join(sets, ", ") + "\n"
	}
	return list, printed
}

// usesClusterAPI reports whether a top-level command lacks the flags that cloudFlags.add gives it.
func usesClusterAPI(group *cobra.Command) bool {
	return group.PersistentFlags().Lookup("os-cloud") == nil
}

// commonFlagsSection describes the flags of all commands, and how they reach the cluster.
func commonFlagsSection(t *testing.T, root *cobra.Command) string {
	var own []string
	for _, group := range root.Commands() {
		if usesClusterAPI(group) {
			own = append(own, "`"+group.Name()+"`")
		}
	}
	flags := flagEntries(findCommand(t, root, "server").PersistentFlags(), func(string) bool { return true })
	return "## Common flags\n\nMost commands are OpenStack API clients and work from any machine.\n" +
		markdown(credentialsHelp) + "\n\n" + flagList(flags) + "\n" +
		strings.Join(own[:len(own)-1], ", ") + " and " + own[len(own)-1] +
		" use the [cluster API](cluster-api.md) instead. They take the\n" +
		"same flags, except for the commands that work only on a node's own host.\n" +
		markdown(clusterAccessHelp) + "\n\n" +
		"With `-o json`, standard output holds only the result, and progress goes to standard error.\n\n"
}

func TestReference_CommandsPageIsCurrent(t *testing.T) {
	root, page := newRootCommand(), &commandsPage{}
	shared := "## Shared flags\n\nMany commands take some of these sets of flags, and name them after \"Shared\".\n" +
		"A switch is off unless its entry gives a default.\n\n"
	for _, set := range flagSets {
		shared += page.setSection(t, root, set)
	}
	index, sections := "", ""
	for _, group := range root.Commands() {
		index += fmt.Sprintf("* %s: %s\n", linkToHeading("`"+group.Name()+"`", group.CommandPath()), group.Short)
		sections += fmt.Sprintf("## %s\n\n", group.CommandPath())
		eachCommand(group, func(cmd *cobra.Command) {
			if cmd.Runnable() && !cmd.Hidden {
				sections += page.commandSection(cmd)
			}
		})
	}
	index += "* `completion`: Print a completion script for bash, zsh, fish or PowerShell\n\n"
	exitCodes := "## Exit status\n\n" + tableHead("Status", "Meaning")
	for _, status := range exitStatuses {
		exitCodes += tableRow(fmt.Sprint(status.code), status.meaning)
	}
	checkReference(t, "commands.md", "Commands", index+commonFlagsSection(t, root)+shared+exitCodes+"\n"+sections)
}
