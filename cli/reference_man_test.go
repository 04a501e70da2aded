package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/node"
)

// The package has kilonova(8), which is made from packaging/kilonova.8.in, and a page for each
// top-level command and for the configuration file.
func TestReference_ManPagesAreCurrent(t *testing.T) {
	var index, statuses string
	pages := map[string]string{"kilonova-config.5": configManPage()}
	for _, group := range newRootCommand().Commands() {
		index += manItem(group.Name(), group.Short+".")
		pages["kilonova-"+group.Name()+".8"] = manPage(group)
	}
	for _, status := range exitStatuses {
		statuses += manItem(fmt.Sprint(status.code), status.meaning)
	}
	template, err := os.ReadFile("../packaging/kilonova.8.in")
	if err != nil {
		t.Fatal(err)
	}
	pages["kilonova.8"] = strings.NewReplacer("@COMMANDS@\n", index, "@EXIT@\n", statuses).Replace(string(template))
	for file, body := range pages {
		name, section, _ := strings.Cut(file, ".")
		// The date is empty, so that the package is reproducible. Hyphenation would split flags.
		checkGenerated(t, "packaging/man/"+file, fmt.Sprintf(".\\\" Generated from the source. To update it, run: %s\n"+
			".TH %s %s \"\" Kilonova \"System administration\"\n.nh\n.ad l\n%s", regenerate, strings.ToUpper(name), section, body))
	}
	files, _ := filepath.Glob("../packaging/man/*")
	for _, file := range files {
		if pages[filepath.Base(file)] == "" {
			t.Errorf("%s belongs to no command: delete it", file)
		}
	}
}

const configHelp = `The file holds the settings of one node as a YAML map, and is read when the node starts. It is optional,
and an unknown key is an error. --config names another file.

A node takes each setting from the first of these that has it: a flag, an environment variable
(KILONOVA_ZONE for zone), this file, and the flags that "kilonova node init" or "node join" has saved.

A setting that may be given more than once is a list. Durations are written as 500ms, 30s or 1h.
The settings of the whole cluster are not in this file: use "kilonova cluster settings".

  zone: rack-1
  reserved-memory-mib: 4G
  bridge: [lan=br0, dmz=br1]`

func configManPage() string {
	keys := ""
	nodeSettings().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !slices.Contains(notSettings, f.Name) {
			keys += manItem(f.Name, manUsage(f))
		}
	})
	return ".SH NAME\nkilonova-config \\- configuration file of a Kilonova node\n.SH SYNOPSIS\n.I " + node.DefaultConfigFile +
		"\n.SH DESCRIPTION\n" + manText(configHelp) + ".SH KEYS\n" + keys + ".SH SEE ALSO\n.BR kilonova (8),\n.BR kilonova-node (8)\n"
}

// The example in the configuration file's page is one that a node accepts.
func TestReference_ConfigExampleIsValid(t *testing.T) {
	var s settings
	cmd := &cobra.Command{}
	s.addFlags(cmd)
	acceptUserText(cmd)
	file, err := readConfigFile(writeTemp(t, "config.yaml", indentedBlock.FindString(configHelp)), true)
	if err == nil {
		err = fillFrom(cmd.Flags(), file, "the example", false)
	}
	if got := cmd.Flag("reserved-memory-mib").Value.String(); err != nil || got != "4096" {
		t.Errorf("it reserves %s MiB: %v", got, err)
	}
}

func manPage(group *cobra.Command) string {
	page := fmt.Sprintf(".SH NAME\nkilonova-%s \\- %s\n.SH SYNOPSIS\n", group.Name(), roff(group.Short))
	commands, common := "", pflag.NewFlagSet("", pflag.ContinueOnError)
	eachCommand(group, func(cmd *cobra.Command) {
		if !cmd.Runnable() || cmd.Hidden {
			return
		}
		use := roff(cmd.Parent().CommandPath() + " " + cmd.Use)
		page += ".B " + use + "\n.br\n"
		commands += ".SS " + use + "\n" + manCommand(cmd, common)
	})
	page = strings.TrimSuffix(page, ".br\n") + ".SH DESCRIPTION\n"
	about := cmp.Or(group.Long, group.Short+".")
	if group.Runnable() {
		about = group.Short + "."
	}
	if usesClusterAPI(group) && !strings.Contains(about, clusterAccessHelp) {
		about += "\n\n" + clusterAccessHelp
	}
	common.AddFlagSet(group.PersistentFlags())
	page += manText(about) + ".SH COMMANDS\n" + commands + ".SH COMMON OPTIONS\n" + manFlags(common, func(*pflag.Flag) bool { return true })
	if group.Name() == "node" {
		page += ".SH NODE SETTINGS\n" + manFlags(nodeSettings(), func(*pflag.Flag) bool { return true })
	}
	return page + ".SH SEE ALSO\n.BR kilonova (8)\n"
}

// manCommand describes a command, and adds the flags that the page lists once to common.
func manCommand(cmd *cobra.Command, common *pflag.FlagSet) string {
	text := cmp.Or(cmd.Long, cmd.Short+".")
	runsNode, settings := cmd.Flags().Lookup(configSetting) != nil, nodeSettings()
	if runsNode {
		text += "\n\nIt also takes the flags under NODE SETTINGS."
	}
	text = manText(text) + manFlags(cmd.LocalNonPersistentFlags(), func(f *pflag.Flag) bool {
		isCommon := slices.Contains(commonFlags, f.Name)
		if isCommon && common.Lookup(f.Name) == nil {
			common.AddFlag(f)
		}
		return !isCommon && (!runsNode || settings.Lookup(f.Name) == nil)
	})
	if cmd.Example != "" {
		text += ".PP\nExample:\n" + manBlock(cmd.Example)
	}
	return text
}

func manFlags(flags *pflag.FlagSet, include func(*pflag.Flag) bool) (text string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || !include(f) {
			return
		}
		value, _ := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		text += manItem(name, manUsage(f))
	})
	return text
}

func manUsage(f *pflag.Flag) string {
	_, usage := pflag.UnquoteUsage(f)
	if !slices.Contains([]string{"", "[]", "0", "0s", "false"}, f.DefValue) && !defaultInUsage.MatchString(usage) {
		usage += " (default: " + f.DefValue + ")"
	}
	return usage
}

func manItem(term, meaning string) string {
	return ".TP\n\\fB" + roff(term) + "\\fR\n" + roff(meaning) + "\n"
}

var numberedItem = regexp.MustCompile(`(?m)^  (\d\.|-) `)

// manText converts a help text. Prose and lists are filled, and other indented lines are kept.
func manText(text string) string {
	var b strings.Builder
	for i, paragraph := range strings.Split(strings.TrimSpace(text), "\n\n") {
		markers := numberedItem.FindAllStringSubmatch(paragraph, -1)
		switch {
		case markers != nil:
			for j, item := range numberedItem.Split(paragraph, -1) {
				if j > 0 {
					b.WriteString(".IP " + roff(markers[j-1][1]) + " 4\n")
				}
				if item != "" {
					b.WriteString(roff(strings.Join(strings.Fields(item), " ")) + "\n")
				}
			}
		case strings.HasPrefix(paragraph, "  "):
			b.WriteString(manBlock(paragraph))
		case i > 0:
			b.WriteString(".PP\n" + roff(paragraph) + "\n")
		default:
			b.WriteString(roff(paragraph) + "\n")
		}
	}
	return b.String()
}

func manBlock(text string) string { return ".PP\n.nf\n" + roff(text) + "\n.fi\n" }

// roff escapes text, so that it is printed as it is and can be pasted into a shell.
func roff(text string) string {
	escapes := strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n.", "\n\\&.")
	return escapes.Replace("\n" + text)[1:]
}
