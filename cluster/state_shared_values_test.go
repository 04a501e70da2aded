package cluster

import (
	"bytes"
	"testing"
	"unsafe"
)

// The snapshot has more instances than one batch of the loader holds.
func TestReadState_SharesValuesAndChangesNone(t *testing.T) {
	before := large(t, 2*loadBatchRecords+1).View()
	var snapshot bytes.Buffer
	if _, err := before.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	s, err := readStateWith(&snapshot, func(decode func()) { go decode() })
	if err != nil {
		t.Fatal(err)
	}
	after := s.View()
	if err := after.Verify(); err != nil || after.Hash() != before.Hash() {
		t.Errorf("the state has changed: %v", err)
	}
	copies := map[*byte]bool{}
	for in := range after.Instances() {
		copies[unsafe.StringData(string(in.Project))] = true
	}
	if len(copies) > 3 { // one for each batch
		t.Errorf("the instances have %d copies of their project's ID", len(copies))
	}
}
