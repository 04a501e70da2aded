// Package tlscipher reads a listener's list of ciphers, which is in the format of openssl-ciphers(1)
// and also has the cipher suites of TLS 1.3. OpenSSL itself ignores the names that it does not know.
package tlscipher

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The versions of TLS, in Octavia's spelling.
const (
	TLS12 = "TLSv1.2"
	TLS13 = "TLSv1.3"
)

// Default is Octavia's list, without the ciphers that need Diffie-Hellman parameters.
const Default = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:" +
	"ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-RSA-AES256-GCM-SHA384:" +
	"ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305"

var suites13 = strings.Fields(`TLS_AES_128_GCM_SHA256 TLS_AES_256_GCM_SHA384 TLS_CHACHA20_POLY1305_SHA256
	TLS_AES_128_CCM_SHA256 TLS_AES_128_CCM_8_SHA256`)

// suite12 matches the form of the names of TLS 1.2. Which of them exist depends on OpenSSL's build.
var suite12 = lazyregexp.New(`^((ECDHE?|DHE?|EDH|ADH|AECDH|RSA|SRP)-)?((RSA|ECDSA|DSS|PSK)-)?(` +
	`(AES|ARIA)(128-GCM-SHA256|256-GCM-SHA384)|AES(128|256)-CCM8?|CHACHA20-POLY1305|` +
	`(AES|CAMELLIA)-?(128|256)(-CBC)?-SHA(256|384)?|(DES-CBC3|SEED|RC4)-SHA)$`)

// keywords stand for groups of ciphers. They can be joined with "+".
var keywords = strings.Fields(`DEFAULT COMPLEMENTOFDEFAULT ALL HIGH MEDIUM LOW FIPS SSLv3 TLSv1 TLSv1.0 TLSv1.2
	RSA kRSA aRSA DH DHE EDH kDHE kEDH ECDH ECDHE EECDH kECDHE kEECDH ECDSA aECDSA DSS aDSS PSK SRP
	AES AES128 AES256 AESGCM AESCCM AESCCM8 ARIA ARIA128 ARIA256 ARIAGCM CAMELLIA CAMELLIA128 CAMELLIA256
	CHACHA20 CBC 3DES RC4 SEED MD5 SHA SHA1 SHA256 SHA384 SUITEB128 SUITEB128ONLY SUITEB192`)

// adds reports whether an entry adds ciphers. The others remove or sort them.
func adds(entry string) bool { return entry != "" && !strings.ContainsAny(entry[:1], "!-+@") }

// ByVersion returns OpenSSL's list for each of the versions to which the entries give a cipher.
func ByVersion(entries, versions []string) map[string]string {
	lists := map[string][]string{}
	for _, e := range entries {
		if slices.Contains(suites13, e) && !slices.Contains(entries, "!"+e) && !slices.Contains(entries, "-"+e) {
			lists[TLS13] = append(lists[TLS13], e)
		} else if !strings.HasPrefix(strings.TrimLeft(e, "!-+"), "TLS_") {
			lists[TLS12] = append(lists[TLS12], e)
		}
	}
	usable := map[string]string{}
	for _, v := range versions {
		if slices.ContainsFunc(lists[v], adds) {
			usable[v] = strings.Join(lists[v], ":")
		}
	}
	return usable
}

// Check refuses a list that adds an unknown name, or has no cipher for any of the versions. Common
// lists remove ciphers that OpenSSL has since dropped, so those names are not checked.
func Check(list string, versions []string) error {
	entries := strings.Split(list, ":")
	for _, e := range entries {
		name, _, _ := strings.Cut(e, "@")
		isGroup := !slices.ContainsFunc(strings.Split(name, "+"), func(word string) bool { return !slices.Contains(keywords, word) })
		known := isGroup || suite12.MatchString(name) || slices.Contains(suites13, e)
		if adds(e) && !known || strings.Contains(e, "_WITH_") {
			return fmt.Errorf("%.80q is not OpenSSL's name of a cipher, such as ECDHE-RSA-AES256-GCM-SHA384 or TLS_AES_256_GCM_SHA384", e)
		}
	}
	if len(ByVersion(entries, versions)) == 0 {
		return fmt.Errorf("it has no cipher for %.40s", strings.Join(versions, " or "))
	}
	return nil
}
