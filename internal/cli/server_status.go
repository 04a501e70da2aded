package cli

import "cmp"

// serverStatus is Nova's status of a server. A terminal shows it in plain words. Pipes, CSV and JSON
// keep Nova's, on which scripts rely.
type serverStatus string

// shortStatuses replace those of plainStates that are too long for a table.
var shortStatuses = map[serverStatus]string{statusMoved: "awaiting confirmation", "SOFT_DELETED": "in recycle bin"}

func (s serverStatus) plain() string { return cmp.Or(shortStatuses[s], plainState(string(s))) }

// cell is a value as the printer's reader should see it.
func (p printer) cell(v any) string {
	if status, ok := v.(serverStatus); ok && p.width > 0 {
		v = status.plain()
	}
	return cell(v)
}
