package vsphere

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/vmimport"
	"github.com/kilonova/kilonova/virt"
)

const (
	maxDescriptor = 1 << 20
	readAttempts  = 3
)

// datastoreFile reads a file of a datastore by ranges.
type datastoreFile struct {
	*describer
	ctx             context.Context
	datastore, path string
}

// open opens the disk whose descriptor has a name such as "[datastore1] web/web.vmdk". A datastore
// does not tell where a thin disk has holes, so all of the disk is read.
func (d *describer) open(ctx context.Context, name string, size int64) (*vmimport.Content, error) {
	datastore, file, _ := strings.Cut(strings.TrimPrefix(name, "["), "]")
	f := &datastoreFile{d, ctx, datastore, strings.TrimSpace(file)}
	var text []byte
	err := f.get("", func(body io.Reader) (err error) {
		text, err = io.ReadAll(io.LimitReader(body, maxDescriptor))
		return err
	})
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

// get reads a range of bytes, or with an empty one the whole file. It tries several times.
func (f *datastoreFile) get(byteRange string, read func(io.Reader) error) (err error) {
	for attempt := 1; ; attempt++ {
		if err = f.getOnce(byteRange, read); err == nil {
			return nil
		}
		if attempt == readAttempts || !backoff.Sleep(f.ctx, time.Duration(attempt)*time.Second) {
			return fmt.Errorf("read [%s] %s from %s: %v", f.datastore, f.path, f.login.URL.Host, err)
		}
		_ = f.logIn(f.ctx) // The next attempt reports what is wrong.
	}
}

func (f *datastoreFile) getOnce(byteRange string, read func(io.Reader) error) error {
	at := url.URL{Scheme: "https", Host: f.login.URL.Host, Path: "/folder/" + f.path,
		RawQuery: strings.ReplaceAll(url.Values{"dcPath": {f.datacenter}, "dsName": {f.datastore}}.Encode(), "+", "%20")}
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
		if res.StatusCode != want || byteRange != "" && !strings.HasPrefix(res.Header.Get("Content-Range"), "bytes "+byteRange+"/") {
			return fmt.Errorf("the answer is %s with the range %q", res.Status, res.Header.Get("Content-Range"))
		}
		return read(res.Body)
	})
}
