package usertext

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// Trim removes what copying and pasting adds around a value: white space, invisible characters such
// as a byte order mark, and a pair of quotes or angle brackets.
func Trim(text string) string {
	blank := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
	text = strings.TrimFunc(text, blank)
	for _, pair := range []string{`""`, "''", "<>"} {
		if len(text) >= 2 && text[0] == pair[0] && text[len(text)-1] == pair[1] {
			return strings.TrimFunc(text[1:len(text)-1], blank)
		}
	}
	return text
}

// URL reads an http or https URL, after Trim. The result has its scheme and host name in lower case,
// and its String is fit to store and to request. It may have a user, a query and a fragment.
//
// An error is a clause such as "it names no host". It never repeats the text, which may hold a secret.
func URL(text string) (*url.URL, error) {
	text = Trim(text)
	if lower := strings.ToLower(text); !strings.HasPrefix(lower, "http://") && !strings.HasPrefix(lower, "https://") {
		return nil, errors.New("it does not begin with http:// or https://")
	}
	if strings.ContainsFunc(text, unicode.IsControl) {
		return nil, errors.New("it contains a line break or another control character")
	}
	u, err := url.Parse(text)
	if _, escape := errors.AsType[url.EscapeError](err); escape {
		return nil, errors.New("it contains a % that begins no escape: write it as %25")
	}
	switch {
	case err != nil && strings.Contains(text, "@"):
		return nil, errors.New("it is not a valid URL: in a password, write # as %23, / as %2F and ? as %3F")
	case err != nil:
		return nil, errors.New("its host or port is not valid")
	case u.Hostname() == "":
		return nil, errors.New("it names no host")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("its port is not between 1 and 65535")
	}
	if !strings.Contains(u.Host, "%") { // the zone of an IPv6 address is an interface's name
		u.Host = strings.ToLower(u.Host)
	}
	u.RawQuery = strings.ReplaceAll(u.RawQuery, " ", "%20")
	return u, nil
}

// MailURL turns the value of --server into a URL, which the API checks.
func MailURL(server string) string {
	server = Trim(server)
	switch ip, err := Addr(server); {
	case strings.Contains(server, "://"):
		return server
	case err == nil && ip.Is6():
		return "smtp://[" + ip.String() + "]"
	case strings.HasSuffix(server, ":465"):
		return "smtps://" + server
	}
	return "smtp://" + server
}
