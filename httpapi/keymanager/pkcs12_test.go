package keymanager

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A file whose MAC would take centuries to check is refused, and its process is gone by then.
func TestDecodeInTime_EndsAFileWithEndlessIterations(t *testing.T) {
	testenv.Slow(t)
	var file struct {
		Version  int
		AuthSafe struct {
			Type    asn1.ObjectIdentifier
			Content []byte `asn1:"tag:0,explicit"`
		}
		MAC struct {
			Digest struct {
				Algorithm pkix.AlgorithmIdentifier
				Value     []byte
			}
			Salt       []byte
			Iterations int64
		}
	}
	file.Version, file.AuthSafe.Type = 3, asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	file.MAC.Digest.Algorithm.Algorithm, file.MAC.Salt, file.MAC.Iterations = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}, []byte("salt"), 1<<62
	var request KeyPairs
	data, err := asn1.Marshal(file)
	if err == nil {
		_, err = request.decodeInTime(t.Context(), data)
	}
	if err == nil || !strings.Contains(err.Error(), "takes too long") {
		t.Errorf("the result is %v", err)
	}
	if _, err := request.decodeInTime(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "takes too long") {
		t.Errorf("the request's next file got more time: %v", err)
	}
}
