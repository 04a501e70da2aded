// Package supportbundle collects what is needed to diagnose one host into a tar.gz archive.
//
// It reads only the files, commands and routes that sources.go lists, none of which is a store of secrets,
// and it redacts what looks like one all the same. It needs neither a quorum nor a running node.
package supportbundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/abandon"
)

const (
	// maxEntry limits each entry to its end, in bytes.
	maxEntry = 8 << 20

	// sourceTimeout limits each source. A host that needs a bundle may have a hung disk or libvirt.
	sourceTimeout = 20 * time.Second
	atOnce        = 8
)

// Config says where the host's node is.
type Config struct {
	DataDir string
	Version string

	// Socket sends requests to the node's local socket, whatever their host.
	Socket *http.Client
}

// source is one entry of the archive.
type source struct {
	name string
	read func(context.Context) ([]byte, error)
}

// Write writes the archive, whose entries are in one folder. A source that fails is named in its
// entry missing.txt.
func Write(ctx context.Context, to io.Writer, folder string, c Config) error {
	sources := c.sources(ctx)
	texts, errs := make([][]byte, len(sources)), make([]error, len(sources))
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, s := range sources {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
			defer cancel()
			read := make(chan []byte, 1)
			errs[i] = abandon.On(ctx, func() error {
				text, err := s.read(ctx)
				read <- text
				return err
			})
			if len(read) > 0 {
				texts[i] = <-read
			}
			return nil
		})
	}
	if err := errors.Join(group.Wait(), ctx.Err()); err != nil {
		return err
	}
	zipped := gzip.NewWriter(to)
	archive := tar.NewWriter(zipped)
	add := func(name string, text []byte) error {
		text = Redact(text)
		err := archive.WriteHeader(&tar.Header{Name: path.Join(folder, name), Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()})
		if err == nil {
			_, err = archive.Write(text)
		}
		return err
	}
	var missing bytes.Buffer
	for i, s := range sources {
		if errs[i] != nil {
			fmt.Fprintf(&missing, "%s: %v\n", s.name, errs[i])
		}
		if len(texts[i]) > 0 {
			if err := add(s.name, texts[i]); err != nil {
				return err
			}
		}
	}
	return errors.Join(add("missing.txt", missing.Bytes()), archive.Close(), zipped.Close())
}

// Name returns the name of a host's bundle, without an extension.
func Name(now time.Time) string {
	host, _ := os.Hostname() // The name is complete without it.
	return "kilonova-support-" + filepath.Base(host) + now.UTC().Format("-20060102-150405")
}

// tail keeps the end of a text, from the beginning of a line.
func tail(text []byte) []byte {
	if len(text) > maxEntry {
		_, text, _ = bytes.Cut(text[len(text)-maxEntry:], []byte("\n"))
	}
	return text
}

func file(name, path string) source {
	return source{name, func(context.Context) ([]byte, error) {
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		defer f.Close()
		_, _ = f.Seek(-maxEntry-1, io.SeekEnd) // That fails for a shorter file, which is read whole.
		text, err := io.ReadAll(io.LimitReader(f, 2*maxEntry))
		return tail(text), err
	}}
}

func files(folder, pattern string) (all []source) {
	paths, _ := filepath.Glob(pattern) // The patterns are valid.
	for _, p := range paths {
		all = append(all, file(path.Join(folder, filepath.Base(p)), p))
	}
	return all
}

func command(name, line string, more ...string) source {
	return source{name, func(ctx context.Context) ([]byte, error) {
		args := append(strings.Fields(line), more...)
		out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
		return tail(out), err
	}}
}

// route reads the node's last known state, which needs no quorum.
func (c Config) route(name, path string) source {
	return source{name, func(ctx context.Context) ([]byte, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node"+path, nil)
		if err != nil {
			return nil, err
		}
		req.Header.Set("X-Kilonova-Consistency", "stale")
		res, err := c.Socket.Do(req)
		if err != nil {
			return nil, err
		}
		defer res.Body.Close()
		text, err := io.ReadAll(io.LimitReader(res.Body, maxEntry))
		if err == nil && res.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", res.Status, bytes.TrimSpace(text))
		}
		return text, err
	}}
}
