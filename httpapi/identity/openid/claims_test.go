package openid

import (
	"encoding/json"
	"slices"
	"testing"
)

// Providers put groups in a list, a string, a nested object, or a claim whose name is a URL.
func TestClaims_FindGroupsInEveryUsualShape(t *testing.T) {
	for name, text := range map[string]string{
		"groups":                     `{"groups":["dev",7]}`,
		"group":                      `{"group":"dev"}`,
		"realm_access.roles":         `{"realm_access":{"roles":["dev"]}}`,
		"https://example.org/groups": `{"https://example.org/groups":["dev"]}`,

		"resource_access.cloud.example.org.roles": `{"resource_access":{"cloud":{},"cloud.example.org":{"roles":["dev"]}}}`,
	} {
		var c claims
		if err := json.Unmarshal([]byte(text), &c); err != nil {
			t.Fatal(err)
		}
		if got, _ := c.groups(name); !slices.Equal(got, []string{"dev"}) {
			t.Errorf("%s in %s is %q", name, text, got)
		}
	}
}

// No claims crash their readers, and none are accepted when no audience or client is.
func FuzzClaims(f *testing.F) {
	f.Add(`{"aud":["a"],"azp":"b","iat":1e99,"a":{"":{"b":[1]}}}`, "a..b")
	f.Add(`{"aud":[1],"client_id":""}`, "eyJhbGciOiJub25lIn0..")
	f.Fuzz(func(t *testing.T, text, name string) {
		var c claims
		_ = json.Unmarshal([]byte(text), &c) // what it leaves after an error must be safe too
		_, _, _, _ = c.texts(name), c.time("iat"), c.checkBearer(), algorithmOf(name)
		_, _ = c.groups(name)
		if c.checkRecipient(nil) == nil {
			t.Errorf("%s is accepted", text)
		}
	})
}
