package guestio

import (
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/httpapi/consoleproxy"
)

// noVNCDir is where Debian's package novnc has its files.
const noVNCDir = "/usr/share/novnc"

// NewProxy returns the WebSocket proxy for the consoles that the service reaches. The caller closes
// the proxy before the service.
func (s *Service) NewProxy(c consoleproxy.Cluster, origins []consoleproxy.Origin) *consoleproxy.Proxy {
	config := consoleproxy.Config{Cluster: c, Dialer: s, NoVNC: noVNC(noVNCDir), Log: s.log}
	return consoleproxy.NewWithOrigins(config, origins)
}

// noVNC gives noVNC's files, or nil when they are not installed.
func noVNC(dir string) fs.FS {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil
	}
	return os.DirFS(dir)
}
