package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/unpack"
)

var backupFileColumns = []column[clusterapi.BackupFile]{
	{"Name", "name", func(f clusterapi.BackupFile) any { return f.Name }},
	{"Type", "type", func(f clusterapi.BackupFile) any { return f.Type }},
	{"Size", "size_bytes", func(f clusterapi.BackupFile) any { return bytesSize(f.SizeBytes) }},
	{"Mode", "mode", func(f clusterapi.BackupFile) any { return f.Mode }},
	{"Modified", "modified", func(f clusterapi.BackupFile) any { return timeOrZero(f.Modified) }},
}

var backupFileSystemColumns = []column[clusterapi.BackupFile]{
	{"Path", "path", func(f clusterapi.BackupFile) any { return f.Path }},
	{"Type", "type", func(f clusterapi.BackupFile) any { return f.FileSystem.Type }},
	{"Label", "label", func(f clusterapi.BackupFile) any { return f.FileSystem.Label }},
	{"Size", "size_bytes", func(f clusterapi.BackupFile) any { return bytesSize(f.SizeBytes) }},
	{"Disk", "disk", func(f clusterapi.BackupFile) any { return f.FileSystem.Disk }},
	{"Problem", "problem", func(f clusterapi.BackupFile) any { return f.FileSystem.Problem }},
}

func newBackupFilesCommand() *cobra.Command {
	var to string
	cmd := clusterCommand("files BACKUP [PATH]", "List or download the files in a backup", cobra.RangeArgs(1, 2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if to != "" && len(args) == 1 {
			return errors.New("--to needs the PATH of the file or folder to download")
		}
		b, err := l.findBackup(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		path := clusterapi.ListFiles.At(b.ID).Path
		if to != "" {
			path = clusterapi.DownloadFile.At(b.ID).Path
		}
		res, err := l.openBackupFiles(cmd.Context(), cmd.ErrOrStderr(), path+"?"+url.Values{"path": args[1:]}.Encode())
		if err != nil {
			return err
		}
		defer res.Body.Close()
		switch to {
		case "":
			return l.printBackupFiles(res.Body)
		case "-":
			return copyDownload(cmd.OutOrStdout(), res)
		}
		return l.saveDownload(res, to)
	})
	cmd.Long = `List the files in a backup of a server or a volume, or download a file or a folder with --to.

Without PATH, it lists the file systems. A path begins with the name of one of them, such as /sda1.
The node reads the backup in a small VM, so the first request takes longer than the next ones.

A download never overwrites anything. It leaves out devices, and symbolic links that lead out of the
folder, and then fails with a list of them. "--to -" writes a file, or a complete tar archive of a
folder, to standard output.`
	cmd.Example = `  kilonova backup files nightly
  kilonova backup files nightly /sda1/etc
  kilonova backup files nightly /sda1/etc/nginx --to restored`
	cmd.Flags().StringVar(&to, "to", "", "download PATH into this directory, or to standard output with -")
	return cmd
}

// openBackupFiles sends a request that may have to wait for a VM, and says so if it does.
func (l *clusterClient) openBackupFiles(ctx context.Context, notes io.Writer, path string) (*http.Response, error) {
	said := make(chan struct{})
	timer := time.AfterFunc(client.NoticeDelay, func() {
		defer close(said)
		printLine(notes, "Waiting for the node to read the backup. The first request can take a few minutes.")
	})
	defer func() {
		if !timer.Stop() {
			<-said
		}
	}()
	return l.Open(client.SendOnce(ctx), http.MethodGet, path, nil)
}

func (l *clusterClient) printBackupFiles(body io.Reader) error {
	var files clusterapi.BackupFiles
	if err := json.NewDecoder(body).Decode(&files); err != nil {
		return err
	}
	switch {
	case files.File.Path == "/":
		return printList(l.out, backupFileSystemColumns, files.Entries)
	case !files.File.IsFolder():
		files.Entries = []clusterapi.BackupFile{files.File}
	}
	return printList(l.out, backupFileColumns, files.Entries)
}

// maxListedSkips is how many of the entries that a download left out are named.
const maxListedSkips = 50

func (l *clusterClient) saveDownload(res *http.Response, dir string) error {
	_, disposition, err := mime.ParseMediaType(res.Header.Get("Content-Disposition"))
	if err != nil {
		return fmt.Errorf("read the name of the download: %w", err)
	}
	name := disposition["filename"]
	var skipped []string
	if res.Header.Get("Content-Type") == clusterapi.ArchiveType {
		name = strings.TrimSuffix(name, ".tar")
		skipped, err = unpack.Folder(dir, name, downloadBody{res.Body})
	} else {
		modified, _ := http.ParseTime(res.Header.Get("Last-Modified"))
		err = unpack.File(dir, name, modified, downloadBody{res.Body})
	}
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", err)
	}
	saved := filepath.Join(dir, name)
	l.out.say("Saved %s.", saved)
	if err := l.out.result(map[string]any{"path": saved, "skipped": append([]string{}, skipped...)}); err != nil || len(skipped) == 0 {
		return err
	}
	return fmt.Errorf("the folder was saved without these entries (the archive of `--to -` includes links and devices):%s", listSkipped(skipped))
}

func copyDownload(w io.Writer, res *http.Response) error {
	if res.Header.Get("Content-Type") != clusterapi.ArchiveType {
		_, err := io.Copy(w, downloadBody{res.Body})
		return err
	}
	placeholders, err := unpack.Copy(w, downloadBody{res.Body})
	if err == nil && len(placeholders) > 0 {
		return fmt.Errorf("the archive has dead links in place of these entries:%s", listSkipped(placeholders))
	}
	return err
}

func listSkipped(skipped []string) string {
	if more := len(skipped) - maxListedSkips; more > 0 {
		skipped = append(skipped[:maxListedSkips], fmt.Sprintf("and %d more", more))
	}
	return indented(skipped)
}

// downloadBody explains the error of a download that breaks off.
type downloadBody struct{ io.Reader }

func (b downloadBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("the download broke off (%w); the backup's events give the reason, such as a damaged file system", err)
	}
	return n, err
}
