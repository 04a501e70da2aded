package repository

// A manifest may come from another cluster, and a small file can expand to maxRecordBytes.
const (
	// listWorkers is the number of manifests that ListExcept reads at a time.
	listWorkers = 2

	// maxListEntries limits the entries of all lists in a manifest and its description. Two bytes of JSON can
	// become a record of hundreds. The largest disk has 16,384.
	maxListEntries = 500_000
)

// listEntries counts the commas that separate the entries of arrays in a JSON text, which need not be valid.
func listEntries(text []byte) (n int) {
	var open []byte
	for i, quoted := 0, false; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '[' || c == '{':
			open = append(open, c)
		case len(open) == 0:
		case c == ']' || c == '}':
			open = open[:len(open)-1]
		case c == ',' && open[len(open)-1] == '[':
			n++
		}
	}
	return n
}
