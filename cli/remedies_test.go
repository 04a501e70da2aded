package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The API words each finding's remedy as a command, which this command line must take.
func TestRemedies_AreCommandsThatParse(t *testing.T) {
	source, err := os.ReadFile("../httpapi/clusterapi/status_remedies.go")
	commands := regexp.MustCompile(`"(kilonova [^"]+)"`).FindAllStringSubmatch(string(source), -1)
	if err != nil || len(commands) < 10 {
		t.Fatalf("found only %d commands: %v", len(commands), err)
	}
	fill := strings.NewReplacer("{object}", "web", "{location}", " --dir PATH")
	for _, command := range commands {
		called, rest, err := grammarTree().Find(exampleCalls(fill.Replace(command[1]))[0])
		if err == nil {
			err = parseCall(called, rest)
		}
		if err != nil || called.HasSubCommands() {
			t.Errorf("%s calls %s: %v", command[1], called.CommandPath(), err)
		}
	}
}
