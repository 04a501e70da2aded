package volume

import (
	"cmp"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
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

// list replies with the page that the query asks for, of items in any order.
func (c *call) list(name string, items []item) error {
	slices.SortFunc(items, func(a, b item) int { return compareAge(&a, &b) })
	return listPage(c, name, slices.Values(items), func(i item) item { return i })
}

// indexMarker returns the marker if the records of listPage may begin at it, and otherwise "".
func (c *call) indexMarker() string {
	p, err := rest.ParsePage(c.R, true, sortKeys...)
	if err != nil || !listing.NewestFirst(p.Sort) || c.counted() {
		return ""
	}
	return p.Marker
}

// counted reports whether the reply to a list has the number of all matches.
func (c *call) counted() bool {
	asked, _ := schema.Truth(c.R.URL.Query().Get("with_count"))
	return asked && c.Version >= 45
}

// listPage replies with the page that the query asks for, of records that come newest first.
func listPage[T any](c *call, name string, records iter.Seq[T], describe func(T) item) error {
	q := c.listQuery()
	if err := c.checkFilters(name, q); err != nil {
		return err
	}
	tests, err := timeTests(q)
	if err != nil {
		return err
	}
	p, err := rest.ParsePage(c.R, true, sortKeys...)
	if err != nil {
		return err
	}
	offset, err := strconv.ParseUint(cmp.Or(q.Get("offset"), "0"), 10, 31)
	if err != nil {
		return bad("Invalid input received: offset param must be an integer")
	}
	list := listing.Of(func(yield func(*item) bool) {
		for record := range records {
			if i := describe(record); !yield(&i) {
				return
			}
		}
	}, func(i *item) string { return i.id }, nil)
	list.Filter = func(i *item) bool {
		return i.matches(q) && !slices.ContainsFunc(tests, func(test func(*item) bool) bool { return !test(i) })
	}
	list.NoMarker = func(marker string) error {
		return cluster.Errorf(cluster.NotFound, "marker [%s] could not be found.", clip(marker))
	}
	if !listing.NewestFirst(p.Sort) {
		list.Compare = listing.Order(p.Sort, compare, compareAge)
	}
	if p.Marker != "" {
		offset = 0 // The link to the next page keeps the offset, which must not skip records again.
	}
	// As in Cinder, a page that reaches the client's limit has a next one, which may be empty.
	limited := q.Get("limit") != ""
	page, err := list.Read(listing.Query{Limit: p.Limit, Marker: p.Marker, Offset: int(offset), LookAhead: !limited, Count: c.counted()})
	if err != nil {
		return err
	}
	shown := make([]any, len(page.Items))
	for n, i := range page.Items {
		shown[n] = i.show()
	}
	out := map[string]any{name: shown}
	if page.Full && (limited || page.More) {
		out[name+"_links"] = rest.NextLinks(c.R, page.Last)
	}
	if c.counted() {
		out["count"] = page.Total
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

// compareAge is the default order: the newest first.
func compareAge(a, b *item) int { return cmp.Or(cmp.Compare(b.born, a.born), cmp.Compare(b.id, a.id)) }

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

func (c *call) listVolumes() error { return c.replyVolumes(false) }
func (c *call) listDetails() error { return c.replyVolumes(true) }

func (c *call) replyVolumes(detailed bool) error {
	volumes := c.View.VolumesIn(c.scope())
	if marker, ok := c.View.Volume(cluster.VolumeID(c.indexMarker())); ok {
		volumes = c.View.VolumesFrom(c.scope(), marker)
	}
	if q := c.listQuery(); q.Get("name") != "" && q.Get("marker") == "" { // A marker may have another name.
		volumes = c.View.VolumesNamed(c.scope(), q.Get("name"))
	}
	return listPage(c, "volumes", volumes, func(v *cluster.Volume) item {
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
	origin := v.MadeFrom()
	values["snapshot_id"], values["source_volid"] = string(origin.Snapshot), string(origin.Volume)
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
