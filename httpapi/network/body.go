package network

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// maxBulk bounds how many things one request makes.
const maxBulk = 100

// attributes are the fields of a request's object, kept raw so that what is absent, null and set can be told apart.
type attributes map[string]json.RawMessage

// single reads {"name": {...}}, for an update. Attributes that are not allowed are refused in Neutron's words.
func single(r *http.Request, name string, allowed []string) (attributes, error) {
	all, many, err := objects(r, name, allowed)
	if err != nil {
		return nil, err
	}
	if many {
		return nil, cluster.Errorf(cluster.Invalid, "Unable to find '%s' in request body", name)
	}
	return all[0], nil
}

// objects reads {"name": {...}} or {"names": [{...}, ...]}; many tells which it was.
func objects(r *http.Request, name string, allowed []string) (all []attributes, many bool, err error) {
	body, err := rest.Decode[map[string]json.RawMessage](r)
	if err != nil {
		return nil, false, err
	}
	if raw, ok := body[plural(name)]; ok {
		many = true
		if err := json.Unmarshal(raw, &all); err != nil || len(all) == 0 || len(all) > maxBulk {
			return nil, true, cluster.Errorf(cluster.Invalid, "Bulk operation: %s must be a list of 1 to %d objects", plural(name), maxBulk)
		}
		for i, a := range all { // An item may be wrapped like the body of a single request.
			var inner attributes
			if len(a) == 1 && json.Unmarshal(a[name], &inner) == nil && inner != nil {
				all[i] = inner
			}
		}
	} else {
		var a attributes
		raw, ok := body[name]
		if !ok || json.Unmarshal(raw, &a) != nil || a == nil {
			return nil, false, cluster.Errorf(cluster.Invalid, "Unable to find '%s' in request body", name)
		}
		all = []attributes{a}
	}
	for _, a := range all {
		if err := a.checkKnown(name, allowed); err != nil {
			return nil, many, err
		}
	}
	return all, many, nil
}

// checkKnown refuses malformed IDs, and attributes that a resource does not have. It drops the
// unsupported ones that ask for nothing.
func (a attributes) checkKnown(resource string, allowed []string) error {
	var unknown []string
	for key := range a {
		if slices.Contains(unsupportedAttributes[resource], key) && a.isUnset(key) {
			delete(a, key)
		} else if !slices.Contains(allowed, key) {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		slices.Sort(unknown)
		return cluster.Errorf(cluster.Invalid, "Unrecognized attribute(s) '%s'", strings.Join(unknown, ", "))
	}
	return a.checkIDs()
}

// unsupportedAttributes belong to extensions that are not served. Tools that copy resources from
// another cloud send them, so they are accepted with a value that asks for nothing.
var unsupportedAttributes = map[string][]string{
	"network": {"vlan_transparent", "qinq"},
	"subnet":  {"segment_id", "dns_publish_fixed_ip"},
	"port":    {"dns_domain", "propagate_uplink_status", "device_profile", "numa_affinity_policy", "hints"},
	"router":  {"enable_ndp_proxy", "enable_default_route_bfd", "enable_default_route_ecmp"},
}

// isUnset reports whether an attribute is null, false or empty.
func (a attributes) isUnset(key string) bool {
	yes, isBool := truth(a.scalar(key))
	return isBool && !yes || slices.Contains(nothings, string(bytes.TrimSpace(a[key])))
}

// idAttributes are the attributes that Neutron requires to be UUIDs, whatever the resource.
var idAttributes = []string{
	"network_id", "subnet_id", "port_id", "floating_network_id", "internal_port_id", "subnetpool_id", "address_scope_id", "object_id",
	"qos_policy_id", "resource_id", "target_id", firstInterface,
}

// checkIDs refuses a malformed ID, which a lookup would report as not found.
func (a attributes) checkIDs() error {
	for _, key := range idAttributes {
		var id string
		if err := read(a, key, &id); err != nil {
			return err
		}
		if id != "" && !rest.IsUUID(id) && (key != "subnetpool_id" || id != prefixDelegation) {
			return notUUID(key, id)
		}
	}
	return nil
}

func notUUID(key, id string) error {
	return cluster.InvalidInput(key, "'%s' is not a valid UUID.", clip(id))
}

// has tells whether an attribute was given at all.
func (a attributes) has(key string) bool { _, ok := a[key]; return ok }

// null tells whether an attribute was given as null.
func (a attributes) null(key string) bool {
	return bytes.Equal(bytes.TrimSpace(a[key]), []byte("null"))
}

// read decodes an attribute into a value, which keeps what it has when the attribute is absent. Null sets the zero value.
func read[T any](a attributes, key string, into *T) error {
	raw, ok := a[key]
	if !ok {
		return nil
	}
	if a.null(key) {
		var zero T
		*into = zero
		return nil
	}
	var v T
	if err := json.Unmarshal(raw, &v); err != nil {
		return cluster.InvalidInput(key, "'%s' is not of the right type.", clip(string(raw)))
	}
	*into = v
	return nil
}

// text decodes a text and checks its length.
func (a attributes) text(key string, into *string, longest int) error {
	if err := read(a, key, into); err != nil {
		return err
	}
	return rest.CheckText(key, *into, 0, longest)
}

// checkCommon validates the attributes that mean the same in all resources. As in Neutron, that comes
// before the policy and before the record is looked up.
func (a attributes) checkCommon() error {
	var text string
	var truth bool
	return firstError(a.text("name", &text, maxName), a.text("description", &text, maxDescription), a.boolean("shared", &truth),
		a.boolean("is_default", &truth), a.boolean("enabled", &truth), a.boolean("admin_state_up", &truth))
}

// scalar returns an attribute as it was written, without quotes.
func (a attributes) scalar(key string) string {
	return strings.Trim(string(bytes.TrimSpace(a[key])), `"`)
}

// truth reads a boolean in the spellings that Neutron takes.
func truth(text string) (value, ok bool) {
	value, err := usertext.Bool(text)
	return value, err == nil
}

// boolean decodes a boolean.
func (a attributes) boolean(key string, into *bool) error {
	if !a.has(key) {
		return nil
	}
	value, ok := truth(a.scalar(key))
	if !ok {
		return cluster.InvalidInput(key, "'%s' cannot be converted to boolean.", clip(string(a[key])))
	}
	*into = value
	return nil
}

// readNumber is read for an integer, which Neutron also takes as a string.
func readNumber[T int | int64](a attributes, key string, into *T) error {
	if n, err := strconv.ParseInt(strings.TrimSpace(a.scalar(key)), 10, 64); err == nil {
		*into = T(n)
		return nil
	}
	return read(a, key, into)
}

// notEmpty refuses an empty string in attributes where it would be taken for an absent value.
func (a attributes) notEmpty(keys ...string) error {
	for _, key := range keys {
		if a.has(key) && a.scalar(key) == "" {
			return cluster.InvalidInput(key, "the value is empty.")
		}
	}
	return nil
}

// onlyMembers refuses a list of objects in which one has an unknown or an empty member.
func (a attributes) onlyMembers(key string, known ...string) error {
	var entries []attributes
	if err := read(a, key, &entries); err != nil {
		return err
	}
	for _, entry := range entries {
		for _, name := range slices.Sorted(maps.Keys(entry)) {
			if !slices.Contains(known, name) {
				return cluster.InvalidInput(key, "'%s' is not one of %s.", clip(name), strings.Join(known, ", "))
			}
		}
		if err := entry.notEmpty(known...); err != nil {
			return err
		}
	}
	return nil
}

func clip(s string) string {
	if len(s) > 100 {
		return s[:100] + "..."
	}
	return s
}

// owner is the project that a new thing belongs to: the caller's, or, for administrators, the one that the body names.
func (a attributes) owner(c *rest.Caller) (cluster.ProjectID, error) {
	project := string(c.ProjectID())
	for _, key := range []string{"tenant_id", "project_id"} {
		if err := a.text(key, &project, 64); err != nil {
			return "", err
		}
	}
	if a.has("tenant_id") && a.has("project_id") && !a.null("tenant_id") && a.scalar("tenant_id") != a.scalar("project_id") {
		return "", cluster.Errorf(cluster.Invalid, "'project_id' and 'tenant_id' do not match")
	}
	if project != string(c.ProjectID()) && !c.Admin() {
		return "", cluster.Errorf(cluster.Invalid,
			"Specifying 'project_id' or 'tenant_id' other than the authenticated project in request requires admin privileges")
	}
	if project == "" {
		return "", cluster.Errorf(cluster.Invalid, "Running without keystone AuthN requires that tenant_id is specified")
	}
	return cluster.ProjectID(project), nil
}

// adminOnly refuses attributes that only administrators may set. In a request that makes something, saying what is so
// anyway is not setting it: clients send "shared": false.
func (a attributes) adminOnly(c *rest.Caller, rule string, keys ...string) error {
	making := strings.HasPrefix(rule, "create_")
	for _, key := range keys {
		if !a.has(key) || c.Admin() || making && slices.Contains(nothings, string(bytes.TrimSpace(a[key]))) {
			continue
		}
		return deniedAttribute(rule, key)
	}
	return nil
}

// nothings are the values that the attributes of administrators have when nobody sets them.
var nothings = []string{"null", "false", `""`, "{}", "[]"}

// deniedAttribute is the refusal of an attribute that the caller's roles do not allow.
func deniedAttribute(rule, key string) error {
	return &rest.HTTPError{Status: http.StatusForbidden, Code: cluster.Forbidden, Type: "PolicyNotAuthorized",
		Message: "(rule:" + rule + " and rule:" + rule + ":" + key + ") is disallowed by policy"}
}

// readOnly refuses attributes that an update may not have.
func (a attributes) readOnly(keys ...string) error {
	for _, key := range keys {
		if a.has(key) {
			return cluster.Errorf(cluster.Invalid, "Cannot update read-only attribute %s", key)
		}
	}
	return nil
}

// network is the network that a new subnet or port is on.
func (a attributes) network() (string, error) {
	id := ""
	if err := a.text("network_id", &id, maxName); err != nil {
		return "", err
	}
	if id == "" {
		return "", cluster.Errorf(cluster.Invalid, "Failed to parse request. Required attribute 'network_id' not specified")
	}
	return id, a.checkIDs()
}
