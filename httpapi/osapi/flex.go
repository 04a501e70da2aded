package osapi

import (
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/httpapi/schema"
)

// FlexInt is an integer that clients send as a JSON number or as a string of digits.
type FlexInt int64

// UnmarshalJSON implements json.Unmarshaler. It rejects null and the empty string.
func (n *FlexInt) UnmarshalJSON(b []byte) error {
	v, err := strconv.ParseInt(unquote(b), 10, 64)
	if err != nil {
		return err
	}
	*n = FlexInt(v)
	return nil
}

// OptionalInt is a FlexInt that also accepts null and the empty string, as Nova does.
type OptionalInt int64

// UnmarshalJSON implements json.Unmarshaler. Null and the empty string leave the value unchanged.
func (n *OptionalInt) UnmarshalJSON(b []byte) error {
	if s := unquote(b); s == "null" || s == "" {
		return nil
	}
	return (*FlexInt)(n).UnmarshalJSON(b)
}

// FlexBool is a boolean that clients send as a JSON boolean or as a string such as "True" or "1".
type FlexBool bool

// UnmarshalJSON implements json.Unmarshaler. Anything that does not mean true is false: the schema
// has rejected invalid values before.
func (t *FlexBool) UnmarshalJSON(b []byte) error {
	v, _ := schema.Truth(unquote(b))
	*t = FlexBool(v)
	return nil
}

func unquote(b []byte) string { return strings.Trim(string(b), `"`) }
