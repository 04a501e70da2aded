package store

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

var errWebPage = errors.New("the address answers with a web page, so it is not an S3 server: give that of the S3 API, not of a console")

// pageWatch notices web pages, which the client takes for empty lists, or for objects with flawed headers. An object
// may have any type, so there it only remembers what the last answer was.
type pageWatch struct {
	http.RoundTripper
	last atomic.Bool
}

func (w *pageWatch) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := w.RoundTripper.RoundTrip(r)
	isPage := err == nil && res.StatusCode == http.StatusOK && strings.HasPrefix(res.Header.Get("Content-Type"), "text/html")
	if w.last.Store(isPage); !isPage || !r.URL.Query().Has("list-type") && !r.URL.Query().Has("versions") {
		return res, err
	}
	body := bufio.NewReader(res.Body)
	if head, _ := body.Peek(512); !bytes.Contains(head, []byte("<List")) { // A server may only label its XML wrongly.
		res.Body.Close()
		return nil, errWebPage
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{body, res.Body}
	return res, nil
}
