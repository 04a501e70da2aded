package importer

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
)

// ifInRecycleBin returns words to follow the name of a server's port, or "" if the server is not in
// the recycle bin or that cannot be read.
func (b *Batch) ifInRecycleBin(ctx context.Context, id string) string {
	if id == "" {
		return ""
	}
	kept, _ := b.ListInstances(ctx, url.Values{"status": {"SOFT_DELETED"}, "q": {id}, "all_projects": {strconv.FormatBool(b.IsAdmin())}})
	if len(kept) != 1 {
		return ""
	}
	return fmt.Sprintf(` of the server %q, which is in the recycle bin. "kilonova recycle-bin erase %s" frees it`, kept[0].Name, id)
}

// quotaInRecycleBin returns a sentence to follow a refusal for the project's quota, or "".
func (b *Batch) quotaInRecycleBin(ctx context.Context) string {
	kept, _ := b.ListInstances(ctx, url.Values{"status": {"SOFT_DELETED"}}) // The refusal stands without it.
	if len(kept) == 0 {
		return ""
	}
	more := ""
	if len(kept) > 1 {
		more = fmt.Sprintf(", as do %d more", len(kept)-1)
	}
	return fmt.Sprintf(` The server %q in the recycle bin still holds quota%s. "kilonova recycle-bin erase %s" frees it.`, kept[0].Name, more, kept[0].ID)
}
