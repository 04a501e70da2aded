package client

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/internal/durable"
)

// nodeCache is what commands remember about one auth_url. It holds no secret. The cache only adds
// candidates, so a file that cannot be read or written is ignored.
type nodeCache struct {
	Nodes []string `json:"nodes"`

	// Fallback is the node to start with until the given time, because another one has failed.
	Fallback route     `json:"fallback,omitzero"`
	Until    time.Time `json:"until,omitzero"`
}

func nodeCachePath(host string) string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	sum := sha256.Sum256([]byte(host))
	return filepath.Join(dir, "kilonova", fmt.Sprintf("nodes-%x.json", sum[:8]))
}

func readNodeCache(path string) nodeCache {
	var c nodeCache
	if b, err := os.ReadFile(path); err != nil || json.Unmarshal(b, &c) != nil {
		return nodeCache{}
	}
	c.Nodes = apiAddresses(c.Nodes)
	return c
}

func (c nodeCache) write(path string) {
	if b, err := json.Marshal(c); err == nil && path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = durable.Replace(path, append(b, '\n'))
	}
}
