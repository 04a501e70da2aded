package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/client"
)

// grammarTree returns the commands as execute sees them.
func grammarTree() *cobra.Command {
	root := newRootCommand()
	eachCommand(root, acceptUserText)
	return root
}

// eachLeaf visits the commands that users can run.
func eachLeaf(root *cobra.Command, do func(*cobra.Command)) {
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd.Runnable() && !cmd.Hidden {
			do(cmd)
		}
	})
}

// readingVerbs name the commands that change nothing in a cluster.
var readingVerbs = strings.Fields(`assignments capacity catalog cells check console console-log cpu-model disks events files history list log
	missing plan recovery-key save show stats status support-bundle system top trace tree usage version where why`)

func changesSomething(cmd *cobra.Command) bool {
	return !slices.Contains(readingVerbs, cmd.Name()) && !slices.Contains([]string{"ldap test", "node devices"}, pathOf(cmd))
}

func TestGrammar_WaitAndNoWaitComeTogether(t *testing.T) {
	// Their timeout limits a step that the command itself performs, so they cannot return early.
	synchronous := []string{"cluster failover pause", "node guest stop", "node leave", "server exec", "standby switch"}
	eachLeaf(grammarTree(), func(cmd *cobra.Command) {
		wait, noWait := cmd.Flags().Lookup("wait"), cmd.Flags().Lookup("no-wait")
		if wait == nil && noWait == nil && (cmd.Flags().Lookup("timeout") == nil || slices.Contains(synchronous, pathOf(cmd))) {
			return
		}
		if wait == nil || noWait == nil {
			t.Errorf("%s starts a task, so it needs --wait and --no-wait", cmd.CommandPath())
			return
		}
		read, added := wait, noWait
		if !strings.Contains(added.Usage, "the default") {
			read, added = added, read
		}
		for _, value := range []bool{false, true} {
			if err := added.Value.Set(fmt.Sprint(value)); err != nil || read.Value.String() != fmt.Sprint(!value) || read.DefValue != "false" {
				t.Errorf("%s --%s=%t makes --%s %s: %v", cmd.CommandPath(), added.Name, value, read.Name, read.Value, err)
			}
		}
	})
}

func TestGrammar_CommandsOnAProjectsObjectsTakeProject(t *testing.T) {
	// These work on what no project owns, or take the project as an argument.
	others := strings.Split("ceph,cluster,device,flavor,keypair,ldap,logout,mail,node,pool,project,quota,role,san,sso,standby,support-bundle,user,version,"+
		"webhook,backup restore-project,backup target,image catalog,import list", ",")
	eachLeaf(grammarTree(), func(cmd *cobra.Command) {
		exempt := slices.ContainsFunc(others, func(path string) bool { return strings.HasPrefix(pathOf(cmd)+" ", path+" ") })
		if !exempt && cmd.Flags().Lookup("project") == nil {
			t.Errorf("%s has no --project: add it to projectCommands", cmd.CommandPath())
		}
	})
}

func TestGrammar_SizesTakeUnits(t *testing.T) {
	isSize := regexp.MustCompile(`(^|-)(ram|disk|size|gigabytes|mib|gib|mibps)$`)
	eachLeaf(grammarTree(), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			inUnits := strings.Contains(f.Usage, "iB") && f.Name != "sim-huge-pages"
			if !strings.Contains(f.Value.Type(), "int") || !inUnits && !isSize.MatchString(f.Name) {
				return
			}
			want := map[string]string{"MiB": "2048", "MiB/s": "2048", "GiB": "2"}[sizeUnit(f)]
			if err := f.Value.Set("2G"); err != nil || f.Value.String() != want {
				t.Errorf("%s --%s 2G is %s (%v): its help must say \"in MiB\" or \"in GiB\"", cmd.CommandPath(), f.Name, f.Value, err)
			}
			if err := f.Value.Set("7"); err != nil || f.Value.String() != "7" {
				t.Errorf("%s --%s 7 is %s (%v)", cmd.CommandPath(), f.Name, f.Value, err)
			}
		})
	})
}

func TestReadSize_ReadsWhatPeopleType(t *testing.T) {
	for _, c := range [][3]string{
		{"512", "MiB", "512"}, {"-1", "GiB", "-1"}, {"0x200", "MiB", "512"}, {"8G", "MiB", "8192"}, {"1.5 gb", "MiB", "1536"},
		{"8Gi", "GiB", "8"}, {"2TiB", "GiB", "2048"}, {"2048M", "GiB", "2"},
		{"100M", "MiB/s", "100"}, {"1Gbit/s", "MiB/s", "120"}, {"1k", "MiB/s", "1"},
		{"1500M", "GiB", ""}, {"1.5", "GiB", ""}, {"8X", "MiB", ""}, {"8B", "MiB", ""}, {"-8G", "MiB", ""}, {"G", "MiB", ""}, {"fast", "MiB/s", ""},
	} {
		if got, err := readSize(c[0], c[1]); (err != nil) != (c[2] == "") || err == nil && got != c[2] {
			t.Errorf("%q in %s is %q (%v), want %q", c[0], c[1], got, err, c[2])
		}
	}
}

func TestGrammar_FiltersTakeThePrintedStatuses(t *testing.T) {
	for status := range client.PlainStates {
		if status != strings.ToUpper(status) {
			continue // a task, or the status of a volume
		}
		if word := serverStatus(status).plain(); !slices.Contains(novaStatuses(word), status) {
			t.Errorf("--status %q selects %v, and not %s", word, novaStatuses(word), status)
		}
	}
}

func TestGrammar_SynonymsMeanTheSame(t *testing.T) {
	root := grammarTree()
	eachCommand(root, func(cmd *cobra.Command) {
		taken := map[string]bool{}
		for _, sub := range cmd.Commands() {
			for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
				if taken[name] {
					t.Errorf("%s %s names two commands", cmd.CommandPath(), name)
				}
				taken[name] = true
			}
		}
		if taken["delete"] != taken["remove"] || taken["create"] != taken["add"] {
			t.Errorf("%s lacks the alias of a verb", cmd.CommandPath())
		}
		if cmd.Flags().Lookup("ca-file") != cmd.Flags().Lookup("ca-cert") {
			t.Errorf("--ca-file and --ca-cert differ in %s", cmd.CommandPath())
		}
	})
	if findCommand(t, root, "host", "delete") != findCommand(t, root, "node", "remove") {
		t.Error("host delete is not node remove")
	}
}

func TestGrammar_LongHelpIsGroupedByJob(t *testing.T) {
	root := grammarTree()
	eachCommand(root, func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			if len(cmd.Commands()) > 10 && !sub.Hidden && !cmd.ContainsGroup(sub.GroupID) {
				t.Errorf("%s is under no heading: add it to jobs", sub.CommandPath())
			}
		}
	})
	for path, all := range jobs {
		for _, j := range all {
			for name := range strings.FieldsSeq(j.commands) {
				findCommand(t, root, strings.Fields(path+" "+name)...)
			}
		}
	}
}

var shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"'])+`)

// exampleCalls returns the arguments of each call of kilonova in an example.
func exampleCalls(example string) (calls [][]string) {
	for line := range strings.Lines(strings.ReplaceAll(example, "\\\n", " ")) {
		inCall := false
		for _, word := range shellWord.FindAllString(line, -1) {
			switch {
			case word == "#", word == "|", word == "&&", word[0] == '<', word[0] == '>':
				inCall = false
			case inCall:
				calls[len(calls)-1] = append(calls[len(calls)-1], strings.Trim(word, `"'`))
			case word == "kilonova":
				inCall, calls = true, append(calls, nil)
			}
		}
	}
	return calls
}

// parseCall checks a command line as cobra does before it runs the command.
func parseCall(cmd *cobra.Command, args []string) error {
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	for _, err := range []error{cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()} {
		if err != nil {
			return err
		}
	}
	if !cmd.Runnable() {
		return fmt.Errorf("%s is only a group of commands", cmd.CommandPath())
	}
	return nil
}

func TestGrammar_EveryChangeHasAnExampleThatParses(t *testing.T) {
	trees := []*cobra.Command{grammarTree()} // A command remembers its flags, so its next call needs another tree.
	parsed := map[string]int{}
	eachLeaf(trees[0], func(cmd *cobra.Command) {
		shown := false
		for _, args := range exampleCalls(cmd.Example) {
			called, _, _ := trees[0].Find(args)
			shown = shown || called == cmd
			n := parsed[pathOf(called)]
			if parsed[pathOf(called)]++; n == len(trees) {
				trees = append(trees, grammarTree())
			}
			called, rest, err := trees[n].Find(args)
			if err == nil {
				err = parseCall(called, rest)
			}
			if err != nil {
				t.Errorf("the example %q of %s: %v", strings.Join(args, " "), cmd.CommandPath(), err)
			}
		}
		if !shown && (changesSomething(cmd) || cmd.Example != "") {
			t.Errorf("%s has no example of itself: add one to examples", cmd.CommandPath())
		}
	})
	for path := range examples {
		findCommand(t, trees[0], strings.Fields(path)...)
	}
}

func TestGrammar_WrongCallsSayWhatWasMeant(t *testing.T) {
	c := &cli{t: t}
	c.fails("kilonova snapshot create SERVER NAME", "server snapshot create web before")
	c.fails("kilonova backup create --server SERVER", "server backup web")
	c.fails("either servers or --tag", "server stop web db --tag web")
	c.fails("none of the others can be", "server stop web --wait --no-wait")
}

// OpenStack's command for a detach must not delete the server.
func TestGrammar_RemoveRefusesTheFormOfADetach(t *testing.T) {
	for args, refused := range map[string]bool{"server remove volume web-1 data": true, "image remove project debian shop": true, "server remove web-1 web-2": false} {
		cmd, rest, err := grammarTree().Find(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		cmd.Root().SetArgs(strings.Fields(args))
		cmd.RunE, cmd.PreRunE, cmd.Root().SilenceErrors, cmd.Root().SilenceUsage = func(*cobra.Command, []string) error { return nil }, nil, true, true
		if err := cmd.Root().Execute(); (err != nil) != refused {
			t.Errorf("%s, with the arguments %q, gives %v", args, rest, err)
		}
	}
}

func TestRoot_BuildsOnlyTheCommandThatIsCalled(t *testing.T) {
	for name := range topLevel {
		if built := newRootCommand(name, "--help").Commands(); len(built) != 1 || built[0].Name() != name {
			t.Errorf("%s builds %v", name, namesOf(built, (*cobra.Command).Name))
		}
	}
}
