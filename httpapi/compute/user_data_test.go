package compute

import (
	"encoding/base64"
	"strings"
	"testing"
)

// The first line that is not blank decides what cloud-init makes of user data.
func TestDecodeUserData_RefusesACloudConfigThatWouldBeIgnored(t *testing.T) {
	for text, refusedFor := range map[string]string{
		"---\n#cloud-config\nusers: []\n":                         `"---"`,
		"%YAML 1.1\r\n---\r\n#cloud-config\r\n":                   `"%YAML 1.1"`,
		"# web servers\n\n#cloud-config":                          `"# web servers"`,
		"# cloud-config\nusers: []\n":                             `"# cloud-config"`,
		"\n\n#cloud-config\n---\nusers: []\n":                     "",
		"## template: jinja\n#cloud-config\n":                     "",
		"#!/bin/sh\n#cloud-config\n":                              "",
		"Content-Type: multipart/mixed\n\n--b\n\n#cloud-config\n": "",
		"---\nversion: v1alpha1\n":                                "",
		"":                                                        "",
	} {
		data, err := decodeUserData(base64.StdEncoding.EncodeToString([]byte(text)))
		if refusedFor == "" && (err != nil || string(data) != text) || refusedFor != "" && (err == nil || !strings.Contains(err.Error(), refusedFor)) {
			t.Errorf("%q gives %q, %v", text, data, err)
		}
	}
}
