package rest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
)

// plainVerbs are the words that may follow "asked to".
var plainVerbs = strings.Fields(`abort accept act activate add allocate apply archive attach back begin bring cache cancel change check clean clear
	clone complete confirm connect create deactivate delete detach disconnect discard download drain eject end evacuate extend fail force forcibly
	free get give grant grow hand import initialize inject insert list live lock make migrate offer open pause permanently power prepare protect
	reactivate read rebalance reboot rebuild reclaim recover release remove replace rescue reserve reset resize restore resume revert revoke roll
	rotate run save scrub set show shut stage start stop sum suspend tag take terminate test trigger turn unlock unset upload verify withdraw write`)

// Every kind of event reads as a sentence. A new event of the cluster needs a predicate in eventtext, and a request whose name is no
// verb needs its words there. Other tests hold the list of actions to the routes and to what the cluster announces.
func TestEvents_EveryActionHasAReadableSentence(t *testing.T) {
	actions := slices.Clone(knownActions())
	for kind := range novaActions {
		actions = append(actions, ServerActionOf(kind))
	}
	request := regexp.MustCompile(`^alice (?:asked|failed) to (\w+)`)
	for _, action := range actions {
		for _, name := range []string{"web-1", ""} {
			for _, failed := range []bool{false, true} {
				objectType, _, _ := strings.Cut(action, ".")
				e := &cluster.LogEvent{Action: action, Failed: failed, UserName: "alice", ObjectType: objectType, ObjectName: name}
				text := eventtext.JSON(e, false).Sentence
				verb := request.FindStringSubmatch(text)
				switch {
				case verb != nil && !slices.Contains(plainVerbs, verb[1]) && action != cluster.ActionLogin:
					t.Errorf("%s reads as %q: give it a predicate or a verb in httpapi/eventtext/words.go", action, text)
				case strings.Contains(text, "_") || strings.Contains(text, "  ") || strings.Index(text, ".") != len(text)-1 || strings.HasSuffix(text, " ."):
					t.Errorf("%s reads as %q", action, text)
				case !strings.Contains(text, name) && action != cluster.ActionLogin:
					t.Errorf("%s does not name its object: %q", action, text)
				}
			}
		}
	}
}
