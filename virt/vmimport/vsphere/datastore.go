package vsphere

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/vmimport"
)

const (
	maxDescriptor = 1 << 20
	probeAttempts = 3
)

// datastoreFile reads a file of a datastore by ranges.
type datastoreFile struct {
	*describer
	ctx             context.Context
	datastore, path string
	query           string // that names the datastore

	probing  bool // A server error that persists means a lock, and is not waited for.
	failures int  // how many of those it has had
	refused  bool // its last failure was one
}

// open opens the disk whose descriptor has a name such as "[datastore1] web/web.vmdk". A datastore
// does not tell where a thin disk has holes, so all of the disk is read.
func (d *describer) open(ctx context.Context, name string, size int64) (*vmimport.Content, error) {
	return d.file(ctx, name).open(name, size)
}

func (d *describer) file(ctx context.Context, name string) *datastoreFile {
	datastore, file, _ := strings.Cut(strings.TrimPrefix(name, "["), "]")
	return &datastoreFile{describer: d, ctx: ctx, datastore: datastore, path: strings.TrimSpace(file)}
}

// probe reads the first sector of a running machine's disk. ESXi answers with status 500 for a locked file.
func (d *describer) probe(ctx context.Context, name string, size int64) error {
	f := d.file(ctx, name)
	f.probing = true
	_, err := f.open(name, size)
	if err == nil {
		_, err = f.ReadAt(make([]byte, min(size, 512)), 0)
	}
	if err != nil && f.refused {
		return fmt.Errorf("%w (%v)", vmimport.ErrLocked, err)
	}
	return err
}

func (f *datastoreFile) mayPass(err error) bool {
	if !f.probing {
		return isTransient(err)
	}
	if f.refused = hasStatus(err, "500"); f.refused {
		f.failures++
		return f.failures < probeAttempts
	}
	return isTransient(err)
}

func (f *datastoreFile) open(name string, size int64) (*vmimport.Content, error) {
	text, err := f.readDescriptor()
	if err != nil {
		return nil, err
	}
	flat, described, err := vmimport.ParseVMDK(text)
	if err == nil && described != size {
		err = fmt.Errorf("its descriptor says %d bytes instead of %d", described, size)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	f.path = path.Join(path.Dir(f.path), flat)
	return &vmimport.Content{ReaderAt: f, Data: []virt.Extent{{Length: size}}, Close: func() error { return nil }}, nil
}

// readDescriptor also finds out how the source wants its names. vCenter decodes them twice, which
// matters for a few characters.
func (f *datastoreFile) readDescriptor() (text []byte, err error) {
	queries := []string{strings.ReplaceAll(url.Values{"dcPath": {f.datacenter}, "dsName": {f.datastore}}.Encode(), "+", "%20")}
	if strings.ContainsAny(f.datacenter+f.datastore, "+%&") {
		queries = []string{strings.ReplaceAll(queries[0], "%", "%25"), queries[0]}
	}
	for _, f.query = range queries {
		if err = f.get("", func(body io.Reader) (err error) {
			text, err = io.ReadAll(io.LimitReader(body, maxDescriptor))
			return err
		}); err == nil {
			break
		}
	}
	return text, err
}

func (f *datastoreFile) ReadAt(p []byte, offset int64) (int, error) {
	err := f.get(fmt.Sprintf("%d-%d", offset, offset+int64(len(p))-1), func(body io.Reader) error {
		_, err := io.ReadFull(body, p)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// get reads a range of bytes, or with an empty one the whole file.
func (f *datastoreFile) get(byteRange string, read func(io.Reader) error) error {
	err := f.login.retry(f.ctx, f.mayPass, func() error {
		if err := f.getOnce(byteRange, read); err == nil || isTransient(err) {
			return err
		}
		if err := f.logIn(f.ctx); err != nil { // The session may have expired.
			return err
		}
		return f.getOnce(byteRange, read)
	})
	if err != nil { // It is not wrapped, because a reader's io.EOF means the end of the disk.
		return fmt.Errorf("read [%s] %s from %s: %v", f.datastore, f.path, f.login.URL.Host, err)
	}
	return nil
}

func (f *datastoreFile) getOnce(byteRange string, read func(io.Reader) error) error {
	at := url.URL{Scheme: "https", Host: f.login.URL.Host, Path: "/folder/" + f.path, RawQuery: f.query}
	req, err := http.NewRequestWithContext(f.ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return err
	}
	want := http.StatusOK
	if byteRange != "" {
		want = http.StatusPartialContent
		req.Header.Set("Range", "bytes="+byteRange)
	}
	return f.client.Client.Do(f.ctx, req, func(res *http.Response) error {
		if res.StatusCode >= http.StatusBadRequest {
			return &url.Error{Op: req.Method, URL: at.Path, Err: errors.New(res.Status)}
		}
		if res.StatusCode != want || byteRange != "" && !strings.HasPrefix(res.Header.Get("Content-Range"), "bytes "+byteRange+"/") {
			return fmt.Errorf("the answer is %s with the range %q", res.Status, res.Header.Get("Content-Range"))
		}
		return read(res.Body)
	})
}
