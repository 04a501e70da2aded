package client

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/terminal"
)

// novaQuotaError lists each figure of all exceeded quotas together.
var novaQuotaError = lazyregexp.New(`Quota exceeded for ([a-z, ]+): Requested ([\d, ]+), but already used ([\d, ]+) of ([\d, ]+) [a-z, ]+`)

// plainQuotaError rewrites Nova's quota error with each figure beside its unit. It returns any other
// message as it is.
func plainQuotaError(message string) string {
	m := novaQuotaError.FindStringSubmatch(message)
	if m == nil {
		return message
	}
	names, asked, used, limits := strings.Split(m[1], ", "), strings.Split(m[2], ", "), strings.Split(m[3], ", "), strings.Split(m[4], ", ")
	if len(asked) != len(names) || len(used) != len(names) || len(limits) != len(names) {
		return message
	}
	var parts []string
	for i, name := range names {
		figure := func(text string) int64 {
			n, _ := strconv.ParseInt(text, 10, 64) // The pattern admits only digits.
			return n
		}
		show := func(n int64) string { return strconv.FormatInt(n, 10) }
		if name == "ram" {
			show = func(mib int64) string { return terminal.Bytes(mib << 20).String() }
		}
		label := cmp.Or(map[string]string{"cores": "vCPUs", "instances": "servers", "ram": "memory"}[name], name)
		limit := figure(limits[i])
		parts = append(parts, fmt.Sprintf("%s: %s needed, %s of %s free", label, show(figure(asked[i])), show(max(0, limit-figure(used[i]))), show(limit)))
	}
	return strings.Replace(message, m[0], "Quota exceeded for "+m[1]+" ("+strings.Join(parts, "; ")+")", 1)
}
