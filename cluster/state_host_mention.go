package cluster

import "regexp"

// hostInText returns how a message that members may read names a node: by its ID, for which only
// administrators get the name. Earlier command sets wrote the name.
func (t *tables) hostInText(id NodeID) string {
	if n, ok := t.nodes.Get(id); ok && !t.allKnow(TimelineCommands) {
		return n.Name
	}
	return string(id)
}

// HostInText returns how a message that members may read names a node.
func (v *View) HostInText(id NodeID) string { return tablesOf(v).hostInText(id) }

var possibleID = regexp.MustCompile(`[\w-]+`)

// ReplaceHosts returns a message with a text in place of each node's ID. Without a text, that is the node's name.
func (v *View) ReplaceHosts(message, text string) string {
	return tablesOf(v).replaceHosts(message, text)
}

func (t *tables) replaceHosts(message, text string) string {
	return possibleID.ReplaceAllStringFunc(message, func(word string) string {
		n, exists := t.nodes.Get(NodeID(word))
		if _, removed := t.removed.Get(NodeID(word)); text != "" && (exists || removed) {
			return text
		} else if exists {
			return n.Name
		}
		return word
	})
}
