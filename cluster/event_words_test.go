package cluster_test

import (
	"regexp"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
)

// Every field that an event can show, of every kind of object, has a label and values in people's words.
func TestEvents_EveryChangedFieldIsReadable(t *testing.T) {
	jargon := regexp.MustCompile(`[_.=]|[0-9a-f]{32}|\b(true|false|gib|mib|mibps|down|disabled|ip|ips|dns|url|id|ca|mtu|qos|cidr|ttl|dn|min|max)\b`)
	const id = "0123456789abcdef0123456789abcdef"
	for objectType, fields := range cluster.AuditedFieldNames() {
		for _, field := range fields {
			for _, values := range [][2]string{{"false", "true"}, {"", "5"}, {"a", id}} {
				e := cluster.EventJSON{Changes: &cluster.EventChanges{{Field: field, Old: values[0], New: values[1]}}}
				if text := eventtext.Details(&e, func(string) string { return "" }); text == "" || jargon.MatchString(text) {
					t.Errorf("%s of a %s reads as %q: give it words in httpapi/eventtext/field_words.go", field, objectType, text)
				}
			}
		}
	}
}
