package cloudconfig

import "strings"

// Nodes returns the addresses in the cloud's kilonova_nodes, or in OS_KILONOVA_NODES. They are
// further nodes that serve the same API as auth_url. The value is a list, or text with commas.
func (c *Cloud) Nodes() []string {
	entries, _ := c.settings["kilonova_nodes"].([]any)
	var nodes []string
	for _, entry := range append([]any{c.settings.get("kilonova_nodes")}, entries...) {
		text, _ := entry.(string)
		nodes = append(nodes, strings.Fields(strings.ReplaceAll(text, ",", " "))...)
	}
	return nodes
}
