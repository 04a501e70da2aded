package tlscipher

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestCheck_RefusesWhatOpenSSLWouldIgnore(t *testing.T) {
	for list, valid := range map[string]bool{
		Default: true, "EECDH+AESGCM:HIGH:!aNULL:!KRB5:@STRENGTH": true, "DEFAULT@SECLEVEL=2": true, "TLS_AES_256_GCM_SHA384": true,
		Default + ":TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": false, "HIGH:!TLS_RSA_WITH_AES_128_CBC_SHA": false,
		Default + ":ECDHE-RSA-AES256-GCM-SHA348": false, Default + ":TLS_AES_256": false, "high": false, "!aNULL": false, ":": false,
	} {
		if err := Check(list, []string{TLS12, TLS13}); (err == nil) != valid {
			t.Errorf("%s: %v", list, err)
		}
	}
}

func TestCheck_KnowsTheCiphersOfThisHost(t *testing.T) {
	testenv.NeedPrograms(t, "openssl")
	list, err := exec.Command("openssl", "ciphers", "HIGH").Output()
	if err == nil {
		err = Check(strings.TrimSpace(string(list)), []string{TLS12})
	}
	if err != nil {
		t.Error(err)
	}
}
