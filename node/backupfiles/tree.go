package backupfiles

import (
	"cmp"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/unpack"
)

const (
	maxEntries  = 10_000
	listTimeout = 5 * time.Minute
)

// found is a path after its symbolic links were followed.
type found struct {
	clusterapi.BackupFile
	path  string // as the user gave it
	inner string // within the mounted file system
	limit int64  // of a download, in bytes
}

// find mounts the file system of a path, and looks the path up.
func (v *vm) find(text string) (f found, err error) {
	if f.path, err = parsePath(text); err != nil {
		return f, err
	}
	if f.path == "/" {
		f.Path, f.Type = "/", clusterapi.FileTypeFolder
		return f, nil
	}
	name, rest, _ := strings.Cut(f.path[1:], "/")
	system := v.fileSystem(name)
	if system == nil {
		return f, errNoPath(f.path)
	}
	if err := v.mount(system); err != nil {
		return f, err
	}
	f.limit = 2*system.entry.SizeBytes + 64<<20 // Archive headers and holes take no space on the disk.
	if rest == "" {
		f.BackupFile, f.inner = system.entry, "/"
		return f, nil
	}
	if f.inner, err = v.fish.text("realpath", "/"+rest); err != nil {
		return f, cmp.Or(v.checkPlaceholders(name, rest), v.checkLink(f.path, rest, err), err)
	}
	f.inner = path.Clean("/" + f.inner)
	out, err := v.fish.text("lstatns", f.inner)
	f.BackupFile = named(append(parseStats(out), clusterapi.BackupFile{})[0], f.path)
	return f, err
}

// checkLink names the target of a path that could not be followed, if the path is a link to nothing.
func (v *vm) checkLink(full, rest string, cause error) error {
	if message, _ := cause.(commandError); !message.endsWith("No such file or directory") {
		return nil
	}
	if target := v.linkTarget("/" + rest); target != "" {
		return cluster.Errorf(cluster.NotFound, "%.200s is a link to %.200s, which its file system does not have.", escape(full), target)
	}
	return nil
}

// linkTarget returns where a link points, or "" if that cannot be read.
func (v *vm) linkTarget(inner string) string {
	target, err := v.fish.text("readlink", inner)
	if err != nil {
		return ""
	}
	return escape(target)
}

// checkPlaceholders fails if a path leads to or through a file that ntfs-3g shows as a dead link.
func (v *vm) checkPlaceholders(system, rest string) error {
	inner := ""
	for name := range strings.SplitSeq(rest, "/") {
		inner += "/" + name
		target, err := v.fish.text("readlink", inner)
		if err == nil && unpack.IsPlaceholder(target) {
			return cluster.Errorf(cluster.Conflict, "%.200s %s.", escape("/"+system+inner), unpack.PlaceholderAdvice)
		}
		if message, _ := err.(commandError); err != nil && !message.endsWith("Invalid argument") { // That one says that it is no link.
			break
		}
	}
	return nil
}

func named(f clusterapi.BackupFile, p string) clusterapi.BackupFile {
	f.Name, f.Path, f.Type = escape(path.Base(p)), escape(p), cmp.Or(f.Type, clusterapi.FileTypeOther)
	return f
}

// List implements clusterapi.BackupTree.
func (v *vm) List(text string) (clusterapi.BackupFile, []clusterapi.BackupFile, error) {
	f, err := v.find(text)
	var entries []clusterapi.BackupFile
	switch {
	case err != nil:
	case f.path == "/":
		for _, system := range v.fileSystems {
			entries = append(entries, system.entry)
		}
	case f.IsFolder():
		entries, err = v.readFolder(f)
	}
	return f.BackupFile, entries, v.explain(f.path, err)
}

func (v *vm) readFolder(f found) (entries []clusterapi.BackupFile, err error) {
	deadline := time.Now().Add(listTimeout)
	var out string
	err = v.watchDamage(func() (err error) {
		out, err = v.fish.text("ls0", f.inner, "-")
		return err
	})
	if err == errTooMuch || strings.Count(out, "\x00") > maxEntries {
		return nil, cluster.Errorf(cluster.Conflict,
			"%.200s has more than %d entries. Download the whole folder, or give the path of a file in it.", f.Path, maxEntries)
	}
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(strings.Split(out, "\x00"), func(name string) bool { return !validName(name) })
	slices.Sort(names)
	for names = slices.Compact(names); len(names) > 0; {
		if time.Now().After(deadline) {
			return nil, cluster.Errorf(cluster.Conflict, "%.200s could not be listed within %v.", f.Path, listTimeout)
		}
		stats, err := v.statSome(f.inner, names)
		if err != nil {
			return nil, err
		}
		for i, stat := range stats {
			if stat.Type == clusterapi.FileTypeLink {
				stat.Target = v.linkTarget(path.Join(f.inner, names[i]))
			}
			entries = append(entries, named(stat, f.path+"/"+names[i]))
		}
		names = names[len(stats):]
	}
	return entries, nil
}

// statSome describes the first names of a folder, as many as fit into a command, and at least one.
func (v *vm) statSome(folder string, names []string) ([]clusterapi.BackupFile, error) {
	var list []string
	room := maxLineBytes - len(quote(folder)) - len("-lstatnslist   ")
	for _, name := range names {
		// The syntax of guestfish's lists cannot express every name with these characters.
		if room -= len(quote(name)) + 2; room < 0 || strings.ContainsAny(name, `'\`) {
			break
		}
		list = append(list, "'"+name+"'")
	}
	command, args := "lstatnslist", []string{folder, strings.Join(list, " ")}
	if len(list) == 0 {
		command, args = "lstatns", []string{path.Join(folder, names[0])}
	}
	out, err := v.fish.text(command, args...)
	if _, failed := err.(commandError); err != nil && !failed && err != errLongLine {
		return nil, err
	}
	stats := make([]clusterapi.BackupFile, max(1, len(list)))
	copy(stats, parseStats(out))
	return stats, nil
}

// parseStats reads the output of lstatns or lstatnslist.
func parseStats(out string) (files []clusterapi.BackupFile) {
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if key == "st_dev" && len(files) < maxEntries {
			files = append(files, clusterapi.BackupFile{})
		}
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n <= 0 || len(files) == 0 {
			continue
		}
		switch f := &files[len(files)-1]; key {
		case "st_mode":
			f.Type, f.Mode = fileTypes[n&syscall.S_IFMT], fs.FileMode(n).Perm().String()[1:]
		case "st_size":
			if f.Type == clusterapi.FileTypeFile {
				f.SizeBytes = n
			}
		case "st_mtime_sec":
			f.Modified = new(time.Unix(min(n, lastSecond), 0).UTC())
		}
	}
	return files
}

// lastSecond is the end of the year 9999, after which a time has no form in JSON.
const lastSecond = 253402300799

var fileTypes = map[int64]string{
	syscall.S_IFREG: clusterapi.FileTypeFile, syscall.S_IFDIR: clusterapi.FileTypeFolder, syscall.S_IFLNK: clusterapi.FileTypeLink,
}

// Open implements clusterapi.BackupTree.
func (v *vm) Open(text string) (clusterapi.BackupFile, func(io.Writer) error, error) {
	f, err := v.find(text)
	switch {
	case err != nil:
	case f.path == "/":
		err = cluster.Errorf(cluster.Invalid, "A download needs the path of a file system, or of a file or folder in one.")
	case !f.IsFolder() && f.Type != clusterapi.FileTypeFile:
		err = cluster.Errorf(cluster.Invalid, "%.200s is neither a regular file nor a folder.", f.Path)
	case f.Type == clusterapi.FileTypeFile && f.SizeBytes > f.limit:
		err = errTooMuch
	}
	return f.BackupFile, func(w io.Writer) error { return v.explain(f.path, v.download(f, w)) }, v.explain(f.path, err)
}

func (v *vm) download(f found, w io.Writer) error {
	deadline := time.Now().Add(lifetime(f.limit))
	if f.IsFolder() {
		return v.watchDamage(func() error {
			return v.fish.run(&limitedWriter{w, f.limit}, deadline, "tar-out", f.inner, "-", "numericowner:true")
		})
	}
	out := &limitedWriter{w, f.SizeBytes}
	err := v.fish.run(out, deadline, "download", f.inner, "-")
	if err == nil && out.left > 0 {
		return commandError("the file is shorter than its size")
	}
	return err
}
