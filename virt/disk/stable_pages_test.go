package disk

import "testing"

func TestBtrfs_CopiesBuffersOnlyInKernelsWithTheFix(t *testing.T) {
	for release, want := range map[string]bool{"6.1.0-41-amd64": false, "6.12.57+deb13-amd64": false, "6.12.117+deb13-amd64": true,
		"6.14.11-4-pve": false, "6.15-rc1": true, "7.0.0": true, "": false} {
		if btrfsCopiesBuffers(parseRelease(release)) != want {
			t.Errorf("%q has the fix: %t", release, !want)
		}
	}
}
