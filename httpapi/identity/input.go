package identity

import (
	"math"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	maxName        = 255
	maxProjectName = 64
	maxText        = 4096 // characters of a description or a property
	maxExtra       = 64   // further properties of a record
)

// checkName refuses names that Keystone refuses, and control characters.
func checkName(kind, name string, longest int) error {
	if err := rest.CheckText("name", name, 1, longest); err != nil {
		return err
	}
	if strings.TrimSpace(name) == "" || strings.ContainsAny(name, "\r\n\t") {
		return rest.InvalidField("name", "It is not a valid %s name", kind)
	}
	return nil
}

// invalid refuses the value of a field. The reason is a sentence without its full stop.
func invalid(field, reason string, args ...any) error {
	return rest.InvalidField(field, reason, args...)
}

// put sets a value if the request has one.
func put[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// timeIn reads an ISO 8601 time. One without a zone is in UTC.
func timeIn(text string) (time.Time, bool) {
	const local = "2006-01-02T15:04:05.999999999"
	for _, layout := range []string{local + "Z07:00", local + "Z0700", local, "20060102T150405Z", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// expiry reads the field expires_at. The result 0 means never.
func expiry(text *string, now cluster.Time) (cluster.Time, error) {
	if text == nil {
		return 0, nil
	}
	switch t, ok := timeIn(*text); {
	case !ok:
		return 0, invalid("expires_at", "It must be a time such as 2030-01-31T12:00:00.000000")
	case !t.After(now.Std()):
		return 0, invalid("expires_at", "It is in the past")
	case t.After(cluster.Time(math.MaxInt64).Std()): // the last one there is, in 2262
		return math.MaxInt64, nil
	default:
		return cluster.At(t), nil
	}
}
