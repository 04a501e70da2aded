// Package eventtext words events for people. The API, the command line, the web UI, chat messages and mail
// all show its sentences, so a search of the log finds what a reader has seen.
//
// Sentences are not stored, so their words may change in any release. The functions are safe for concurrent use.
package eventtext

import (
	"cmp"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// JSON is LogEvent.JSON with the event's sentence, such as "alice asked to stop server web-1."
func JSON(e *cluster.LogEvent, admin bool) cluster.EventJSON {
	j := e.JSON(admin)
	object := ownNames.Replace(e.ObjectName)
	if strings.TrimSpace(object) == "" {
		object = shortID(e.Object)
	}
	j.Sentence = describe(e, cmp.Or(e.UserName, shortID(string(e.User))), object) + "."
	return j
}

// Headline is the sentence for a reader who sees nothing else of the event, so it also names the project. It
// has no full stop. quote formats each name.
func Headline(e *cluster.LogEvent, quote func(string) string) string {
	var user, object string
	if name := cmp.Or(e.UserName, string(e.User)); name != "" {
		user = "User " + quote(name)
	}
	if name := cmp.Or(e.ObjectName, e.Object); name != "" {
		object = quote(name)
		if project := cmp.Or(e.ProjectName, string(e.Project)); project != "" && e.ObjectType != "project" {
			object += " in project " + quote(project)
		}
	}
	return describe(e, user, object)
}

var longID = lazyregexp.New(`^[0-9a-f-]{32,36}$`)

func shortID(id string) string {
	if longID.MatchString(id) {
		return id[:8]
	}
	return id
}

// describe puts the names of the user and the object, which may be empty, into the event's sentence.
func describe(e *cluster.LogEvent, user, name string) string {
	subject, request, _ := strings.Cut(e.Action, ".")
	object := noun(cmp.Or(e.ObjectType, subject))
	switch {
	case name != "" && e.ObjectType == "server" && e.Project == cluster.RestoreTestProject: // It has the name of its original.
		object = "the test copy of server " + name
	case name != "":
		object += " " + name
	case subject == "events":
		object = "the event log"
	case subject == "cluster" || subject == "system":
		object = "the " + object
	case startsWithVowel.MatchString(object):
		object = "an " + object
	default:
		object = "a " + object
	}
	if predicate, ok := predicates[e.Action]; ok {
		if e.Failed {
			predicate[0] = cmp.Or(predicate[1], predicate[0])
		}
		return capitalized(object) + " " + predicate[0]
	}
	if user == "" && e.Request == "" { // A node with a newer release has made it.
		return capitalized(object) + " reports: " + strings.ReplaceAll(request, "_", " ")
	}
	switch user = cmp.Or(user, "Somebody"); {
	case e.Action == cluster.ActionLogin && e.Failed:
		return user + " failed to log in"
	case e.Action == cluster.ActionLogin:
		return user + " logged in"
	case e.Failed:
		return user + " failed to " + verb(e.Action, request) + " " + object
	}
	return user + " asked to " + verb(e.Action, request) + " " + object
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

var startsWithVowel = lazyregexp.New(`^([aeio]|SSH|L7|RBAC)`)

func noun(name string) string {
	return cmp.Or(nouns[name], strings.ReplaceAll(name, "_", " "), "object")
}

// verb reads a request such as "remove_tag" as "remove the tag of".
func verb(action, request string) string {
	if known := cmp.Or(verbs[action], verbs[request]); known != "" {
		return known
	}
	first, part, hasPart := strings.Cut(request, "_")
	switch {
	case !hasPart:
		return first
	case first == "add":
		return "add the " + noun(part) + " to"
	case first == "update":
		first = "change"
	}
	return first + " the " + noun(part) + " of"
}
