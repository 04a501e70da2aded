package volume

import (
	"encoding/base64"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

func FuzzDecodeBackupRecord(f *testing.F) {
	f.Add([]byte(`{"id":"0F8FAD5B-D9CB-469F-A165-70867728950E","repository":"r","manifest":"m"}`))
	f.Add([]byte(`{"id":null}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := decodeBackupRecord(base64.StdEncoding.EncodeToString(data))
		if err == nil && (!rest.IsUUID(r.ID) || r.Manifest == "" || r.Repository == "") {
			t.Errorf("accepted %+v", r)
		}
	})
}
