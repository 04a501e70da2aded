package compute

import (
	"encoding/base64"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// decodeBase64 reads standard base64, which white space may break up. Nova passes over every other foreign character, too, and so gives
// a guest noise for a script that somebody forgot to encode.
func decodeBase64(s string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(strings.Join(strings.Fields(s), ""))
}

func encodeBase64(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

func isIP(s string, six bool) bool {
	a, err := usertext.Addr(s)
	return err == nil && a.Is6() == six
}

// canonicalIP writes an address as RFC 5952 wants it; anything else it leaves as it is.
var canonicalIP = usertext.Canonical(usertext.Addr)

// timeLayouts are the forms of ISO 8601 in which clients write times.
var timeLayouts = []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.999999999", "2006-01-02T15:04",
	"2006-01-02T15:04:05.999999999Z0700", "2006-01-02"}

// parseTime reads a time; one without a zone is in UTC.
func parseTime(s string) (cluster.Time, error) {
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, s); err == nil && t.Year() >= firstYear && t.Year() <= lastYear {
			return cluster.At(t), nil
		}
	}
	return 0, bad("Invalid time %q", s)
}

// What nanoseconds in 64 bits can count.
const (
	firstYear = 1678
	lastYear  = 2261
)

// convertAll converts the values of a filter in place.
func convertAll(values []string, convert func(string) string) {
	for i, text := range values {
		values[i] = convert(text)
	}
}
