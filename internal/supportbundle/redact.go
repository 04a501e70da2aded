package supportbundle

import "github.com/kilonova/kilonova/internal/lazyregexp"

// secrets are patterns with their replacements, which keep JSON valid.
var secrets = []struct {
	pattern *lazyregexp.Regexp
	with    string
}{
	{lazyregexp.New(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|\z)`), "REDACTED"},
	{lazyregexp.New(`\bkn1\.[\w-]+`), "kn1.REDACTED"}, // a join token
	{lazyregexp.New(`(://[^/\s:@"]*:)[^/\s"]+@`), "${1}REDACTED@"},
	{lazyregexp.New(`("qom-type":"secret"[^}]*"data":)"[^"]*"`), `${1}"REDACTED"`}, // in QEMU's command line
	{lazyregexp.New(secretName + `(["']?(?:: ?|=))(?:"(?:[^"\\]|\\.)*"|'[^']*')`), `${1}${2}"REDACTED"`},
	{lazyregexp.New(secretName + `(: |=)(?:bearer |basic )?[^\s"'\\]+`), "${1}${2}REDACTED"},
}

const secretName = `(?i)(password|passwd|passphrase|secret|secret[_-]key|token|authorization)`

// Redact replaces whatever looks like a secret in a text.
func Redact(text []byte) []byte {
	for _, s := range secrets {
		text = s.pattern.ReplaceAll(text, []byte(s.with))
	}
	return text
}
