package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// tenant is a member of the project "shop" at one site. It makes random changes, and reads them through the public API.
type tenant struct {
	*customer
	*dice
	operator          *restorer
	project, external string
	objects           map[string][]object // by the keys of their kinds
}

// dice are shared by the sites of a project, so that its labels and addresses are unique.
type dice struct {
	random *rand.Rand
	count  int
	labels int
}

func (d *dice) next() int {
	d.count = d.count%240 + 1
	return 5 + d.count
}

func pick[T any](p *tenant, choices ...T) T { return choices[p.random.IntN(len(choices))] }

// object is a resource as the API shows it.
type object struct {
	kind        *projectKind
	url, parent string
	fields      map[string]any
}

// text returns the text at a path of field names and list positions, or "".
func (o object) text(path ...any) string {
	var at any = o.fields
	for _, step := range path {
		fields, _ := at.(map[string]any)
		list, _ := at.([]any)
		if name, ok := step.(string); ok {
			at = fields[name]
		} else if at = nil; step.(int) < len(list) {
			at = list[step.(int)]
		}
	}
	text, _ := at.(string)
	return text
}

func (o object) id() string { return o.text("id") }

var labelPattern = regexp.MustCompile(`\bx\d+x\b`)

// label is what the test has written into a resource to know it under another ID. It is empty for what the cluster made.
func (o object) label() string {
	return labelPattern.FindString(o.text("description") + " " + o.text("name") + " " + o.text("value"))
}

// join gives a user a role in the site's project, and logs in.
func (r *restorer) join(project string, d *dice) *tenant {
	r.t.Helper()
	var user struct{ User struct{ ID string } }
	var roles struct{ Roles []struct{ ID string } }
	const password = "a long enough password"
	r.send("POST", "/identity/v3/users", `{"user":{"name":"member","password":"`+password+`"}}`, &user, 201)
	r.send("GET", "/identity/v3/roles?name=member", "", &roles, 200)
	r.send("PUT", "/identity/v3/projects/"+project+"/users/"+user.User.ID+"/roles/"+roles.Roles[0].ID, "", nil, 204)
	member := logIn(r.t, r.at, "member", password, "shop")
	member.microversion = "compute 2.60"
	return &tenant{
		customer: &customer{administrator: member, lan: r.lan, at: r.at}, dice: d, operator: r, project: project,
		external: r.listed("networks", "name=public")[0].ID,
	}
}

// try makes a request that may be refused, unless a part of it is missing.
func (p *tenant) try(method, url, body string) bool {
	p.t.Helper()
	if url == "" || body == "" {
		return false
	} else if method == "DELETE" {
		body = ""
	}
	status := p.call(p.at, method, url, "application/json", []byte(body), nil)
	if p.t.Logf("%s: %s %s %s: %d", p.at.cfg.Name, method, url, body, status); status >= 500 {
		p.t.Fatalf("the request has failed")
	}
	return status < 300
}

var routeParameter = regexp.MustCompile(`\{\w+\}`)

func (k *projectKind) collection(parent string) string {
	versions := strings.NewReplacer("/network/", "/network/v2.0/", "/compute/", "/compute/v2.1/", "/volume/", "/volume/v3/", "/load-balancer/", "/load-balancer/v2/")
	return routeParameter.ReplaceAllString(versions.Replace(k.route), parent)
}

// read returns all of the project's resources, in an order that does not depend on their IDs.
func (p *tenant) read() []object {
	p.objects = map[string][]object{}
	var all []object
	for i := range projectKinds {
		k, parents := &projectKinds[i], []object{{}}
		if k.parent != "" {
			parents = p.objects[k.parent]
		}
		for _, parent := range parents {
			p.objects[k.key] = append(p.objects[k.key], p.list(k, parent.id())...)
		}
		order := func(o object) string {
			return o.label() + o.text("fixed_ips", 0, "ip_address") + p.byID(o.text("security_group_id")).label() + o.text("direction") + o.text("ethertype")
		}
		slices.SortFunc(p.objects[k.key], func(a, b object) int { return strings.Compare(order(a), order(b)) })
		all = append(all, p.objects[k.key]...)
	}
	return all
}

func (p *tenant) list(k *projectKind, parent string) (all []object) {
	var page map[string]json.RawMessage
	url := k.collection(parent)
	if status := p.call(p.at, "GET", url+map[string]string{"server": "/detail", "volume": "/detail"}[k.key], "", nil, &page); status != 200 {
		p.t.Fatalf("GET %s: %d", url, status)
	}
	maps.DeleteFunc(page, func(key string, _ json.RawMessage) bool { return strings.HasSuffix(key, "_links") })
	for _, text := range page {
		var records []map[string]any
		p.lan.must(json.Unmarshal(text, &records))
		for _, fields := range records {
			if o := (object{k, fmt.Sprint(url, "/", fields["id"]), parent, fields}); cmp.Or(o.text("project_id"), p.project) == p.project {
				all = append(all, o)
			}
		}
	}
	return all
}

// some returns a resource that the test has made, or one of the project's default group and its servers' ports.
func (p *tenant) some(key string) object {
	all := slices.DeleteFunc(slices.Clone(p.objects[key]), func(o object) bool {
		return key == "port" && o.label() == "" && !strings.HasPrefix(o.text("device_owner"), "compute:")
	})
	if len(all) == 0 {
		return object{}
	}
	return pick(p, all...)
}

func (p *tenant) byID(id string) object {
	for _, all := range p.objects {
		if i := slices.IndexFunc(all, func(o object) bool { return o.id() == id }); i >= 0 {
			return all[i]
		}
	}
	return object{}
}

func (p *tenant) addressIn(subnet object) string {
	return with("%s%d", strings.TrimSuffix(subnet.text("cidr"), "0/24"), p.next())
}

// settle waits until nothing is being done with a server or a volume.
func (p *tenant) settle() {
	p.t.Helper()
	p.lan.until("the servers and volumes are at rest", func() bool {
		return !slices.ContainsFunc(p.read(), func(o object) bool {
			status := o.text("status")
			return (o.kind.key == "server" || o.kind.key == "volume") && !p.isCopy(o) &&
				(!slices.Contains([]string{"ACTIVE", "available", "in-use"}, status) || o.text("OS-EXT-STS:task_state") != "")
		})
	})
}

// isCopy reports whether a server or a volume is one that a standby keeps, because the other site has deleted it.
func (p *tenant) isCopy(o object) bool {
	var res struct {
		Standby struct{ Members []struct{ ID, Status string } }
	}
	p.operator.call(p.at, "GET", "/cluster/v1/standbys/shop", "", nil, &res)
	return slices.ContainsFunc(res.Standby.Members, func(m struct{ ID, Status string }) bool { return m.ID == o.id() && m.Status == "deleted" })
}

// add creates a resource of a kind, and reports whether one of several tries has succeeded.
func (p *tenant) add(k *projectKind) bool {
	for range 30 {
		p.labels++
		fields, label, parent := k.add(p), fmt.Sprintf("x%dx", p.labels), p.some(k.parent).id()
		if fields == "" || k.parent != "" && parent == "" {
			continue
		}
		if !slices.Contains([]string{"member", "healthmonitor", "rule"}, k.key) {
			fields += `,"description":"LABEL"`
		}
		if !slices.Contains([]string{"security_group_rule", "floatingip", "port_forwarding", "rule"}, k.key) {
			fields += `,"name":"LABEL"`
		}
		if p.try("POST", k.collection(parent), fmt.Sprintf(`{%q:{%s}}`, k.key, strings.ReplaceAll(fields, "LABEL", label))) {
			p.settle()
			return true
		}
	}
	return false
}

func (p *tenant) change(k *projectKind) {
	o := p.some(k.key)
	if o.kind == nil || k.change == nil || p.isCopy(o) {
		return
	}
	fields := strings.ReplaceAll(k.change(p, o), "NAME", fmt.Sprint(o.label(), " ", p.next()))
	p.try("PUT", o.url, with(`{%q:{%s}}`, k.key, fields))
	if k.parent == "" && k.key != "volume" && !strings.Contains(k.route, "lbaas") {
		p.try("PUT", o.url+"/tags", with(`{"tags":["t%d"]}`, p.next()))
	}
	p.settle()
}

// build creates some resources of every kind. Its first router connects all subnets.
func (p *tenant) build() {
	p.read()
	for i := range projectKinds {
		k := &projectKinds[i]
		for n := range cmp.Or(map[string]int{"port": 8, "subnet": 3, "floatingip": 3, "listener": 3, "security_group_rule": 4, "trunk": 1}[k.key], 2) {
			if !p.add(k) && n == 0 {
				p.t.Fatalf("no %s could be created", k.key)
			}
			if k.key == "router" && n == 0 {
				for _, subnet := range p.objects["subnet"] {
					p.try("PUT", p.some("router").url+"/add_router_interface", with(`{"subnet_id":%q}`, subnet.id()))
				}
			}
		}
	}
}

// vary deletes, adds and changes a resource of each kind, as far as the API allows. The project keeps a server.
func (p *tenant) vary() {
	p.settle()
	for _, k := range slices.Backward(projectKinds) {
		servers := slices.DeleteFunc(slices.Clone(p.objects["server"]), p.isCopy)
		for range 3 {
			o := p.some(k.key)
			if o.kind == nil || k.key == "server" && len(servers) < 2 || p.isCopy(o) {
				continue
			}
			if p.try("DELETE", o.url+map[string]string{"loadbalancer": "?cascade=true"}[k.key], "{}") {
				p.lan.until("it is gone", func() bool { return p.call(p.at, "GET", o.url, "", nil, nil) == 404 })
				p.settle()
				break
			}
		}
	}
	for i := range projectKinds {
		p.add(&projectKinds[i])
		p.change(&projectKinds[i])
		p.change(&projectKinds[i])
	}
}

// backUp saves each server, and each volume that none has.
func (p *tenant) backUp() (backups int) {
	p.settle()
	for _, o := range slices.Concat(p.objects["volume"], p.objects["server"]) {
		if o.text("status") != "in-use" && !p.isCopy(o) {
			p.operator.save(o.kind.key, o.id())
			backups++
		}
	}
	return backups
}
