package rest

import (
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// hiddenHost matches what MessageFor has put in place of a node's ID, with the words that introduce it.
var hiddenHost = lazyregexp.New(`(?:(?:\b[Tt]he )?\b(?:[Nn]ode|[Hh]ost) )?\x00`)

// hostMention matches a word where placement and earlier releases put a host's name: after "node" or "host",
// and at the start of each of placement's reasons.
var hostMention = lazyregexp.New(`((?:\b[Tt]he )?\b(?:[Nn]ode|[Hh]ost) |[.,:] )(` + hostNamePattern + `)`)

const hostNamePattern = `[\pL\pN_](?:[\pL\pN_.-]*[\pL\pN_])?`

// MessageFor returns a message of the cluster as its reader may see it. Messages name hosts by their IDs, and
// only administrators get the names.
func MessageFor(view *cluster.View, admin bool, message string) string {
	switch {
	case view == nil || message == "":
		return message
	case admin:
		return view.ReplaceHosts(message, "")
	}
	return hiddenHost.ReplaceAllStringFunc(view.ReplaceHosts(withoutHostNames(view, message), "\x00"), func(mention string) string {
		if strings.ContainsAny(mention[:1], "TNH") {
			return "The host"
		}
		return "a host"
	})
}

var possibleHostName = lazyregexp.New(hostNamePattern)

// EventMessageFor is MessageFor for an event that the cluster recorded by itself. Those have the names of hosts in
// place of their IDs, anywhere in the message.
func EventMessageFor(view *cluster.View, admin bool, message string) string {
	if !admin {
		message = possibleHostName.ReplaceAllStringFunc(withoutHostNames(view, message), func(word string) string {
			if view.IsHostName(word) {
				return "\x00"
			}
			return word
		})
	}
	return MessageFor(view, admin, message)
}

func withoutHostNames(view *cluster.View, message string) string {
	var b strings.Builder
	for {
		m := hostMention.FindStringSubmatchIndex(message)
		if m == nil {
			return b.String() + message
		}
		lead := message[m[2]:m[3]]
		quoted := strings.ContainsAny(lead, ".,:") && !strings.HasPrefix(message[m[1]:], " ") // A reason continues after the name.
		if quoted || !view.IsHostName(message[m[4]:m[5]]) {
			b.WriteString(message[:m[4]]) // The word may itself be "node".
			message = message[m[4]:]
			continue
		}
		b.WriteString(message[:m[0]])
		switch message = message[m[1]:]; lead[0] {
		case 'T', 'N', 'H':
			b.WriteString("The host")
		case '.':
			b.WriteString(". One host")
		case ',', ':':
			b.WriteString(lead + "one host")
		default:
			b.WriteString("a host")
		}
	}
}
