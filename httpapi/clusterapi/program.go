package clusterapi

import (
	"fmt"
	"net/http"
	"os"
	"time"
)

var DownloadProgram = httpRoute[None, Bytes]("GET /program", forReaders, classBytes, (*call).sendProgram,
	spec{noBarrier: true, summary: "Download this node's executable, which is also the client"})

// sendProgram serves the executable of this node, which is also the command line client. The link in /proc
// leads to the running release even after an upgrade has replaced its file.
func (c *call) sendProgram() error {
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		return fmt.Errorf("open the program: %w", err)
	}
	defer program.Close()
	c.w.Header().Set("Content-Type", "application/octet-stream")
	c.w.Header().Set("Content-Disposition", `attachment; filename="kilonova"`)
	http.ServeContent(c.w, c.r, "", time.Time{}, program)
	return nil
}
