package cli

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// The API words the remedy of each finding and refusal as a command, which this command line must take.
func TestRemedies_AreCommandsThatParse(t *testing.T) {
	remedies := rest.Remedies()
	if len(remedies) < 25 {
		t.Fatalf("found only %d remedies", len(remedies))
	}
	for _, remedy := range remedies {
		command := strings.Replace(remedy.Command("web"), "--QUOTA LIMIT", "--cores 8", 1)
		called, args, err := grammarTree().Find(exampleCalls(command)[0])
		if err == nil {
			err = parseCall(called, args)
		}
		if err != nil || called.HasSubCommands() {
			t.Errorf("%s calls %s: %v", command, called.CommandPath(), err)
		}
	}
}

// refusalEndsWith runs a command that fails, and checks the last line that the user reads.
func (c *cli) refusalEndsWith(want, line string) {
	c.t.Helper()
	_, _, err := c.run(strings.Fields(line)...)
	if err == nil {
		c.t.Fatalf("kilonova %s succeeded", line)
	}
	var printed strings.Builder
	printError(&printed, err)
	if !strings.HasSuffix(printed.String(), want+"\n") {
		c.t.Errorf("kilonova %s printed %q, want the end %q", line, printed.String(), want)
	}
}
