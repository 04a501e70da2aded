package compute

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// fileRequest is one of the files that clients call a server's personality.
type fileRequest struct {
	Path     string `json:"path"`
	Contents string `json:"contents"` // base64
}

var schemaFiles = schema.ArrayOf(schema.Record(map[string]*schema.Schema{
	"path": schema.Text(0, 0), "contents": schema.Text(0, 0).Formatted(formatBase64)}, "path", "contents"), 0)

// files are what the guest is asked to write, as far as the caller's quotas allow it. It learns of them from its config drive.
func (c *call) files(asked []fileRequest) ([]cluster.InjectedFile, error) {
	if len(asked) == 0 {
		return []cluster.InjectedFile{}, nil
	}
	over := func(name cluster.QuotaName, n int) bool {
		limit := c.View.UserLimit(c.Caller.ProjectID(), c.Caller.User.ID, name)
		return limit >= 0 && int64(n) > limit
	}
	if over(cluster.QuotaFiles, len(asked)) {
		return nil, cluster.Errorf(cluster.OverQuota, "Personality file limit exceeded")
	}
	files := make([]cluster.InjectedFile, 0, len(asked))
	for _, f := range asked {
		content, err := decodeBase64(f.Contents)
		switch {
		case err != nil:
			return nil, bad("Personality content for %s cannot be decoded", f.Path)
		case over(cluster.QuotaFilePath, len(f.Path)):
			return nil, cluster.Errorf(cluster.OverQuota, "Personality file path exceeds maximum")
		case over(cluster.QuotaFileContent, len(content)):
			return nil, cluster.Errorf(cluster.OverQuota, "Personality file content exceeds maximum")
		}
		files = append(files, cluster.InjectedFile{Path: f.Path, Content: content})
	}
	return files, nil
}
