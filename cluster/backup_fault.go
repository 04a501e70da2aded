package cluster

import (
	"net/url"
	"path"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var urlInFault = lazyregexp.New(`https?://[^\s"]*[^\s".,:;]`)

// backupFault returns the text of a backup's fault. The project's members read it, also in events, so
// it omits the location of the target. The node's log has the whole error.
func (t *tables) backupFault(b *Backup, text string) string {
	const hidden = "<target>"
	switch target, ok := t.backupTargets.Get(b.Target); {
	case !ok || b.Project == "":
	case target.S3 == nil:
		text = strings.ReplaceAll(text, path.Clean(target.Dir), hidden)
	default:
		text = urlInFault.ReplaceAllLiteralString(text, hidden)
		for _, location := range []string{target.S3.URL, target.S3.Proxy} {
			if u, err := url.Parse(location); err == nil && u.Hostname() != "" {
				text = strings.NewReplacer(u.Host, hidden, u.Hostname(), hidden).Replace(text)
			}
		}
	}
	return eventText(text, maxBackupFault)
}
