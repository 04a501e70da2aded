package cluster

import (
	"cmp"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// hostInText returns how a message that members may read names a node: by its ID, for which only
// administrators get the name. Earlier command sets wrote the name.
func (t *tables) hostInText(id NodeID) string {
	if n, ok := t.nodes.Get(id); ok && !t.allKnow(commandSet18) {
		return n.Name
	}
	return string(id)
}

// HostInText returns how a message that members may read names a node.
func (v *View) HostInText(id NodeID) string { return tablesOf(v).hostInText(id) }

var possibleID = lazyregexp.New(`[\w-]+`)

// ReplaceHosts returns a message with a text in place of each node's ID. Without a text, that is the node's name.
func (v *View) ReplaceHosts(message, text string) string {
	return tablesOf(v).replaceHosts(message, text)
}

func (t *tables) replaceHosts(message, text string) string {
	return possibleID.ReplaceAllStringFunc(message, func(word string) string {
		n, exists := t.nodes.Get(NodeID(word))
		gone, removed := t.removed.Get(NodeID(word))
		switch {
		case exists:
			return cmp.Or(text, n.Name)
		case removed:
			return cmp.Or(text, gone.Name, word)
		}
		return word
	})
}

// IsHostName reports whether a node has a name, or had it when it was removed. Earlier command sets kept no
// names of removed nodes.
func (v *View) IsHostName(name string) bool {
	_, found := v.NodeNamed(name)
	tablesOf(v).removed.Scan(func(_ NodeID, gone removal) bool {
		found = found || gone.Name == name
		return !found
	})
	return found
}
