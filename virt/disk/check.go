package disk

import "context"

// Check verifies the metadata of a qcow2 file that nothing has open, and frees the clusters that a
// crash has leaked. Any other damage is an error.
func Check(ctx context.Context, path string) error {
	if err := checkSource(path); err != nil {
		return err
	}
	_, err := run(ctx, long, "check", "-q", "-r", "leaks", "-f", string(QCOW2), "--", path)
	return err
}
