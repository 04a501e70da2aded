package cloudconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// File is a clouds.yaml with the secrets of its secure.yaml merged in.
type File struct {
	Path   string
	clouds map[string]any
}

// ErrNoFile means that none of the standard places has a clouds.yaml.
var ErrNoFile = errors.New("no clouds.yaml was found")

// Find reads the file that OS_CLIENT_CONFIG_FILE names, or else the first one in the standard places.
// A named file that is missing is an error, since another file might lead to another cloud.
func Find() (*File, error) {
	if named := getenv("OS_CLIENT_CONFIG_FILE"); named != "" {
		return Open(expandHome(named))
	}
	path := firstReadable("clouds", searchPath())
	if path == "" {
		return nil, fmt.Errorf("%w in %s", ErrNoFile, strings.Join(searchPath(), ", "))
	}
	return Open(path)
}

// Open reads one clouds.yaml. Its secure.yaml is the file that OS_CLIENT_SECURE_FILE names, or the
// one beside it, or the first one in the standard places.
func Open(path string) (*File, error) {
	secure := expandHome(getenv("OS_CLIENT_SECURE_FILE"))
	return open(path, cmp.Or(secure, firstReadable("secure", append([]string{filepath.Dir(path)}, searchPath()...))))
}

// OpenAlone reads a clouds.yaml that is not the user's own, and so takes no secure.yaml but the one beside it.
func OpenAlone(path string) (*File, error) {
	return open(path, firstReadable("secure", []string{filepath.Dir(path)}))
}

func open(path, securePath string) (*File, error) {
	clouds, err := section(path, "clouds")
	if err != nil {
		return nil, err
	}
	secrets, err := section(securePath, "clouds")
	if err != nil {
		return nil, err
	}
	for name, secret := range secrets {
		clouds[name] = merge(settingsOf(clouds[name]), settingsOf(secret))
	}
	return &File{Path: path, clouds: clouds}, nil
}

// Names lists the clouds of the file in alphabetical order.
func (f *File) Names() []string { return slices.Sorted(maps.Keys(f.clouds)) }

// section reads one top-level mapping of a file. An empty path gives an empty mapping.
func section(path, name string) (map[string]any, error) {
	if path == "" {
		return map[string]any{}, nil
	}
	all, err := usertext.ReadYAML(path, usertext.LastDuplicateWins)
	if found, ok := all[name].(map[string]any); ok || err != nil {
		return found, err
	}
	return map[string]any{}, nil
}

// searchPath lists the directories that openstacksdk searches, in its order.
func searchPath() []string {
	dirs := []string{"."}
	add := func(base ...string) {
		if dir := filepath.Join(append(base, "openstack")...); base[0] != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	userConfig, _ := os.UserConfigDir()
	home, _ := os.UserHomeDir()
	add(userConfig)
	add(home, ".config")
	add(filepath.SplitList(cmp.Or(getenv("XDG_CONFIG_DIRS"), "/etc/xdg"))[0])
	add("/etc")
	return dirs
}

// firstReadable finds a file by its name without the extension. It returns "" if there is none.
func firstReadable(name string, dirs []string) string {
	for _, dir := range dirs {
		for _, extension := range []string{".yaml", ".yml", ".json"} {
			path := filepath.Join(dir, name+extension)
			f, err := os.Open(path)
			if err == nil {
				f.Close()
			}
			if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
				return path
			}
		}
	}
	return ""
}

func expandHome(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	return path
}

// getenv drops the carriage return that an openrc file with Windows line endings leaves in each value.
func getenv(name string) string { return strings.TrimSuffix(os.Getenv(name), "\r") }
