package clusterapi

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Version 0.2.0 stored a URL with a space at its end, which is part of the prefix of its data.
func TestBackupS3_AChangeKeepsTheMeaningOfAStoredURL(t *testing.T) {
	const stored, shown = "https://s3.example/b/site ", "https://s3.example/b/site%20"
	old := &cluster.BackupS3{URL: stored}
	if got := describeS3(old).URL; got != shown {
		t.Errorf("the URL is shown as %q", got)
	}
	for sent, want := range map[string]string{"": stored, stored: stored, shown: shown} {
		if got, err := (&BackupS3{URL: sent, Region: "north"}).over(old); err != nil || got.URL != want {
			t.Errorf("the URL %q gives %+v, %v", sent, got, err)
		}
	}
}

func TestBackupS3_TurningOnVirtualHostsKeepsTheBucket(t *testing.T) {
	got, err := (&BackupS3{VirtualHosted: true}).over(&cluster.BackupS3{URL: "https://store.example:9000/bucket/site"})
	if err != nil || got.URL != "https://bucket.store.example:9000/site" || !got.VirtualHosted {
		t.Errorf("the location is %+v, %v", got, err)
	}
}
