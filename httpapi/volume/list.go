package volume

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// item is one thing of a list: how it looks, and the values that filters and sort keys look at.
type item struct {
	id      string
	born    cluster.Time
	updated cluster.Time
	values  map[string]string
	maps    map[string]map[string]string // metadata and the like
	show    func() any
}

// notFilters choose a part of a list, or are asked for by clients without meaning.
var notFilters = []string{"limit", "marker", "offset", "sort", "sort_key", "sort_dir", "all_tenants", "with_count", "fields",
	"project_id", "tenant_id", "list_volume"}

// scope is the project whose things are listed: the caller's; for administrators who ask so, all ("") or another.
func (c *call) scope() cluster.ProjectID {
	q := c.R.URL.Query()
	all, _ := schema.Truth(q.Get("all_tenants"))
	if !c.Caller.Admin() || !all {
		return c.Caller.ProjectID()
	}
	return cluster.ProjectID(cmp.Or(q.Get("project_id"), q.Get("tenant_id")))
}

// list replies with the items that the query asks for.
func (c *call) list(name string, items []item) error {
	q := c.listQuery()
	if err := c.checkFilters(name, q); err != nil {
		return err
	}
	tests, err := timeTests(q)
	if err != nil {
		return err
	}
	total := 0
	items = slices.DeleteFunc(items, func(i item) bool {
		fits := i.matches(q) && !slices.ContainsFunc(tests, func(test func(*item) bool) bool { return !test(&i) })
		if fits {
			total++
		}
		return !fits && i.id != q.Get("marker") // a page begins behind its marker, also when that was changed since
	})
	items, more, err := c.page(items, q)
	if err != nil {
		return err
	}
	shown := make([]any, len(items))
	for i := range items {
		shown[i] = items[i].show()
	}
	out := map[string]any{name: shown}
	if more && len(items) > 0 {
		out[name+"_links"] = rest.NextLinks(c.R, items[len(items)-1].id)
	}
	if counted, _ := schema.Truth(q.Get("with_count")); counted && c.Version >= 45 {
		out["count"] = total
	}
	return c.reply(http.StatusOK, out)
}

// booleanFilters are the filters that take any spelling of a boolean.
var booleanFilters = []string{"bootable", "encrypted", "multiattach", "consumes_quota"}

// matches tells whether an item has all that the query asks for. Unknown parameters are ignored, as Cinder's clients expect.
func (i *item) matches(q url.Values) bool {
	for key, wanted := range q {
		if slices.Contains(notFilters, key) || len(wanted) == 0 {
			continue
		}
		want := wanted[0]
		if m, ok := i.maps[key]; ok {
			if !hasAll(m, want) {
				return false
			}
			continue
		}
		like := strings.HasSuffix(key, "~")
		have, known := i.values[strings.TrimSuffix(key, "~")]
		switch {
		case !known:
		case like:
			if !strings.Contains(have, want) {
				return false
			}
		case key == "resource_type": // Horizon sends it in lower case, which Cinder's database accepts
			if !strings.EqualFold(have, want) {
				return false
			}
		case slices.Contains(booleanFilters, key):
			if yes, ok := schema.Truth(want); !ok || strconv.FormatBool(yes) != have {
				return false
			}
		case key == "host": // a host name, or one with its backend, matches all of its pools
			if have != want && !strings.HasPrefix(have, want+"@") && !strings.HasPrefix(have, want+"#") {
				return false
			}
		case have != want:
			return false
		}
	}
	return true
}

// hasAll reads {'key': 'value'} in Python's or JSON's spelling.
func hasAll(have map[string]string, want string) bool {
	var asked map[string]string
	if json.Unmarshal([]byte(want), &asked) != nil && json.Unmarshal([]byte(strings.ReplaceAll(want, "'", `"`)), &asked) != nil {
		return false
	}
	for k, v := range asked {
		if got, ok := have[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// sortKeys are what lists are sorted by.
var sortKeys = []string{"id", "status", "size", "availability_zone", "created_at", "updated_at", "name", "display_name", "bootable",
	"project_id", "user_id", "volume_id", "volume_type_id", "host", "description", "data_timestamp"}

// page sorts, newest first unless the query says otherwise, and cuts.
func (c *call) page(items []item, q url.Values) ([]item, bool, error) {
	p, err := rest.ParsePage(c.R, true, sortKeys...)
	if err != nil {
		return nil, false, err
	}
	if _, ok := q["limit"]; ok && p.Limit == 0 {
		return nil, false, nil
	}
	slices.SortStableFunc(items, func(a, b item) int {
		for _, s := range p.Sort {
			n := compare(s.Key, &a, &b)
			if s.Descending {
				n = -n
			}
			if n != 0 {
				return n
			}
		}
		return cmp.Or(cmp.Compare(b.born, a.born), cmp.Compare(b.id, a.id))
	})
	if text := q.Get("offset"); text != "" {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, false, bad("Invalid input received: offset param must be an integer")
		}
		items = items[min(int(n), len(items)):]
	}
	page, more, err := rest.Cut(items, p, func(i item) string { return i.id })
	if err != nil {
		return nil, false, cluster.Errorf(cluster.NotFound, "marker [%s] could not be found.", clip(p.Marker))
	}
	return page, more || q.Get("limit") != "" && len(page) == p.Limit, nil // as Cinder: a full page has a next one, if maybe an empty one
}

func compare(key string, a, b *item) int {
	switch key {
	case "created_at":
		return cmp.Compare(a.born, b.born)
	case "updated_at":
		return cmp.Compare(a.updated, b.updated)
	case "size":
		x, _ := strconv.Atoi(a.values[key])
		y, _ := strconv.Atoi(b.values[key])
		return cmp.Compare(x, y)
	case "display_name":
		key = "name"
	}
	return cmp.Compare(a.values[key], b.values[key])
}

func (c *call) listVolumes() error { return c.list("volumes", c.volumeItems(false)) }
func (c *call) listDetails() error { return c.list("volumes", c.volumeItems(true)) }

func (c *call) volumeItems(detailed bool) []item {
	volumes := c.View.VolumesIn(c.scope())
	if marker, ok := c.View.Volume(cluster.VolumeID(c.R.URL.Query().Get("marker"))); ok && c.newestFirst() {
		volumes = c.View.VolumesFrom(c.scope(), marker)
	}
	return itemsForPage(c, volumes, func(v *cluster.Volume) item {
		show := func() any { return c.summary(v) }
		if detailed {
			show = func() any { return c.render(v, true) }
		}
		return item{id: string(v.ID), born: v.Times.Created, updated: v.Times.Updated, values: c.volumeValues(v),
			show: show, maps: map[string]map[string]string{"metadata": v.Metadata, "glance_metadata": v.ImageMetadata}}
	})
}

// volumeValues are the attributes of a volume that lists filter and sort by.
func (c *call) volumeValues(v *cluster.Volume) map[string]string {
	values := map[string]string{
		"id": string(v.ID), "name": v.Name, "display_name": v.Name, "description": v.Description, "status": string(c.View.ShownVolumeStatus(v)),
		"size": strconv.FormatInt(v.SizeGiB, 10), "availability_zone": c.View.ZoneOfVolume(v), "user_id": string(v.User),
		"project_id": string(v.Project), "volume_type": c.View.VolumeTypeName(v.Type), "volume_type_id": v.Type,
		"bootable": strconv.FormatBool(v.Traits.Bootable), "encrypted": strconv.FormatBool(v.Traits.Encrypted),
		"multiattach": strconv.FormatBool(v.Traits.Multiattach), "consumes_quota": "true",
		"group_id": string(v.Group), "migration_status": "", "snapshot_id": "", "source_volid": "", "host": "",
	}
	if t, ok := c.View.VolumeType(v.Type); ok {
		values["volume_type_id"] = t.ID
	}
	if s := v.Source; s != nil {
		values["snapshot_id"], values["source_volid"] = string(s.Snapshot), string(s.Volume)
	}
	if v.File.Next.Node != "" {
		values["migration_status"] = "migrating"
	}
	if c.Caller.Admin() { // others must not learn it from a filter either
		values["host"] = c.hostOf(v)
	}
	return values
}

// summarize is how many volumes there are, and how large they are together.
func (c *call) summarize() error {
	count, size := 0, int64(0)
	meta, seen := map[string][]string{}, map[[2]string]bool{}
	for v := range c.View.VolumesIn(c.scope()) {
		count++
		size += v.SizeGiB
		for k, x := range v.Metadata {
			if pair := [2]string{k, x}; !seen[pair] {
				meta[k], seen[pair] = append(meta[k], x), true
			}
		}
	}
	out := map[string]any{"total_count": count, "total_size": size}
	if c.Version >= 36 {
		out["metadata"] = meta
	}
	return c.reply(http.StatusOK, map[string]any{"volume-summary": out})
}
