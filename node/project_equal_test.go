package node

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

var projectSeeds = flag.Uint64("project-seeds", 3, "the number of projects that TestProject_ReadsTheSameWhereverItGoes moves")

// These fields differ at another site.
var siteFields = []string{
	"created", "updated", "created_at", "updated_at", "OS-SRV-USG:launched_at", "attached_at", "revision_number", // times and counters
	"links", "hostId", "host_name", "user_id", // the site's addresses, hosts and users
	"external_fixed_ips", // of a router's gateway
	"device",             // of an attachment, because a guest that starts names its disks without gaps
}

// These also differ after a restore, which gives new IDs.
var restoredFields = []string{"restored_from", "attachment_id"}

var anyID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// reading is a project as a member reads it, by the names that the test knows its resources by.
type reading map[string]object

// reading leaves out the copies that a standby keeps. With newIDs, each ID is replaced by the name of its resource.
func (p *tenant) reading(newIDs bool) reading {
	names, all := map[string]string{p.external: "the external network"}, slices.DeleteFunc(p.read(), func(o object) bool {
		owner := cmp.Or(o.text("device_id"), o.id())
		return slices.Contains([]string{"server", "volume", "port"}, o.kind.key) && p.isCopy(object{fields: map[string]any{"id": owner}})
	})
	for _, o := range all {
		names[o.id()] = o.kind.key + " " + cmp.Or(o.label(), names[o.text("security_group_id")]+o.text("direction")+o.text("ethertype")+
			o.text("fixed_ips", 0, "ip_address"), o.text("name"))
	}
	ignored := siteFields
	if newIDs {
		ignored = slices.Concat(siteFields, restoredFields)
	}
	out := reading{}
	for _, o := range all {
		name := names[o.id()]
		if owner := o.text("device_owner"); strings.HasPrefix(owner, "network:") || newIDs && owner == "Octavia" {
			delete(o.fields, "mac_address") // Each site chooses those of its routers.
		}
		text, _ := json.Marshal(o.fields)
		text = anyID.ReplaceAllFunc(text, func(id []byte) []byte {
			if !newIDs && string(id) != p.external {
				return id
			}
			return []byte(cmp.Or(names[string(id)], "an ID"))
		})
		o.fields, o.parent = nil, names[cmp.Or(o.parent, o.text(o.kind.owner), o.text(o.kind.owner, 0, "id"))]
		p.lan.must(json.Unmarshal(text, &o.fields))
		tidy(o.fields, ignored)
		out[name] = o
	}
	return out
}

// tidy removes fields at any depth, and sorts lists.
func tidy(value any, ignored []string) {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(field string, _ any) bool { return slices.Contains(ignored, field) })
		for _, one := range v {
			tidy(one, ignored)
		}
	case []any:
		for _, one := range v {
			tidy(one, ignored)
		}
		slices.SortFunc(v, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	}
}

// differences returns a line for each field of want that got lacks or has otherwise, by the name of its resource.
func (want reading) differences(got reading, same func(got, want any) bool) map[string][]string {
	all := map[string][]string{}
	for name, o := range want {
		if got[name].kind == nil {
			all[name] = []string{"it is missing"}
			continue
		}
		for field, value := range o.fields {
			if now := got[name].fields[field]; !same(now, value) {
				all[name] = append(all[name], fmt.Sprintf("%s is %v, and was %v", field, now, value))
			}
		}
	}
	return all
}

func (want reading) replace(old, now string) {
	for _, o := range want {
		text, _ := json.Marshal(o.fields)
		_ = json.Unmarshal([]byte(strings.ReplaceAll(string(text), old, now)), &o.fields)
		tidy(o.fields, nil)
	}
}

// readsAs waits until the project reads as it did, apart from deleted resources that may stay.
func (p *tenant) readsAs(step string, want reading, newIDs bool, mayStay func(object) bool) {
	p.t.Helper()
	p.settle()
	var faults []string
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		got := p.reading(newIDs)
		faults = nil
		for name, lines := range want.differences(got, reflect.DeepEqual) {
			faults = append(faults, name+": "+strings.Join(lines, "; "))
		}
		for name, o := range got {
			if want[name].kind == nil && !mayStay(o) {
				faults = append(faults, name+": it was deleted, and is here")
			}
		}
		if len(faults) == 0 {
			return
		}
	}
	slices.Sort(faults)
	p.t.Fatalf("after %s, the project differs:\n%s", step, strings.Join(faults, "\n"))
}

// site starts a cluster with an external network and a target of its own.
func (l *lan) site(i int) *restorer {
	if _, err := Init(l.config(i)); err != nil {
		l.t.Fatal(err)
	}
	at := l.run(l.config(i))
	l.until("the cluster leads", func() bool { return at.votersUp(1) })
	r := l.restorer(at)
	r.externalNetwork()
	return r
}

// reads adds another site's target as "far", and waits until it lists a number of backups there.
func (r *restorer) reads(other *restorer, backups int) {
	r.send("POST", "/cluster/v1/backup-targets", fmt.Sprintf(`{"backup_target":{"name":"far","dir":%q,"recovery_key":%q,"read_only":true}}`, other.target, other.key), nil, 201)
	r.lan.until("all backups are listed", func() bool {
		var list clusterapi.Backups
		r.send("GET", "/cluster/v1/backups?all_projects=true&target=far", "", &list, 200)
		return len(list.Backups) >= backups
	})
}

// restoreShop repeats the restore until it has ended. It returns its notes, and the kinds and names of its failed items.
func (r *restorer) restoreShop(target string) (notes, failed string) {
	r.lan.until("the project is restored", func() bool {
		var res map[string]clusterapi.ProjectRestore
		r.send("POST", "/cluster/v1/backup-targets/"+target+"/restore-project", `{"project_restore":{"confirm":true,"project":"shop"}}`, &res, 202)
		notes, failed = strings.Join(res["project_restore"].Notes, "\n"), ""
		for _, item := range res["project_restore"].Items {
			if item.Status == "restoring" || item.Status == "waiting" {
				return false
			} else if item.Status == "error" {
				failed += item.Kind + " " + item.Name + "\n"
				r.t.Logf("the %s %s has failed: %s", item.Kind, item.Name, item.Fault)
			}
		}
		return true
	})
	r.t.Log(notes)
	return notes, failed
}

// activate compares the project with the other site's after an activation.
func (p *tenant) activate(step, fields string, want reading) {
	p.t.Helper()
	a := (&secondSite{restorer: p.operator}).activate(fields).Activation
	if p.t.Log(strings.Join(a.Notes, "\n")); len(a.Problems) > 0 {
		p.t.Fatalf("%s has the problems %+v", step, a.Problems)
	}
	// No data is deleted, so the user deletes the servers and volumes that the notes list. What those used stays too.
	notes := strings.Join(a.Notes, "\n")
	for _, o := range slices.Backward(p.read()) {
		if strings.Contains(notes, fmt.Sprintf("The %s %s stays as it is", o.kind.key, o.text("name"))) && want[o.kind.key+" "+o.label()].kind == nil {
			p.lan.until("it is deleted", func() bool { return p.call(p.at, "DELETE", o.url, "", nil, nil) == 404 })
		}
	}
	if step != "the activation" { // A gateway of this site may have the address of a new floating IP.
		for _, moved := range regexp.MustCompile(`floating IP (\S+) is now (\S+)\.`).FindAllStringSubmatch(notes, -1) {
			want.replace(`"`+moved[1]+`"`, `"moved `+moved[2]+`"`)
		}
		want.replace(`"moved `, `"`)
	}
	p.readsAs(step, want, false, func(o object) bool {
		label := labelPattern.FindString(o.parent) // of a subnet's network
		return o.label() != "" && regexp.MustCompile(`(`+o.label()+`|`+cmp.Or(label, o.label())+`)( \d+)? stays, although`).MatchString(notes)
	})
}

// takeOver switches the project to this site, which has its standby.
func (p *tenant) takeOver(step string, from *tenant) {
	p.t.Helper()
	want := from.reading(false)
	var res map[string]clusterapi.HandedOver
	p.lan.until("the handover is complete", func() bool {
		from.operator.send("POST", "/cluster/v1/projects/shop/hand-over", `{"hand_over":{"reverse":true}}`, &res, 202)
		return res["hand_over"].Status == "complete"
	})
	p.activate(step, fmt.Sprintf(`,"handover":%q`, res["hand_over"].Code), want)
	from.awaitsSwitch()
}

// awaitsSwitch waits until the project's former site has a standby of it.
func (p *tenant) awaitsSwitch() {
	p.lan.until("the former site has a standby", func() bool {
		var res struct{ Standby clusterapi.Standby }
		p.operator.call(p.at, "GET", "/cluster/v1/standbys/shop", "", nil, &res)
		return res.Standby.Status != "" && res.Standby.Activation == nil
	})
}

// A project with every kind of resource changes between a restore in another cluster, an activation, a failback, a
// switch, and a restore into the living project. Its members must read it as they did before each.
func TestProject_ReadsTheSameWhereverItGoes(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	for seed := range *projectSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l, d := newLAN(t), &dice{random: rand.New(rand.NewPCG(seed, 0))}
			var made struct{ Project struct{ ID string } }
			site := l.site(1)
			site.send("POST", "/identity/v3/projects", `{"project":{"name":"shop"}}`, &made, 201)
			site.send("PUT", "/volume/v3/os-quota-sets/"+made.Project.ID, `{"quota_set":{"backups":-1}}`, nil, 200)
			first := site.join(made.Project.ID, d)
			first.image = first.upload(first.at, noise(1<<10))
			first.build()
			first.vary()
			backups := first.restoreElsewhere(l.site(3))

			const standby = `{"standby":{"project":"shop","target":"far"%s}}`
			site = l.site(2)
			site.reads(first.operator, backups)
			site.send("POST", "/cluster/v1/standbys", fmt.Sprintf(standby, ""), nil, 201)
			second := site.join(first.project, d)
			second.image = second.upload(second.at, noise(1<<10))
			first.vary()
			first.backUp()
			second.activate("the activation", "", first.reading(false))

			second.vary()
			first.operator.reads(site, second.backUp())
			first.operator.send("POST", "/cluster/v1/standbys", fmt.Sprintf(standby, `,"overwrite":true`), nil, 201)
			first.takeOver("the failback", second)
			first.vary()
			second.takeOver("the switch", first)
			second.restoreInPlace()
		})
	}
}

// restoreElsewhere restores the project in a new cluster. One server has no backup, so it must be a failed item.
func (p *tenant) restoreElsewhere(site *restorer) (backups int) {
	backups, want, saved := p.backUp()+1, p.reading(true), p.some("server")
	unsaved := &projectKind{route: saved.kind.route, key: "server", add: func(p *tenant) string {
		return with(`"flavorRef":"s","imageRef":%q,"networks":"none"`, p.image)
	}}
	p.add(unsaved)
	p.operator.save("server", saved.id())
	site.reads(p.operator, backups)
	if _, failed := site.restoreShop("far"); failed != fmt.Sprintf("server x%dx\n", p.labels) {
		p.t.Fatalf("the server x%dx has no backup, and the restore's failed items are %q", p.labels, failed)
	}
	site.join(p.project, p.dice).readsAs("the restore", want, true, func(object) bool { return false })
	p.lan.must(site.at.stop())
	return backups
}

// restoreInPlace restores the project after it has changed. What was added must stay and be listed, and whatever does
// not return must be a failed item. A server or a volume that exists is left as it is, with its ports.
func (p *tenant) restoreInPlace() {
	p.backUp()
	want := p.reading(true)
	if notes, failed := p.operator.restoreShop("t"); failed != "" || strings.Contains(notes, "in the backup") {
		p.t.Errorf("nothing has changed, and the restore's failed items are %q", failed)
	}
	p.vary()
	before := p.reading(true)
	notes, failed := p.operator.restoreShop("t")
	p.settle()
	got := p.reading(true)
	names := func(text string, all reading, name string) bool {
		for o := all[name]; o.kind != nil; o = all[o.parent] {
			if word := cmp.Or(o.text("floating_ip_address"), o.label(), o.text("name"), o.text("fixed_ips", 0, "ip_address")); word != "" && strings.Contains(text, word) {
				return true
			}
		}
		return false
	}
	for name, o := range before {
		if want[name].kind == nil && o.label() != "" && (got[name].kind == nil || o.text("device_id") == "" && !names(notes, before, name)) {
			p.t.Errorf("the %s was added, and is gone or not listed", name)
		}
	}
	for _, o := range want { // These follow from other resources.
		tidy(o.fields, []string{"status", "dns_assignment", "trunk_details", "port_details"})
		if o.kind.key == "server" {
			tidy(o.fields, []string{"security_groups", "addresses"}) // They have the names of groups and networks.
		}
	}
	for name, lines := range want.differences(got, includes) {
		o := before[name]
		stayed := o.kind != nil && (o.kind.key == "server" || o.kind.key == "volume" || o.text("device_id") != "")
		needs := []string{name, want[name].text("device_id"), want[name].text("port_id"), want[name].text("internal_port_id")}
		if !stayed && !slices.ContainsFunc(needs, func(name string) bool { return names(failed, want, name) }) {
			if len(lines) == 1 && strings.HasPrefix(lines[0], "floating_ip_address") && strings.Contains(notes, want[name].text("floating_ip_address")+" is now") {
				continue // A deleted floating IP's address was taken.
			}
			p.t.Errorf("the %s is no failed item: %s", name, strings.Join(lines, "; "))
		}
	}
}

// includes reports whether a value is the wanted one, apart from what was added to it.
func includes(got, want any) bool {
	all, isList := got.([]any)
	if wanted, ok := want.([]any); ok && isList {
		return !slices.ContainsFunc(wanted, func(one any) bool {
			return !slices.ContainsFunc(all, func(other any) bool { return reflect.DeepEqual(one, other) })
		})
	}
	return want == nil || reflect.DeepEqual(got, want)
}
