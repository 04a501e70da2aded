package cli

import (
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

const regenerate = "go test ./cli -run Reference -update"

// checkReference compares a generated page with the one in the repository, or writes it with -update.
func checkReference(t *testing.T, name, title, body string) {
	t.Helper()
	checkGenerated(t, "docs/reference/"+name, fmt.Sprintf("# %s\n\n<!-- Generated from the source. To update it, run: %s -->\n\n%s\n",
		title, regenerate, strings.TrimSpace(body)))
}

// checkGenerated takes the file's name from the root of the repository.
func checkGenerated(t *testing.T, name, page string) {
	t.Helper()
	path := filepath.Join("..", name)
	if *update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if old, err := os.ReadFile(path); err != nil || string(old) != page {
		t.Errorf("%s is out of date (read error: %v). Regenerate it: %s", name, err, regenerate)
	}
}

var (
	quotedCommand = regexp.MustCompile(`"((?:kilonova|openstack|node|server) [^"]+)"`)
	codeOrFlag    = regexp.MustCompile("`[^`]*`|\\B--[a-z][a-z0-9-]*")
	indentedBlock = regexp.MustCompile(`(?m)(?:^  .*(?:\n|$))+`)
)

// markdown marks up the commands and flags in a help text as code.
func markdown(text string) string {
	return codeOrFlag.ReplaceAllStringFunc(quotedCommand.ReplaceAllString(text, "`$1`"), func(s string) string {
		return "`" + strings.Trim(s, "`") + "`"
	})
}

// description is the long help of a command in Markdown. Indented lines become code blocks.
func description(cmd *cobra.Command) string {
	if cmd.Long == "" {
		return markdown(cmd.Short) + "."
	}
	blocks := indentedBlock.FindAllString(cmd.Long, -1)
	var b strings.Builder
	for i, prose := range indentedBlock.Split(cmd.Long, -1) {
		b.WriteString(markdown(prose))
		if i < len(blocks) {
			b.WriteString(codeBlock(blocks[i]))
		}
	}
	return b.String()
}

func codeBlock(text string) string {
	return "```\n" + strings.TrimSpace(strings.ReplaceAll("\n"+text, "\n  ", "\n")) + "\n```\n"
}

func tableRow(cells ...string) string {
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(c, "|", `\|`)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

func tableHead(titles ...string) string {
	return tableRow(titles...) + strings.Repeat("|---", len(titles)) + "|\n"
}

var defaultInUsage = regexp.MustCompile(` \(default:? ([^)]+)\)$`)

// flagCells returns the default and the meaning of a flag. A default that the help text describes
// in words replaces the flag's zero value.
func flagCells(f *pflag.Flag) (def, meaning string) {
	if m := defaultInUsage.FindStringSubmatch(f.Usage); m != nil {
		return m[1], markdown(strings.TrimSuffix(f.Usage, m[0]))
	}
	switch {
	case f.Annotations[cobra.BashCompOneRequiredFlag] != nil:
		def = "required"
	case f.DefValue != "" && f.DefValue != "[]":
		def = "`" + f.DefValue + "`"
	}
	return def, markdown(f.Usage)
}

func findCommand(t *testing.T, root *cobra.Command, path ...string) *cobra.Command {
	t.Helper()
	cmd, rest, err := root.Find(path)
	if err != nil || len(rest) > 0 {
		t.Fatalf("find the command %q: %v, %q", path, err, rest)
	}
	return cmd
}

// nodeSettings are the flags that every command that runs a node has.
func nodeSettings() *pflag.FlagSet {
	cmd := &cobra.Command{}
	new(settings).addFlags(cmd)
	return cmd.Flags()
}

// commonFlags are listed once for all commands.
var commonFlags = []string{"data-dir", "os-cloud", "output"}

var exitStatuses = []struct {
	code    int
	meaning string
}{
	{0, "The command succeeded."},
	{exitFailed, "The command failed or was refused."},
	{exitUsage, "The command line is invalid. Nothing was changed."},
	{exitNoNode, "This host has not joined a cluster, or was removed from it. The service does not restart the node."},
	{exitDrift, "`cluster apply --dry-run` has found that the cluster differs from the file."},
	{exitInterrupted, "The command was interrupted."},
}

// settingsIntro is the text above the table of node settings. Its code spans are written in single
// quotes, because a raw string cannot contain backquotes.
const settingsIntro = `[Node settings](#node-settings) apply to one node and are read when it starts.
[Cluster settings](#cluster-settings) are replicated to all nodes and change without a restart.

## Order of precedence

A node takes each setting from the first of these that has it:

1. A flag of 'kilonova node init', 'node join' or 'node run'.
2. An environment variable, such as 'KILONOVA_SHUTDOWN_TIMEOUT' for '--shutdown-timeout'. An empty variable is ignored.
   The systemd unit reads '/etc/default/kilonova'.
3. The configuration file, '%s' by default. Each flag except '--config' is a key there,
   without its leading dashes. An unknown key is an error.
4. The flags given to 'node init' or 'node join', which are saved in 'settings.yaml' in the data directory.
   '--data-dir', '--bind', '--name' and '--token' are not saved there.
5. The default.

A setting that may be given more than once is a list in the file, and comma-separated in a variable.
Durations and sizes are [written as in any flag](../operations/command-line.md#values). Text is taken as typed, so 'name: 007' is
the name '007', and leading zeros do not make a number octal. A switch takes 'true', 'yes' or 'on' and their opposites, in any case.

'''yaml
zone: rack-1
reserved-memory-mib: 4096
bridge: [lan=br0, dmz=br1]
'''

## Node settings

`

func TestReference_SettingsPageIsCurrent(t *testing.T) {
	text := fmt.Sprintf(strings.ReplaceAll(settingsIntro, "'", "`"), node.DefaultConfigFile) +
		tableHead("Flag", "Default", "Meaning")
	nodeSettings().VisitAll(func(f *pflag.Flag) {
		if f.Name != configSetting && slices.Contains(notSettings, f.Name) {
			t.Errorf("the page says that %s is a key of the configuration file", f.Name)
		}
		def, meaning := flagCells(f)
		text += tableRow("`--"+f.Name+"`", def, meaning)
	})
	text += "\n## Cluster settings\n\n" +
		"[`kilonova cluster settings`](commands.md#kilonova-cluster-settings) shows and changes these.\n" +
		"They have no environment variables or configuration keys.\n\n" + tableHead("Flag", "Default", "Meaning")
	defaults := defaultClusterSettings(t)
	findCommand(t, newRootCommand(), "cluster", "settings").Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains(commonFlags, f.Name) {
			return
		}
		if defaults[f.Name] == "" {
			t.Errorf("kilonova cluster settings does not show %s", f.Name)
		}
		text += tableRow("`--"+f.Name+"`", "`"+defaults[f.Name]+"`", markdown(f.Usage))
	})
	checkReference(t, "settings.md", "Settings", text)
}

// defaultClusterSettings returns the settings of a new cluster, by flag name.
func defaultClusterSettings(t *testing.T) map[string]string {
	t.Helper()
	defaults := map[string]string{}
	for line := range strings.Lines(startNode(t).must("cluster settings")) {
		if fields := strings.Fields(line); len(fields) > 1 {
			defaults[fields[0]] = fields[1]
		}
	}
	return defaults
}
