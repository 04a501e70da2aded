package cloudconfig

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"strings"
)

// settings is the configuration of one cloud. Keys have underscores, never dashes.
type settings map[string]any

func settingsOf(value any) settings {
	s := settings{}
	switch m := value.(type) {
	case settings:
		maps.Copy(s, m)
	case map[string]any:
		for key, v := range m {
			s[strings.ReplaceAll(key, "-", "_")] = v
		}
	}
	return s
}

// merge lays one cloud's settings over another's. The auth mappings are merged key by key.
func merge(base, over settings) settings {
	out, auth := maps.Clone(base), settingsOf(base["auth"])
	maps.Copy(out, over)
	maps.Copy(auth, settingsOf(over["auth"]))
	out["auth"] = auth
	return out
}

// get returns the value of the first key that has one, in the auth mapping or beside it.
func (s settings) get(keys ...string) string {
	for _, m := range []settings{settingsOf(s["auth"]), s} {
		for _, key := range keys {
			if text, _ := m[key].(string); text != "" {
				return text
			}
		}
	}
	return ""
}

// expand fills in placeholders such as {region_name} from the other settings.
func (s settings) expand(text string) string {
	for _, m := range []settings{s, settingsOf(s["auth"])} {
		for key := range m {
			text = strings.ReplaceAll(text, "{"+key+"}", s.get(key))
		}
	}
	return text
}

// Cloud returns the configuration of one of the file's clouds. As with the openstack command,
// variables choose the region, the interface and the certificates, and supply a missing secret.
func (f *File) Cloud(name string) (*Cloud, error) {
	return f.cloud(name, func(variable, _ string) string { return getenv(variable) })
}

// SecondCloud is Cloud for a command that also uses another cloud. Variables only supply what the
// file lacks, and nothing if they describe a cloud of their own.
func (f *File) SecondCloud(name string) (*Cloud, error) {
	return f.cloud(name, func(variable, inFile string) string {
		if inFile != "" || getenv("OS_AUTH_URL") != "" {
			return ""
		}
		return getenv(variable)
	})
}

// cloud reads variables through shell, which also gets the file's value.
func (f *File) cloud(name string, shell func(variable, inFile string) string) (*Cloud, error) {
	entry, ok := f.clouds[name]
	if !ok {
		return nil, fmt.Errorf("cloud %q not found in %s, which has: %s", name, f.Path, cmp.Or(strings.Join(f.Names(), ", "), "none"))
	}
	s, err := withProfile(settingsOf(entry))
	if err != nil {
		return nil, err
	}
	s = s.inRegion(shell("OS_REGION_NAME", s.get("region_name")))
	for _, key := range []string{"cacert", "cert", "key"} {
		s[key] = cmp.Or(shell("OS_"+strings.ToUpper(key), s.get(key)), s.get(key))
	}
	if chosen := shell("OS_INTERFACE", s.get("endpoint_type", "interface")); chosen != "" {
		s["endpoint_type"] = chosen
	}
	for _, key := range []string{"password", "passcode", "application_credential_secret"} {
		s[key] = cmp.Or(s.get(key), shell("OS_"+strings.ToUpper(key), ""))
	}
	return newCloud(s)
}

// FromEnvironment returns the configuration that the OS_* variables describe.
func FromEnvironment() (*Cloud, error) {
	s := settings{}
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if key, ok := strings.CutPrefix(name, "OS_"); ok {
			s[strings.ToLower(key)] = getenv(name)
		}
	}
	return newCloud(s)
}

// EnvironmentName is the name by which the cloud of the OS_* variables can be selected.
func EnvironmentName() string { return cmp.Or(getenv("OS_CLOUD_NAME"), "envvars") }

// withProfile lays a cloud over the profile of clouds-public.yaml that it names.
func withProfile(s settings) (settings, error) {
	name := s.get("profile", "cloud")
	if name == "" {
		return s, nil
	}
	profiles, err := section(firstReadable("clouds-public", searchPath()), "public-clouds")
	if err != nil {
		return nil, err
	}
	profile, found := profiles[name]
	if !found && s.get("auth_url") == "" {
		return nil, fmt.Errorf("profile %q is not in clouds-public.yaml, and the cloud has no auth_url of its own", name)
	}
	return merge(settingsOf(profile), s), nil
}

// inRegion selects a region, by default the first one listed, and applies its own values.
func (s settings) inRegion(want string) settings {
	regions, _ := s["regions"].([]any)
	if listed, ok := s["region_name"].([]any); ok && regions == nil {
		regions = listed
	}
	first, _, _ := strings.Cut(s.get("region_name"), ",")
	want = cmp.Or(want, first)
	for _, region := range regions {
		name, _ := region.(string)
		detail := settingsOf(region)
		if name = cmp.Or(name, detail.get("name")); want == "" || want == name {
			return merge(merge(s, settingsOf(detail["values"])), settings{"region_name": name})
		}
	}
	return merge(s, settings{"region_name": want})
}
