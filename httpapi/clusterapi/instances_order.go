package clusterapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// sortKey is the value of an instance in one column. Unknown values come last in both directions.
type sortKey struct {
	known  bool
	number float64
	text   string
}

func textKey(s string) sortKey  { return sortKey{known: s != "", text: strings.ToLower(s)} }
func numberKey(n int64) sortKey { return sortKey{known: n != 0, number: float64(n)} }

func rateKey(rate *float64) sortKey {
	if rate == nil {
		return sortKey{}
	}
	return sortKey{known: true, number: *rate}
}

// sortKeys returns the values of the parameter "sort".
func (l *instanceList) sortKeys() map[string]func(*cluster.Instance) sortKey {
	return map[string]func(*cluster.Instance) sortKey{
		"name":         func(in *cluster.Instance) sortKey { return textKey(in.Spec.Name) },
		"status":       func(in *cluster.Instance) sortKey { return textKey(osapi.ServerStatus(in)) },
		"address":      func(in *cluster.Instance) sortKey { return textKey(cmp.Or(addressesOf(l.view, in.Ports, false)...)) },
		"tags":         func(in *cluster.Instance) sortKey { return textKey(strings.Join(in.Spec.Tags, " ")) },
		"project":      func(in *cluster.Instance) sortKey { return textKey(l.projectRef(in.Project).Name) },
		"host":         func(in *cluster.Instance) sortKey { return textKey(l.hostName(in.Node)) },
		"protection":   func(in *cluster.Instance) sortKey { return textKey(l.protection(in).HA) },
		"created":      func(in *cluster.Instance) sortKey { return numberKey(int64(in.Times.Created)) },
		"memory":       func(in *cluster.Instance) sortKey { return numberKey(l.load(in).Memory) },
		"uptime":       func(in *cluster.Instance) sortKey { return numberKey(l.load(in).Uptime) },
		"cpu":          func(in *cluster.Instance) sortKey { return rateKey(l.load(in).CPU) },
		"disk":         func(in *cluster.Instance) sortKey { return rateKey(l.load(in).Disk) },
		"network":      func(in *cluster.Instance) sortKey { return rateKey(l.load(in).Network) },
		"iops":         func(in *cluster.Instance) sortKey { return rateKey(l.load(in).IOPS) },
		"latency":      func(in *cluster.Instance) sortKey { return rateKey(l.load(in).Latency) },
		"cpu_wait":     func(in *cluster.Instance) sortKey { return rateKey(l.load(in).CPUWait) },
		"replica_wait": func(in *cluster.Instance) sortKey { return rateKey(l.load(in).ReplicaWait) },
		"file_system":  func(in *cluster.Instance) sortKey { return rateKey(l.load(in).FileSystem) },
	}
}

// sort orders instances by the column of the request, then by name and ID.
func (l *instanceList) sort(instances []*cluster.Instance) error {
	keys := l.sortKeys()
	keyOf, ok := keys[cmp.Or(l.r.URL.Query().Get("sort"), "name")]
	if !ok {
		return cluster.Errorf(cluster.Invalid, "The parameter sort must be one of %s.", strings.Join(slices.Sorted(maps.Keys(keys)), ", "))
	}
	descending, err := l.flag("descending")
	if err != nil {
		return err
	}
	type row struct {
		sortKey
		in *cluster.Instance
	}
	rows := make([]row, len(instances))
	for i, in := range instances {
		rows[i] = row{keyOf(in), in}
	}
	slices.SortFunc(rows, func(a, b row) int {
		n := cmp.Or(cmp.Compare(a.number, b.number), compareNatural(a.text, b.text))
		switch {
		case a.known && !b.known:
			return -1
		case b.known && !a.known:
			return 1
		case n == 0:
			return cmp.Or(compareNatural(a.in.Spec.Name, b.in.Spec.Name), cmp.Compare(a.in.ID, b.in.ID))
		case descending:
			return -n
		}
		return n
	})
	for i := range rows {
		instances[i] = rows[i].in
	}
	return nil
}
