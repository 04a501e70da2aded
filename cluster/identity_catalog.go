package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// BuiltInRegion is the region of the cluster's own services. It always exists, and has a record
// only after it was changed.
const BuiltInRegion = "RegionOne"

// Region is a region of the service catalog.
type Region struct {
	ID          string     `json:"id"` // chosen by the client
	Revision    uint64     `json:"revision"`
	Description string     `json:"description,omitempty"`
	Parent      string     `json:"parent,omitempty"`
	Attributes  Attributes `json:"attributes,omitempty"`
}

// Service is a service that an administrator registered in the catalog. The cluster's own services
// have no record.
type Service struct {
	ID         string     `json:"id"`
	Revision   uint64     `json:"revision"`
	Type       string     `json:"type"`
	Name       string     `json:"name,omitempty"`
	Disabled   bool       `json:"disabled,omitempty"`
	Attributes Attributes `json:"attributes,omitempty"`
}

// Endpoint is a registered address of a service.
type Endpoint struct {
	ID         string     `json:"id"`
	Revision   uint64     `json:"revision"`
	Service    string     `json:"service"`
	Region     string     `json:"region,omitempty"`
	Interface  string     `json:"interface"` // "public", "internal" or "admin"
	URL        string     `json:"url"`       // may contain substitutions such as $(project_id)s
	Disabled   bool       `json:"disabled,omitempty"`
	Attributes Attributes `json:"attributes,omitempty"`
}

// EndpointGroup selects the endpoints that match all of its filters.
type EndpointGroup struct {
	ID          string            `json:"id"`
	Revision    uint64            `json:"revision"`
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	Filters     map[string]string `json:"filters,omitempty"` // by "interface", "service_id" or "region_id"
}

// EndpointFilter adds an endpoint or an endpoint group to the catalog of a project. A project whose
// filters select any endpoint sees only the selected ones.
type EndpointFilter struct {
	Project  ProjectID `json:"project"`
	Endpoint string    `json:"endpoint,omitempty"`
	Group    string    `json:"group,omitempty"` // then Endpoint is empty
}

func (f EndpointFilter) key() string { return key(string(f.Project), f.Endpoint, f.Group) }

// Policy is a document that Keystone's policy API stores for other services. It has no effect on
// the cluster's own authorization.
type Policy struct {
	ID         string     `json:"id"`
	Revision   uint64     `json:"revision"`
	Type       string     `json:"type"`
	Blob       string     `json:"blob"`
	Attributes Attributes `json:"attributes,omitempty"`
}

// PutRegion creates or replaces a region (see the note on Put ops in identity_ops.go).
type PutRegion struct {
	Region Region `json:"region"`
}

// DeleteRegion removes a region and the regions below it. Forbidden while one has an endpoint.
type DeleteRegion struct {
	ID string `json:"id"`
}

// PutService creates or replaces a service.
type PutService struct {
	Service Service `json:"service"`
}

// DeleteService removes a service and its endpoints.
type DeleteService struct {
	ID string `json:"id"`
}

// PutEndpoint creates or replaces an endpoint.
type PutEndpoint struct {
	Endpoint       Endpoint `json:"endpoint"`
	BuiltInService bool     `json:"built_in_service,omitempty"` // the service has no record
	CreateRegion   bool     `json:"create_region,omitempty"`    // if the region does not exist
}

// DeleteEndpoint removes an endpoint and the filters that name it.
type DeleteEndpoint struct {
	ID string `json:"id"`
}

// PutEndpointGroup creates or replaces an endpoint group.
type PutEndpointGroup struct {
	Group EndpointGroup `json:"group"`
}

// DeleteEndpointGroup removes an endpoint group and the filters that name it.
type DeleteEndpointGroup struct {
	ID string `json:"id"`
}

// PutEndpointFilter adds a filter to a project. It is idempotent.
type PutEndpointFilter struct {
	Filter          EndpointFilter `json:"filter"`
	BuiltInEndpoint bool           `json:"built_in_endpoint,omitempty"` // the endpoint has no record
}

// DeleteEndpointFilter removes a filter from a project.
type DeleteEndpointFilter struct {
	Filter EndpointFilter `json:"filter"`
}

// PutPolicy creates or replaces a policy.
type PutPolicy struct {
	Policy Policy `json:"policy"`
}

// DeletePolicy removes a policy.
type DeletePolicy struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutRegion) Kind() Kind            { return 290 }
func (*DeleteRegion) Kind() Kind         { return 291 }
func (*PutService) Kind() Kind           { return 292 }
func (*DeleteService) Kind() Kind        { return 293 }
func (*PutEndpoint) Kind() Kind          { return 294 }
func (*DeleteEndpoint) Kind() Kind       { return 295 }
func (*PutEndpointGroup) Kind() Kind     { return 296 }
func (*DeleteEndpointGroup) Kind() Kind  { return 297 }
func (*PutEndpointFilter) Kind() Kind    { return 298 }
func (*DeleteEndpointFilter) Kind() Kind { return 299 }
func (*PutPolicy) Kind() Kind            { return 300 }
func (*DeletePolicy) Kind() Kind         { return 301 }

// serviceCatalogTables holds what administrators registered in the service catalog.
type serviceCatalogTables struct {
	regions         btree.Map[string, *Region]
	services        btree.Map[string, *Service]
	endpoints       btree.Map[string, *Endpoint]
	endpointGroups  btree.Map[string, *EndpointGroup]
	endpointFilters btree.Map[string, EndpointFilter] // project, endpoint, group
	policies        btree.Map[string, *Policy]
}

func (serviceCatalogTables) commands() []commandDef {
	return []commandDef{
		op("PutRegion", identityState.saveRegion).
			guards(ungated, keepsCopies, noServer),
		op("DeleteRegion", identityState.deleteRegion).
			guards(ungated, keepsCopies, noServer),
		op("PutService", identityState.saveService).
			guards(ungated, keepsCopies, noServer),
		op("DeleteService", identityState.deleteService).
			guards(ungated, keepsCopies, noServer),
		op("PutEndpoint", identityState.saveEndpoint).
			guards(ungated, keepsCopies, noServer),
		op("DeleteEndpoint", identityState.deleteEndpoint).
			guards(ungated, keepsCopies, noServer),
		op("PutEndpointGroup", identityState.saveEndpointGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteEndpointGroup", identityState.deleteEndpointGroup).
			guards(ungated, keepsCopies, noServer),
		op("PutEndpointFilter", identityState.saveEndpointFilter).
			guards(ungated, keepsCopies, noServer),
		op("DeleteEndpointFilter", identityState.deleteEndpointFilter).
			guards(ungated, keepsCopies, noServer),
		op("PutPolicy", identityState.savePolicy).
			guards(ungated, keepsCopies, noServer),
		op("DeletePolicy", identityState.deletePolicy).
			guards(ungated, keepsCopies, noServer),
	}
}

func (serviceCatalogTables) tables() []tableDef {
	return []tableDef{
		stored(100, func(t *tables) *btree.Map[string, *Region] { return &t.regions }, identityState.putRegion),
		stored(101, func(t *tables) *btree.Map[string, *Service] { return &t.services }, identityState.putService),
		stored(102, func(t *tables) *btree.Map[string, *Endpoint] { return &t.endpoints }, identityState.putEndpoint),
		stored(103, func(t *tables) *btree.Map[string, *EndpointGroup] { return &t.endpointGroups }, identityState.putEndpointGroup),
		stored(104, func(t *tables) *btree.Map[string, EndpointFilter] { return &t.endpointFilters }, identityState.putEndpointFilter),
		stored(105, func(t *tables) *btree.Map[string, *Policy] { return &t.policies }, identityState.putPolicy),
	}
}

// Region finds a region by ID. BuiltInRegion is always found.
func (v *View) Region(id string) (*Region, bool) { return tablesOf(v).region(id) }

func (t *tables) region(id string) (*Region, bool) {
	r, ok := t.regions.Get(id)
	if !ok && id == BuiltInRegion {
		return &Region{ID: id}, true
	}
	return r, ok
}

// Regions yields BuiltInRegion and then all other regions, by ID.
//
//go:noinline
func (v *View) Regions() iter.Seq[*Region] {
	return func(yield func(*Region) bool) {
		if builtIn, _ := tablesOf(v).region(BuiltInRegion); yield(builtIn) {
			tablesOf(v).regions.Scan(func(id string, r *Region) bool { return id == BuiltInRegion || yield(r) })
		}
	}
}

// Service finds a registered service by ID.
func (v *View) Service(id string) (*Service, bool) { return tablesOf(v).services.Get(id) }

// Services yields the registered services, by ID.
func (v *View) Services() iter.Seq[*Service] { return values(&tablesOf(v).services) }

// Endpoint finds a registered endpoint by ID.
func (v *View) Endpoint(id string) (*Endpoint, bool) { return tablesOf(v).endpoints.Get(id) }

// Endpoints yields the registered endpoints, by ID.
func (v *View) Endpoints() iter.Seq[*Endpoint] { return values(&tablesOf(v).endpoints) }

// EndpointGroup finds an endpoint group by ID.
func (v *View) EndpointGroup(id string) (*EndpointGroup, bool) {
	return tablesOf(v).endpointGroups.Get(id)
}

// EndpointGroups yields all endpoint groups, by ID.
func (v *View) EndpointGroups() iter.Seq[*EndpointGroup] { return values(&tablesOf(v).endpointGroups) }

// EndpointFilters yields the filters of all projects, by project.
func (v *View) EndpointFilters() iter.Seq[EndpointFilter] {
	return values(&tablesOf(v).endpointFilters)
}

// EndpointFiltersOf yields the filters of one project.
func (v *View) EndpointFiltersOf(p ProjectID) iter.Seq[EndpointFilter] {
	return prefixed(&tablesOf(v).endpointFilters, string(p)+sep)
}

// HasEndpointFilter reports whether the filter exists.
func (v *View) HasEndpointFilter(f EndpointFilter) bool {
	_, ok := tablesOf(v).endpointFilters.Get(f.key())
	return ok
}

// Policy finds a policy by ID.
func (v *View) Policy(id string) (*Policy, bool) { return tablesOf(v).policies.Get(id) }

// Policies yields all policies, by ID.
func (v *View) Policies() iter.Seq[*Policy] { return values(&tablesOf(v).policies) }

// Selects reports whether the endpoint matches all filters of the group.
func (g *EndpointGroup) Selects(e *Endpoint) bool {
	matches := func(filter, value string) bool {
		want, ok := g.Filters[filter]
		return !ok || want == value
	}
	return matches("interface", e.Interface) && matches("service_id", e.Service) && matches("region_id", e.Region)
}
