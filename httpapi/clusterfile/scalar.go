package clusterfile

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// readScalar sets a value from its text, with the readers that flags use. A quota also takes "unlimited".
func readScalar(text string, v reflect.Value, tag reflect.StructTag) error {
	word := strings.ToLower(strings.TrimSpace(text))
	var value any
	var err error
	switch words := strings.Fields(tag.Get("of")); {
	case len(words) > 0:
		if on, err := usertext.Bool(word); err == nil && slices.Contains(words, "off") { // Other tools rewrite off as false.
			word = map[bool]string{true: "on", false: "off"}[on]
		}
		if value = word; !slices.Contains(words, word) {
			return fmt.Errorf("%.64q is not one of %s.%s", text, strings.Join(words, ", "), suggestion(word, words))
		}
	case v.Kind() == reflect.Bool:
		value, err = usertext.Bool(text)
	case v.Kind() == reflect.String:
		value, err = readText(text, tag.Get("as"))
	case word == "unlimited" && tag.Get("quota") != "":
		value = cluster.Unlimited
	default:
		value, err = readNumber(text, tag.Get("as"), tag.Get("quota") != "")
	}
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "%.200s.", err)
	}
	v.Set(reflect.ValueOf(value).Convert(v.Type()))
	return nil
}

// readText returns a text in the canonical form of its format.
func readText(text, format string) (string, error) {
	switch {
	case format == "duration" && usertext.MeansOff(text):
		return "0s", nil
	case format == "duration":
		d, err := usertext.Duration(text)
		return d.String(), err
	case text == "", format == "gateway" && text == noGateway:
	case format == "header":
		return http.CanonicalHeaderKey(text), nil
	case format == "path":
		return path.Clean(text), nil
	case format == "address", format == "gateway":
		ip, err := usertext.Addr(text)
		return ip.String(), err
	case format == "range":
		first, last, err := usertext.AddrRange(text)
		return first.String() + "-" + last.String(), err
	case format == "cidr":
		p, err := usertext.CIDR(text)
		return p.Masked().String(), err
	case format == "pem":
		bundle, err := usertext.CABundle([]byte(text))
		return strings.TrimSpace(bundle), err
	}
	return text, nil
}

// readNumber returns a number in the unit of its format, and a length of time in nanoseconds.
func readNumber(text, format string, quota bool) (n int64, err error) {
	var d time.Duration
	switch format {
	case "MiB", "GiB", "MiB/s":
		n, err = usertext.Size(text, format)
	case "bandwidth":
		n, err = usertext.Bandwidth(text)
	case "days":
		if !usertext.MeansOff(text) {
			n, err = usertext.Days(text)
		}
	case "duration":
		d, err = usertext.Duration(text)
		n = int64(d)
	case "period":
		d, err = usertext.Period(text)
		n = int64(d)
	default:
		if n, err = usertext.Int(text); n > math.MaxInt32 {
			err = fmt.Errorf("%d is too large", n)
		}
	}
	switch {
	case strings.HasPrefix(strings.TrimSpace(text), "+"):
		err = errors.New("nothing is added to the present value: give the new total, without a plus sign")
	case err == nil && n < 0 && (!quota || n != cluster.Unlimited):
		err = fmt.Errorf("%.64q is negative", text)
	}
	return n, err
}

// showScalar returns the text that readScalar reads as the value.
func showScalar(v reflect.Value, tag reflect.StructTag) string {
	format := tag.Get("as")
	if !v.CanInt() {
		if d, err := time.ParseDuration(v.String()); format == "duration" && err == nil {
			return showDuration(d)
		}
		return fmt.Sprint(v.Interface())
	}
	switch n := v.Int(); {
	case n == cluster.Unlimited:
		return "unlimited"
	case n == 0 && (format == "period" || format == "days" || format == "bandwidth"):
		return "off"
	case format == "period", format == "duration":
		return showDuration(time.Duration(n))
	case n == 0:
	case format == "MiB":
		return inLargestUnit(n, "M", "G", "T")
	case format == "GiB":
		return inLargestUnit(n, "G", "T")
	case format == "days":
		return fmt.Sprint(n, "d")
	case format == "bandwidth" && n%(1<<10) == 0:
		return inLargestUnit(n>>10, "KiB/s", "MiB/s", "GiB/s")
	case format == "bandwidth" && n%125_000 == 0:
		return fmt.Sprint(n/125_000, "Mbit/s")
	case format == "bandwidth": // A fraction of a power of two is exact.
		return strings.TrimRight(fmt.Sprintf("%.10f", float64(n)/(1<<10)), "0") + "KiB/s"
	}
	return fmt.Sprint(v.Int())
}

// inLargestUnit takes a number in the first unit. Each further one is 1,024 times as large.
func inLargestUnit(n int64, units ...string) string {
	for len(units) > 1 && n%1024 == 0 {
		n, units = n/1024, units[1:]
	}
	return fmt.Sprint(n, units[0])
}

func showDuration(d time.Duration) string {
	for i, unit := range []time.Duration{usertext.Day, time.Hour, time.Minute} {
		if d != 0 && d%unit == 0 {
			return fmt.Sprint(int64(d/unit), []string{"d", "h", "min"}[i])
		}
	}
	return d.String()
}
