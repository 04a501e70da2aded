package clusterapi

import (
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// sendProgram serves the executable of this node, which is also the command line client. The link in /proc
// leads to the running release even after an upgrade has replaced its file.
func (s *server) sendProgram(w http.ResponseWriter, r *http.Request) {
	if _, _, err := s.scope(r); err != nil {
		rest.NovaErrors.Fail(w, r, err)
		return
	}
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		rest.NovaErrors.Fail(w, r, fmt.Errorf("open the program: %w", err))
		return
	}
	defer program.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="kilonova"`)
	http.ServeContent(w, r, "", time.Time{}, program)
}
