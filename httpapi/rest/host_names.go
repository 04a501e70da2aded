package rest

import (
	"regexp"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// hostMention matches a word where the cluster's messages put a host's name: after "node" or "host",
// and at the start of each of placement's reasons.
var hostMention = regexp.MustCompile(`((?:\b[Tt]he )?\b(?:[Nn]ode|[Hh]ost) |[.,:] )([\pL\pN_](?:[\pL\pN_.-]*[\pL\pN_])?)`)

// MessageFor returns a message of the cluster as its reader may see it. Only administrators learn the
// names of hosts.
func MessageFor(view *cluster.View, admin bool, message string) string {
	if admin || view == nil {
		return message
	}
	var b strings.Builder
	for {
		m := hostMention.FindStringSubmatchIndex(message)
		if m == nil {
			return b.String() + message
		}
		lead := message[m[2]:m[3]]
		quoted := strings.ContainsAny(lead, ".,:") && !strings.HasPrefix(message[m[1]:], " ") // A reason continues after the name.
		if _, isHost := view.NodeNamed(message[m[4]:m[5]]); !isHost || quoted {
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
