package main

import "testing"

// The count must see each chunk that a backup stores or looks up, or its figure would prove nothing.
func TestCountRequests_SeesEveryChunk(t *testing.T) {
	const chunks = 40
	counts, err := countRequests(t.Context(), t.TempDir(), chunks)
	if err != nil || counts[0] < 2*chunks || counts[1] >= chunks || counts[2] < chunks {
		t.Errorf("the full, the trusting and the checking backup make %v requests: %v", counts, err)
	}
	t.Log(counts)
}
