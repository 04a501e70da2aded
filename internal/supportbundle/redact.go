package supportbundle

import "regexp"

// secrets are patterns with their replacements, which keep JSON valid.
var secrets = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|\z)`), "REDACTED"},
	{regexp.MustCompile(`\bkn1\.[\w-]+`), "kn1.REDACTED"}, // a join token
	{regexp.MustCompile(`(://[^/\s:@"]*:)[^/\s"]+@`), "${1}REDACTED@"},
	{regexp.MustCompile(`("qom-type":"secret"[^}]*"data":)"[^"]*"`), `${1}"REDACTED"`}, // in QEMU's command line
	{regexp.MustCompile(secretName + `(["']?(?:: ?|=))(?:"(?:[^"\\]|\\.)*"|'[^']*')`), `${1}${2}"REDACTED"`},
	{regexp.MustCompile(secretName + `(: |=)(?:bearer |basic )?[^\s"'\\]+`), "${1}${2}REDACTED"},
}

const secretName = `(?i)(password|passwd|passphrase|secret|secret[_-]key|token|authorization)`

// Redact replaces whatever looks like a secret in a text.
func Redact(text []byte) []byte {
	for _, s := range secrets {
		text = s.pattern.ReplaceAll(text, []byte(s.with))
	}
	return text
}
