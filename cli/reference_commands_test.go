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

// The titles of the sets that the page treats specially.
const (
	projectTitle   = "`--project`"
	selectionTitle = "`--filter`"
	listTitle      = "List flags"
)

var flagSets = []flagSet{
	{projectTitle, "server stop", []string{"project"}},
	{"`--project` filter", "server list", []string{"project"}},
	{"`--tag`", "server stop", []string{"tag"}},
	{selectionTitle, "server delete", []string{"all", "filter"}},
	{"`--description`", "port create", []string{"description"}},
	{"`--yes`", "backup end-drill", []string{"yes"}},
	{"`--wait`", "server stop", []string{"wait", "no-wait", "timeout"}},
	{"`--no-wait`", "backup create", []string{"wait", "no-wait", "timeout"}},
	{listTitle, "server list", []string{"columns", "filter", "no-header", "sort"}},
}

// conventions states once what the help says for each flag or command.
const conventions = `## Conventions

* An argument or a flag that names an object takes [its name or its ID](../operations/command-line.md#names-and-ids),
  unless its entry says otherwise.
* A flag that is followed by "..." may be given more than once.
* A flag for a size or a rate also [takes a unit](../operations/command-line.md#values), as in 8G, 2T or 1Gbit/s.
* A switch is off and a number is 0, unless its entry gives a default.
* Every command named "list" takes the [list flags](#list-flags).
* The help of a command has its examples.

`

// These match the phrases of the help that the conventions replace.
var (
	repeatable = regexp.MustCompile(`(?:; may be given more than once|; (?:can|may) be repeated| \(repeatable\))($|;| \()`)
	nameOrID   = regexp.MustCompile(`, by name or ID($|[.;])`)
	takesUnit  = regexp.MustCompile(`; takes a unit, as in [\w/]+`)
)

// These match the help of flags that differs only in the kind of object.
var (
	projectFilter     = regexp.MustCompile(`^(?:list )?only the [\w ]+ of this project$`)
	objectDescription = regexp.MustCompile(`^description of the [\w ]+$`)
)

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
		// The description of "standby create" says which site each of its two locations is for.
		meaning = strings.TrimPrefix(meaning, "for the first site's backups: ")
		if forward, ok := strings.CutPrefix(f.Name, "reverse-"); ok && flags.Lookup(forward) != nil {
			def, meaning = "", "like `--"+forward+"`, for this site"
		}
		if repeatable.MatchString(meaning) {
			item, meaning = item+"...", repeatable.ReplaceAllString(meaning, "$1")
		}
		meaning = takesUnit.ReplaceAllString(nameOrID.ReplaceAllString(meaning, "$1"), "")
		meaning = projectFilter.ReplaceAllString(meaning, "list only the objects of this project")
		item += ": " + objectDescription.ReplaceAllString(meaning, "description of the object")
		switch def {
		case "", "`false`", "`0`", "unchanged":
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
	title   string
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
	link := linkToHeading(strings.ToLower(set.title), set.title)
	p.sets = append(p.sets, printedSection{title: set.title, link: link, flags: entries})
	text := "### " + set.title + "\n\n"
	if set.title == selectionTitle {
		text += markdown(selectionHelp) + "\n\n"
	}
	return text + flagList(entries) + "\n"
}

// groupSection says once if all commands of a group take --project.
func (p *commandsPage) groupSection(t *testing.T, group *cobra.Command) string {
	var commands []*cobra.Command
	eachCommand(group, func(cmd *cobra.Command) {
		if cmd.Runnable() && !cmd.Hidden {
			commands = append(commands, cmd)
		}
	})
	text := fmt.Sprintf("## %s\n\n", group.CommandPath())
	var implied []string
	lacksProject := func(cmd *cobra.Command) bool { return cmd.Flags().Lookup("project") == nil }
	if len(commands) > 1 && !slices.ContainsFunc(commands, lacksProject) {
		text += "All these commands take " + linkToHeading(projectTitle, projectTitle) + ".\n\n"
		implied = []string{projectTitle}
	}
	for _, cmd := range commands {
		if cmd.Name() != "list" {
			text += p.commandSection(cmd, implied)
			continue
		}
		if cmd.Flags().Lookup("columns") == nil {
			t.Errorf("the page says that %s takes the list flags", cmd.CommandPath())
		}
		text += p.commandSection(cmd, append([]string{listTitle}, implied...))
	}
	return text
}

// commandSection leaves out the sets with the implied titles.
func (p *commandsPage) commandSection(cmd *cobra.Command, implied []string) string {
	heading := "`" + cmd.Parent().CommandPath() + " " + cmd.Use + "`"
	text := strings.NewReplacer(
		"\n\n"+markdown(selectionHelp), "",
		"\n\n"+localOnlyHelp, "",
		markdown(credentialsHelp), "It needs [the credentials of an OpenStack client](#common-flags).",
	).Replace(nameOrID.ReplaceAllString(description(cmd), "$1"))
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
	list, printed := p.flagsOf(implied, flagEntries(cmd.LocalNonPersistentFlags(), func(name string) bool {
		return !slices.Contains(commonFlags, name) && settings.Lookup(name) == nil
	}))
	if list != "" {
		text += list + "\n"
	}
	name := "`" + strings.TrimPrefix(cmd.CommandPath(), "kilonova ") + "`"
	p.commands = append(p.commands, printedSection{heading, linkToHeading(name, heading), printed, details})
	return text
}

// flagsOf returns the list for a command's flags, and the entries that it has in full. It only names
// the sets, and the flags that earlier commands have explained.
func (p *commandsPage) flagsOf(implied []string, entries []flagEntry) (list string, printed []flagEntry) {
	var sets []string
	for _, set := range p.sets {
		if shared, rest := splitFlags(entries, set.flags); len(shared) == len(set.flags) {
			entries = rest
			if !slices.Contains(implied, set.title) {
				sets = append(sets, set.link)
			}
		}
	}
	for {
		repeated, source := p.mostSimilar(entries)
		if len(repeated) == 0 {
			break
		}
		var names []string
		for _, e := range repeated {
			names = append(names, "`--"+e.name+"`")
		}
		list += "* " + strings.Join(names, ", ") + ": as for " + source + "\n"
		_, entries = splitFlags(entries, repeated)
	}
	list = flagList(entries) + list
	if len(sets) > 0 {
		list += "* Shared: " + strings.Join(sets, ", ") + "\n"
	}
	return list, entries
}

// mostSimilar returns the earlier command that has explained most of the entries, and those entries.
// It returns none if their text is too short to be worth a link.
func (p *commandsPage) mostSimilar(entries []flagEntry) (repeated []flagEntry, link string) {
	longest := 80 // bytes
	for _, earlier := range p.commands {
		if shared, _ := splitFlags(entries, earlier.flags); len(flagList(shared)) > longest {
			repeated, link, longest = shared, earlier.link, len(flagList(shared))
		}
	}
	return repeated, link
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
	var local []string
	eachCommand(root, func(cmd *cobra.Command) {
		if strings.Contains(cmd.Long, localOnlyHelp) {
			local = append(local, "`"+strings.TrimPrefix(cmd.CommandPath(), "kilonova ")+"`")
		}
	})
	flags := flagEntries(findCommand(t, root, "server").PersistentFlags(), func(string) bool { return true })
	return "## Common flags\n\nMost commands are OpenStack API clients and work from any machine.\n" +
		markdown(credentialsHelp) + "\n\n" + flagList(flags) + "\n" +
		strings.Join(own[:len(own)-1], ", ") + " and " + own[len(own)-1] +
		" use the [cluster API](cluster-api.md) instead. They take the\n" +
		"same flags, except for these, which work only on a node's own host, as root:\n" +
		strings.Join(local, ", ") + ".\n\n" +
		markdown(clusterAccessHelp) + "\n\n" +
		"With `-o json`, standard output holds only the result, and progress goes to standard error.\n\n"
}

func TestReference_CommandsPageIsCurrent(t *testing.T) {
	root, page := newRootCommand(), &commandsPage{}
	shared := "## Shared flags\n\nMany commands take some of these sets of flags, and name them after \"Shared\".\n\n"
	for _, set := range flagSets {
		shared += page.setSection(t, root, set)
	}
	index, sections := "", ""
	for _, group := range root.Commands() {
		index += fmt.Sprintf("* %s: %s\n", linkToHeading("`"+group.Name()+"`", group.CommandPath()), group.Short)
		sections += page.groupSection(t, group)
	}
	index += "* `completion`: Print a completion script for bash, zsh, fish or PowerShell\n\n"
	exitCodes := "## Exit status\n\n" + tableHead("Status", "Meaning")
	for _, status := range exitStatuses {
		exitCodes += tableRow(fmt.Sprint(status.code), status.meaning)
	}
	intro := index + conventions + commonFlagsSection(t, root) + shared + exitCodes
	checkReference(t, "commands.md", "Commands", intro+"\n"+sections)
}
