package compute

import (
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/usertext"
)

// serverQuery is what a listing of servers asks for.
type serverQuery struct {
	project cluster.ProjectID // "": of all projects
	page    rest.Page
	tests   []func(*cluster.Instance) bool // all must hold
	indexes []iter.Seq[cluster.InstanceID] // each includes all matches that are not deleted

	deleted        bool // only what is gone
	both           bool // what is gone too
	soft           bool // what was deleted softly counts as there
	since, before  cluster.Time
	changed, until bool // since or before is set
}

// inPeriod applies changes-since and changes-before to a time that answers show with the given precision.
// Both bounds include the time that is shown.
func (q *serverQuery) inPeriod(t cluster.Time, precision time.Duration) bool {
	return (!q.changed || t >= q.since) && (!q.until || t-t%cluster.Time(precision) <= q.before)
}

// matches tells whether a server is asked for.
func (q *serverQuery) matches(in *cluster.Instance) bool {
	switch {
	case !q.inPeriod(in.Times.Updated, time.Second):
		return false
	case q.deleted != (in.Deleted || (in.Status.VM == cluster.VMSoftDeleted || in.InRecycleBin()) && !q.soft) && !q.both:
		return false
	}
	for _, test := range q.tests {
		if !test(in) {
			return false
		}
	}
	return true
}

// serverSortKeys are Nova's, those first that everybody may use.
var serverSortKeys = []string{"access_ip_v4", "access_ip_v6", "auto_disk_config", "availability_zone", "config_drive", "created_at",
	"display_description", "display_name", "host", "hostname", "image_ref", "instance_type_id", "kernel_id", "key_name", "launch_index",
	"launched_at", "locked_by", "node", "power_state", "progress", "project_id", "ramdisk_id", "root_device_name", "task_state",
	"terminated_at", "updated_at", "user_id", "uuid", "vm_state", "architecture", "cell_name", "cleaned", "default_ephemeral_device",
	"default_swap_device", "deleted", "deleted_at", "disable_terminate", "ephemeral_gb", "ephemeral_key_uuid", "id", "key_data",
	"launched_on", "locked", "memory_mb", "os_type", "reservation_id", "root_gb", "shutdown_terminate", "user_data", "vcpus", "vm_mode"}

// serverParams are the query parameters of a listing of servers that Nova knows, whether they do something here or not.
var serverParams = []string{"user_id", "project_id", "tenant_id", "launch_index", "image_ref", "kernel_id", "ramdisk_id", "hostname",
	"key_name", "power_state", "vm_state", "task_state", "host", "node", "flavor", "reservation_id", "launched_at", "terminated_at",
	"availability_zone", "name", "description", "all_tenants", "access_ip_v4", "access_ip_v6", "config_drive", "progress", "ip", "ip6",
	"changes-since", "changes-before", "uuid", "image", "status", "deleted", "soft_deleted", "limit", "marker", "sort_key", "sort_dir",
	"created_at", "display_description", "display_name", "instance_type_id", "locked_by", "root_device_name", "locked", "auto_disk_config",
	"tags", "tags-any", "not-tags", "not-tags-any"}

// serverQuery reads the query of a listing of servers.
func (c *call) serverQuery() (*serverQuery, error) {
	if err := c.checkQuery(serverParams...); err != nil {
		return nil, err
	}
	v := c.R.URL.Query()
	page, err := rest.ParsePage(c.R, true, serverSortKeys...)
	if err != nil {
		return nil, err
	}
	for _, s := range page.Sort {
		if (s.Key == "host" || s.Key == "node") && !c.may(admin) { // it would tell which servers are together
			return nil, cluster.Errorf(cluster.Forbidden, "Only administrators can sort servers by %s", s.Key)
		}
	}
	q := &serverQuery{project: c.Caller.ProjectID(), page: page}
	if c.Caller.OnlyServers() {
		q.tests = append(q.tests, c.Caller.SeesServer)
	}
	for _, read := range []func(*serverQuery, url.Values) error{c.readScope, c.readTimes, c.readStates, c.readTexts, c.readFields, c.readTags} {
		if err := read(q, v); err != nil {
			return nil, err
		}
	}
	return q, nil
}

// readScope decides whose servers are listed.
func (c *call) readScope(q *serverQuery, v url.Values) error {
	all := false
	if s := v.Get("all_tenants"); v.Has("all_tenants") && s != "" {
		var ok bool
		if all, ok = schema.Truth(s); !ok {
			return bad("Invalid input for query parameters all_tenants. Value: %s. '%s' is not a boolean", s, s)
		}
	} else if v.Has("all_tenants") {
		all = true
	}
	if all {
		if err := c.allow("servers:index:get_all_tenants", admin); err != nil {
			return err
		}
		q.project = ""
	}
	project := v.Get("project_id")
	if project == "" {
		project = v.Get("tenant_id")
	}
	switch {
	case !c.may(admin) && c.Caller.Project == nil:
		return c.allow("servers:index", reader)
	case project == "" || !c.may(admin):
	case all:
		q.project = cluster.ProjectID(project)
	case project != string(q.project):
		q.tests = append(q.tests, func(*cluster.Instance) bool { return false }) // another project's, without all_tenants
	}
	if s := v.Get("deleted"); v.Has("deleted") && c.may(admin) {
		deleted, ok := schema.Truth(s)
		if !ok {
			return bad("Invalid input for query parameters deleted. Value: %s. '%s' is not a boolean", s, s)
		}
		q.deleted = deleted
	}
	return nil
}

func (c *call) readTimes(q *serverQuery, v url.Values) error {
	for _, p := range []struct {
		name string
		from version
		to   *cluster.Time
		set  *bool
	}{{"changes-since", oldest, &q.since, &q.changed}, {"changes-before", 66, &q.before, &q.until}} {
		s := v.Get(p.name)
		if c.Version < p.from || s == "" {
			continue
		}
		t, err := parseTime(s)
		if err != nil {
			return bad("Invalid input for query parameters %s. Value: %s. '%s' is not a 'date-time'", p.name, s, s)
		}
		*p.to, *p.set = t, true
		q.both = q.both || !v.Has("deleted")
	}
	if q.changed && q.until && q.since > q.before {
		return bad("The value of changes-since must be less than or equal to changes-before.")
	}
	return nil
}

func (c *call) readStates(q *serverQuery, v url.Values) error {
	var statuses []string
	for _, s := range v["status"] {
		if s == "" {
			continue
		}
		if !isStatus(s) && c.Version >= 38 {
			return bad("Invalid status value")
		}
		statuses = append(statuses, strings.ToUpper(s))
	}
	if slices.Contains(statuses, "DELETED") {
		if !c.may(admin) {
			return cluster.Errorf(cluster.Forbidden, "Only administrators may list deleted instances")
		}
		q.both = true
	}
	q.soft = slices.Contains(statuses, "SOFT_DELETED") || v.Get("vm_state") == string(cluster.VMSoftDeleted)
	if s := v.Get("soft_deleted"); s != "" && c.may(admin) {
		soft, _ := schema.Truth(s)
		q.soft = q.soft || soft
	}
	if len(statuses) > 0 {
		q.tests = append(q.tests, func(in *cluster.Instance) bool { return slices.Contains(statuses, osapi.ServerStatus(in)) })
		c.indexByStatus(q, statuses)
	}
	return nil
}

// readTexts reads the filters that are regular expressions.
func (c *call) readTexts(q *serverQuery, v url.Values) error {
	for _, name := range []string{"name", "display_name", "ip", "ip6", "description", "display_description", "hostname",
		"created_at", "launched_at", "terminated_at"} {
		s := v.Get(name)
		if s == "" || (name == "ip6" && c.Version < 5 || strings.HasSuffix(name, "_at") && c.Version < 83) && !c.may(admin) {
			continue
		}
		if name == "ip" || name == "ip6" {
			s = canonicalIP(s)
		}
		re, err := compile(s)
		if err != nil {
			return bad("Invalid input for query parameters %s. Value: %s. '%s' is not a 'regex'", name, s, s)
		}
		q.tests = append(q.tests, c.textTest(name, s, re))
		if name == "name" || name == "display_name" {
			c.indexByName(q, re)
		}
	}
	return nil
}

func (c *call) textTest(name, text string, re *regexp.Regexp) func(*cluster.Instance) bool {
	switch name {
	case "ip":
		return func(in *cluster.Instance) bool { return c.hasAddress(in, 4, text, re) }
	case "ip6":
		return func(in *cluster.Instance) bool { return c.hasAddress(in, 6, text, re) }
	case "description", "display_description":
		return func(in *cluster.Instance) bool { return re.MatchString(in.Spec.Description) }
	case "hostname":
		return func(in *cluster.Instance) bool { return re.MatchString(in.Spec.Hostname) }
	case "created_at":
		return func(in *cluster.Instance) bool { return matchTime(re, in.Times.Created) }
	case "launched_at":
		return func(in *cluster.Instance) bool { return matchTime(re, in.Times.Launched) }
	case "terminated_at":
		return func(in *cluster.Instance) bool { return matchTime(re, in.Times.Terminated) }
	}
	return func(in *cluster.Instance) bool { return re.MatchString(in.Spec.Name) }
}

// matchTime matches a time as Nova's database writes it.
func matchTime(re *regexp.Regexp, t cluster.Time) bool {
	return t != 0 && re.MatchString(t.Std().UTC().Format(time.DateTime))
}

// hasAddress tells whether an address of the server has a text in it, as Nova asks a Neutron that can tell (ip-substring-filtering), or matches it from its
// beginning on, as any Nova promises.
func (c *call) hasAddress(in *cluster.Instance, version int, text string, re *regexp.Regexp) bool {
	matches := func(address string) bool {
		at := re.FindStringIndex(address)
		return ipVersion(address) == version && (strings.Contains(address, strings.ToLower(text)) || at != nil && at[0] == 0)
	}
	for _, id := range in.Ports {
		p, ok := c.View.Port(id)
		if !ok {
			continue
		}
		if slices.ContainsFunc(c.View.ObservedAddresses(id), matches) {
			return true
		}
		for _, a := range p.FixedIPs {
			if matches(a.Address) {
				return true
			}
		}
		for f := range c.View.FloatingIPsTo(id) {
			if f.Target == id && matches(f.Address) {
				return true
			}
		}
	}
	return false
}

// field is a filter by the exact value of something.
type field struct {
	who  level
	text func(*call, *cluster.Instance) string
}

// serverFields are the filters by exact value. Those that the caller may not use are ignored, as in Nova.
var serverFields = map[string]field{
	"image":             {anyone, func(c *call, in *cluster.Instance) string { return string(imageOfServer(c.View, in)) }},
	"image_ref":         {admin, func(_ *call, in *cluster.Instance) string { return string(in.Spec.Image) }},
	"flavor":            {anyone, func(_ *call, in *cluster.Instance) string { return string(in.Spec.Flavor.ID) }},
	"reservation_id":    {anyone, func(_ *call, in *cluster.Instance) string { return in.Spec.Reservation }},
	"uuid":              {admin, func(_ *call, in *cluster.Instance) string { return string(in.ID) }},
	"user_id":           {admin, func(_ *call, in *cluster.Instance) string { return string(in.User) }},
	"key_name":          {admin, func(_ *call, in *cluster.Instance) string { return in.Spec.KeyName }},
	"vm_state":          {admin, func(_ *call, in *cluster.Instance) string { return string(vmStateOf(in)) }},
	"task_state":        {admin, func(_ *call, in *cluster.Instance) string { return string(in.Status.Task) }},
	"power_state":       {admin, func(_ *call, in *cluster.Instance) string { return strconv.Itoa(int(powerOf(in))) }},
	"progress":          {admin, func(_ *call, in *cluster.Instance) string { return strconv.Itoa(in.Status.Progress) }},
	"launch_index":      {admin, func(_ *call, in *cluster.Instance) string { return strconv.Itoa(in.LaunchIndex) }},
	"host":              {admin, (*call).nodeName},
	"node":              {admin, (*call).nodeName},
	"availability_zone": {admin, (*call).zoneOf},
	"access_ip_v4":      {admin, func(_ *call, in *cluster.Instance) string { return in.Spec.Access[0] }},
	"access_ip_v6":      {admin, func(_ *call, in *cluster.Instance) string { return in.Spec.Access[1] }},
	"kernel_id":         {admin, func(_ *call, in *cluster.Instance) string { return string(in.Spec.Boot.Kernel) }},
	"ramdisk_id":        {admin, func(_ *call, in *cluster.Instance) string { return string(in.Spec.Boot.Ramdisk) }},
	"locked":            {anyone, func(_ *call, in *cluster.Instance) string { return strconv.FormatBool(in.Spec.Locked != "") }},
	"config_drive":      {admin, func(_ *call, in *cluster.Instance) string { return strconv.FormatBool(in.Spec.Boot.ConfigDrv) }},
	"auto_disk_config":  {admin, func(_ *call, in *cluster.Instance) string { return strconv.FormatBool(in.Spec.DiskConfig == "AUTO") }},
	"instance_type_id":  {admin, func(_ *call, in *cluster.Instance) string { return string(in.Spec.Flavor.ID) }},
	"locked_by":         {admin, func(_ *call, in *cluster.Instance) string { return in.Spec.Locked }},
	"root_device_name":  {admin, func(c *call, in *cluster.Instance) string { return rootDevice(c.View, in) }},
}

// openedAt83 are the filters that 2.83 opened to everybody.
var openedAt83 = []string{"availability_zone", "config_drive", "key_name", "launch_index", "power_state", "progress", "task_state",
	"user_id", "vm_state"}

func (c *call) nodeName(in *cluster.Instance) string {
	n, ok := c.View.Node(in.Node)
	if !ok {
		return ""
	}
	return n.Name
}

func (c *call) zoneOf(in *cluster.Instance) string {
	if n, ok := c.View.Node(in.Node); ok {
		return c.View.ZoneOf(n)
	}
	return in.Spec.Scheduling.Zone
}

func (c *call) readFields(q *serverQuery, v url.Values) error {
	for name, f := range sorted(serverFields) {
		if !v.Has(name) || !c.may(f.who) && (c.Version < 83 || !slices.Contains(openedAt83, name)) {
			continue
		}
		want := v[name]
		switch name {
		case "locked", "config_drive", "auto_disk_config":
			truth, ok := schema.Truth(want[0])
			if name == "locked" && c.Version < 73 {
				continue
			}
			if !ok {
				return bad("Invalid input for query parameters %s. Value: %s. '%s' is not a boolean", name, want[0], want[0])
			}
			want = []string{strconv.FormatBool(truth)}
		case "flavor":
			want = []string{lastPart(want[0])}
		case "image":
			want = []string{rest.FilterID(lastPart(want[0]))}
		case "uuid", "image_ref", "kernel_id", "ramdisk_id":
			convertAll(want, rest.FilterID)
		case "access_ip_v4", "access_ip_v6":
			convertAll(want, canonicalIP)
		case "power_state", "progress", "launch_index":
			if _, err := strconv.Atoi(want[0]); err != nil {
				return bad("Invalid input for query parameters %s. Value: %s. '%s' does not match '^[0-9]*$'", name, want[0], want[0])
			}
			convertAll(want, usertext.Canonical(usertext.Int))
		}
		q.tests = append(q.tests, func(in *cluster.Instance) bool { return slices.Contains(want, f.text(c, in)) })
		c.indexByField(q, name, want)
	}
	return nil
}

// lastPart gives the ID at the end of a reference, which may be a URL.
func lastPart(ref string) string { return ref[strings.LastIndexByte(ref, '/')+1:] }

func (c *call) readTags(q *serverQuery, v url.Values) error {
	if c.Version < 26 {
		return nil
	}
	for _, name := range listing.TagParameters {
		if !v.Has(name) {
			continue
		}
		for t := range strings.SplitSeq(v.Get(name), ",") {
			if t == "" || len(t) > maxTagLength {
				return bad("Tag %s is invalid. It must be a non empty string of at most %d characters without characters '/' and ','", t, maxTagLength)
			}
		}
	}
	if tags := listing.FirstTags(v); tags != nil {
		q.tests = append(q.tests, func(in *cluster.Instance) bool { return tags.Matches(in.Spec.Tags) })
	}
	return nil
}
