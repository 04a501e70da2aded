package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A body of unknown length must arrive as it is, and not as the JSON of its reader.
func TestConn_StreamsAReader(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		kind := r.Header.Get("Content-Type")
		if err != nil || string(body) != "a disk" || kind != "application/octet-stream" {
			t.Errorf("the server got %q as %s: %v", body, kind, err)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	conn := Conn{Base: server.URL, HTTP: server.Client()}
	if err := conn.Call(t.Context(), http.MethodPut, "/file", io.MultiReader(strings.NewReader("a disk")), nil); err != nil {
		t.Error(err)
	}
}
