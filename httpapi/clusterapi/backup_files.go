package clusterapi

import (
	"bufio"
	"context"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// BackupBrowser reads the file systems in backups. Its errors are meant for the user.
type BackupBrowser interface {
	// Browse calls use with the files of a backup, which may take minutes to open. It limits how
	// many calls wait at a time.
	Browse(ctx context.Context, view *cluster.View, b *cluster.Backup, use func(BackupTree) error) error
}

// BackupTree is the files of one backup. Its root folder has an entry for each file system. Both
// List and Open follow symbolic links, but never out of their file system.
type BackupTree interface {
	// List describes a path, and its entries if it is a folder.
	List(path string) (BackupFile, []BackupFile, error)

	// Open describes a file or a folder. write writes the file's content, or a tar archive of the folder.
	Open(path string) (f BackupFile, write func(io.Writer) error, err error)

	// ReadBytes returns how much of the backup's data was read since it was opened.
	ReadBytes() int64
}

// The values of BackupFile.Type.
const (
	FileTypeFileSystem = "filesystem"
	FileTypeFolder     = "folder"
	FileTypeFile       = "file"
	FileTypeLink       = "link"
	FileTypeOther      = "other" // a device, a socket, a pipe, or an entry that cannot be read
)

// ArchiveType is the media type of a folder's download.
const ArchiveType = "application/x-tar"

// BackupFile is a file, a folder or a file system in a backup. In Name and Path, backslashes and
// bytes that are not printable UTF-8 are written as \xNN. Requests take paths in the same form.
type BackupFile struct {
	Name       string            `json:"name"`
	Path       string            `json:"path"`
	Type       string            `json:"type"`
	SizeBytes  int64             `json:"size_bytes"` // of a file or a file system
	Mode       string            `json:"mode"`       // such as "rw-r--r--"
	Modified   *time.Time        `json:"modified"`
	FileSystem *BackupFileSystem `json:"filesystem,omitempty"`
	Target     string            `json:"target,omitempty"` // where a link points
}

// IsFolder reports whether f can have entries.
func (f BackupFile) IsFolder() bool { return f.Type == FileTypeFolder || f.Type == FileTypeFileSystem }

// BackupFileSystem is what a disk, a partition or a logical volume holds.
type BackupFileSystem struct {
	Type    string `json:"type"` // as blkid names it; empty if it is unknown
	Label   string `json:"label"`
	Disk    string `json:"disk"`    // the name of one of the backup's disks; empty for a logical volume
	Problem string `json:"problem"` // why it cannot be opened, such as encryption
}

// BackupFiles is a path in a backup, with its entries if it is a folder.
type BackupFiles struct {
	File      BackupFile   `json:"file"`
	Entries   []BackupFile `json:"entries"`
	ReadBytes int64        `json:"read_bytes"` // of the backup's data, since this node opened it
}

// browse checks that the caller may read the files of the request's backup, and calls use.
func (c *call) browse(path string, use func(BackupTree) error) error {
	rest.AuditRead(c.r)
	rest.AuditDetail(c.r, "path "+path)
	if !c.admin {
		if err := rest.CallerFrom(c.r.Context()).RequireMember(); err != nil {
			return err
		}
	}
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	switch {
	case err != nil:
		return err
	case b.Kind == cluster.BackupOfCluster:
		return cluster.Errorf(cluster.Invalid, "A backup of the cluster state has no files.")
	case b.Status != cluster.BackupAvailable && b.Status != cluster.BackupRestoring:
		return cluster.Errorf(cluster.Conflict, "The files of a backup cannot be read while its status is %s.", b.Status)
	case c.Files == nil:
		return cluster.Errorf(cluster.Unsupported, "This node cannot read files from backups.")
	}
	return rest.WaitOutside(c.r, func() error { return c.Files.Browse(c.r.Context(), c.view, b, use) })
}

var ListFiles = route("GET /backups/{backup}/files?path", forMembers, classSlow, (*call).listFiles,
	spec{routerChecks: forReaders, summary: "List files in a backup", doc: "../operations/restore.md#api"})

func (c *call) listFiles() (BackupFiles, error) {
	var out BackupFiles
	path := c.r.URL.Query().Get("path")
	err := c.browse(path, func(tree BackupTree) (err error) {
		out.File, out.Entries, err = tree.List(path)
		out.Entries, out.ReadBytes = append([]BackupFile{}, out.Entries...), tree.ReadBytes()
		return err
	})
	return out, err
}

// downloadBuffer is how much of a download is held back. An error within the first part of that size
// still gets an error response, and a download that fails never gets its last byte.
const downloadBuffer = 1 << 20

var DownloadFile = httpRoute[None, Bytes]("GET /backups/{backup}/download?path&ticket", forMembers, classSlow, (*call).downloadFile,
	spec{media: "*/*", routerChecks: forReaders,
		summary: "Download a file or a folder from a backup", doc: "../operations/restore.md#api"})

func (c *call) downloadFile() error {
	path := c.r.URL.Query().Get("path")
	out := &attachment{w: c.w}
	err := c.browse(path, func(tree BackupTree) error {
		file, write, err := tree.Open(path)
		if err != nil {
			return err
		}
		out.file = file
		buffered := bufio.NewWriterSize(out, downloadBuffer)
		if err := write(buffered); err != nil {
			return err
		}
		out.begin()
		err = buffered.Flush()
		out.complete = err == nil
		return err
	})
	switch {
	case out.complete:
		return nil
	case out.begun:
		rest.AuditDetail(c.r, "path "+path+", which broke off: "+err.Error())
		panic(http.ErrAbortHandler) // Closing the connection tells the client that this is not the end.
	}
	return err
}

// attachment sends the headers of a download with its first bytes. They keep a browser from
// displaying a guest's file as a page of this origin.
type attachment struct {
	w               http.ResponseWriter
	file            BackupFile
	begun, complete bool
}

func (a *attachment) begin() {
	if a.begun {
		return
	}
	a.begun = true
	h, name := a.w.Header(), a.file.Name
	if a.file.IsFolder() {
		name += ".tar"
		h.Set("Content-Type", ArchiveType)
	} else {
		h.Set("Content-Type", "application/octet-stream")
		h.Set("Content-Length", strconv.FormatInt(a.file.SizeBytes, 10))
	}
	if a.file.Modified != nil {
		h.Set("Last-Modified", a.file.Modified.Format(http.TimeFormat))
	}
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	h.Set("Content-Security-Policy", "sandbox")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	a.w.WriteHeader(http.StatusOK)
}

func (a *attachment) Write(p []byte) (int, error) {
	a.begin()
	return a.w.Write(p)
}
