package cluster

import (
	"encoding/base64"
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/btree"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Limits of Ceph pools.
const (
	maxCephPools    = 16
	maxCephMonitors = 16
)

// CephPool is an RBD pool of an existing Ceph cluster. It is a volume backend: a volume type selects
// it by giving Name as its SpecBackend.
type CephPool struct {
	ID       string   `json:"id"` // a UUID
	Revision uint64   `json:"revision"`
	Name     string   `json:"name"`     // lower-case letters, digits and hyphens; never changes
	Monitors []string `json:"monitors"` // each "host", "host:port" or "[address]:port"
	Pool     string   `json:"pool"`     // the pool's name in Ceph; never changes
	User     string   `json:"user"`     // the cephx user, without the prefix "client."
	Key      string   `json:"key"`      // the user's key in base64; never shown, never logged
	Created  Time     `json:"created"`

	FSID string `json:"fsid,omitempty"` // the ID of the Ceph cluster; never changes

	// These need command set 15, and never change.
	Namespace string `json:"namespace,omitempty"` // the RBD namespace in Pool that has the images
	DataPool  string `json:"data_pool,omitempty"` // has the images' data; Pool then has only their metadata
}

// Clone returns a copy that may be changed.
func (p *CephPool) Clone() *CephPool {
	c := *p
	c.Monitors = slices.Clone(p.Monitors)
	return &c
}

// String returns the pool's name, so that formatting a pool does not print its key.
func (p *CephPool) String() string { return p.Name }

// Backend returns the volume backend that the pool is.
func (p *CephPool) Backend() VolumeBackend { return poolBackend(p.Name) }

// PutCephPool registers a pool, or changes its monitors, user or key (see the note on Put ops in
// identity_ops.go). Volume types that already name the pool begin to use it.
type PutCephPool struct {
	Pool CephPool `json:"pool"`
}

// DeleteCephPool forgets a pool. It is refused with Conflict while a volume or a snapshot is in the
// pool. Volume types that name the pool stay, and match no backend.
type DeleteCephPool struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutCephPool) Kind() Kind    { return 440 }
func (*DeleteCephPool) Kind() Kind { return 441 }

type cephPoolTables struct {
	cephPools btree.Map[string, *CephPool]
}

func (cephPoolTables) commands() []commandDef {
	return []commandDef{
		op("PutCephPool", volumeState.saveCephPool).
			guards(commandSet14, keepsCopies, noServer),
		op("DeleteCephPool", volumeState.deleteCephPool).
			guards(ungated, keepsCopies, noServer),
	}
}

func (cephPoolTables) tables() []tableDef {
	return []tableDef{
		stored(172, func(t *tables) *btree.Map[string, *CephPool] { return &t.cephPools }, volumeState.putCephPool),
	}
}

func (s volumeState) putCephPool(p *CephPool) { s.t.cephPools.Set(p.ID, p) }

// CephPool finds a pool by its ID or its name.
func (v *View) CephPool(idOrName string) (*CephPool, bool) { return tablesOf(v).cephPool(idOrName) }

// CephPools yields all pools, by ID.
func (v *View) CephPools() iter.Seq[*CephPool] { return values(&tablesOf(v).cephPools) }

func (t *tables) cephPool(idOrName string) (*CephPool, bool) {
	for p := range values(&t.cephPools) {
		if p.ID == idOrName || p.Name == idOrName {
			return p, true
		}
	}
	return nil, false
}

// These values become parts of Ceph's configuration, of QEMU's URIs and of command lines.
var (
	cephBackendName = lazyregexp.New(`^[a-z][a-z0-9-]{0,31}$`)
	cephName        = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)
	cephHost        = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)
)

// Check returns an Invalid error if a field cannot be used. The error never includes the key.
func (p *CephPool) Check() error {
	if err := checkCephPool(p); err != nil {
		return err
	}
	return nil
}

func checkCephPool(p *CephPool) *Error {
	switch {
	case !cephBackendName.MatchString(p.Name):
		return Errorf(Invalid, "The name of a Ceph pool must begin with a lower-case letter, and have at most 32 lower-case letters, digits and hyphens.")
	case slices.Contains(backendNames(), p.Name):
		return Errorf(Invalid, "The name %s belongs to a built-in backend.", p.Name)
	case !cephName.MatchString(p.Pool):
		return Errorf(Invalid, "The pool's name in Ceph must have 1 to 128 letters, digits, dots, underscores and hyphens.")
	case p.Namespace != "" && !cephName.MatchString(p.Namespace), p.DataPool != "" && !cephName.MatchString(p.DataPool):
		return Errorf(Invalid, "The namespace and the data pool must each have at most 128 letters, digits, dots, underscores and hyphens.")
	case !cephName.MatchString(p.User) || strings.HasPrefix(p.User, "client."):
		return Errorf(Invalid, "The Ceph user must have 1 to 128 letters, digits, dots, underscores and hyphens, without the prefix \"client.\".")
	case !isCephKey(p.Key):
		return Errorf(Invalid, "The key is not a cephx key. Use the output of `ceph auth get-key`.")
	case len(p.Monitors) == 0 || len(p.Monitors) > maxCephMonitors:
		return Errorf(Invalid, "A Ceph pool needs 1 to %d monitors.", maxCephMonitors)
	}
	for i, m := range p.Monitors {
		if !isCephMonitor(m) {
			return Errorf(Invalid, "Monitor %d is not valid: want a host name or an IP address, with an optional port.", i+1)
		}
	}
	return checkID("Ceph pool", p.ID)
}

// isCephKey reports whether text is an encoded CryptoKey of Ceph: a type, a time, a length and the
// secret. Ceph's programs print a key that they cannot decode, so none may reach them.
func isCephKey(text string) bool {
	const header, minSecret = 12, 16
	if len(text) > maxText {
		return false
	}
	b, err := base64.StdEncoding.DecodeString(text)
	return err == nil && base64.StdEncoding.EncodeToString(b) == text && len(b) >= header+minSecret &&
		slices.Contains([]uint16{1, 2}, binary.LittleEndian.Uint16(b)) &&
		int(binary.LittleEndian.Uint16(b[header-2:])) == len(b)-header
}

func isCephMonitor(m string) bool {
	if a, err := netip.ParseAddrPort(m); err == nil {
		return a.Port() != 0 && a.Addr().Zone() == ""
	}
	if a, err := netip.ParseAddr(m); err == nil {
		return a.Zone() == ""
	}
	host, port, hasPort := strings.Cut(m, ":")
	n, err := strconv.ParseUint(port, 10, 16)
	return cephHost.MatchString(host) && (!hasPort || err == nil && n != 0)
}

// CheckCephLayout refuses a pool with a namespace or a data pool while a node does not know those.
func (v *View) CheckCephLayout(p *CephPool) error {
	if err := tablesOf(v).checkCephLayoutGate(p); err != nil {
		return err
	}
	return nil
}

func (t *tables) checkCephLayoutGate(p *CephPool) *Error {
	if p.Namespace+p.DataPool != "" && !t.allKnow(commandSet15) {
		return Errorf(Conflict, "A Ceph pool cannot have a namespace or a data pool until all nodes are upgraded.")
	}
	return nil
}

func (s volumeState) saveCephPool(o *PutCephPool) ([]string, *Error) {
	p := o.Pool.Clone()
	if err := s.t.checkCephLayoutGate(p); err != nil {
		return nil, err
	}
	old, exists := lookup(&s.t.cephPools, p.ID)
	if err := checkCephPool(p); err != nil {
		return nil, err
	}
	if err := revised("Ceph pool", p.ID, p.Revision, old.Revision, exists); err != nil {
		return nil, err
	}
	_, taken := s.t.cephPool(p.Name)
	_, directory := s.t.storagePools.Get(p.Name)
	switch {
	case directory:
		return nil, Errorf(Conflict, "The pool %s exists already.", p.Name)
	case exists && (p.Name != old.Name || p.Pool != old.Pool || p.Namespace != old.Namespace || p.DataPool != old.DataPool):
		return nil, Errorf(Invalid, "Only the monitors, the user and the key of Ceph pool %s can be changed.", old.Name)
	case !exists && taken:
		return nil, Errorf(Conflict, "The Ceph pool %s exists already.", p.Name)
	case !exists && s.t.cephPools.Len() >= maxCephPools:
		return nil, Errorf(Conflict, "A cluster can have at most %d Ceph pools.", maxCephPools)
	}
	if err := s.t.checkCephCluster(p, old); err != nil {
		return nil, err
	}
	p.Revision, p.Created = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time)
	s.putCephPool(p)
	s.linkTypesToPools()
	return []string{p.ID}, nil
}

func (s volumeState) deleteCephPool(o *DeleteCephPool) ([]string, *Error) {
	p, ok := s.t.cephPools.Get(o.ID)
	if !ok {
		return nil, missing("Ceph pool", clip(o.ID, maxID))
	}
	if user := s.t.poolUser(p.Name); user != "" {
		return nil, Errorf(Conflict, "The Ceph pool %s cannot be removed, because it holds %s.", p.Name, user)
	}
	if err := s.forgetCephClients(p); err != nil {
		return nil, err
	}
	s.t.cephPools.Delete(p.ID)
	s.forgetPool(p.Name)
	return []string{p.ID}, nil
}

// poolUser names something that is in a pool, or returns "". It reads all volumes, which is
// acceptable because pools are rarely removed.
func (t *tables) poolUser(name string) string {
	for _, m := range t.allPendingDiskMoves() {
		if m.To.Pool == name {
			return "the new copy of disk " + m.Disk
		}
	}
	for v := range values(&t.volumes) {
		if v.Traits.Pool == name || v.Retype != nil && v.Retype.Pool == name {
			return "volume " + string(v.ID)
		}
	}
	for n := range values(&t.snapshots) {
		if n.File.Pool == name {
			return "snapshot " + string(n.ID)
		}
	}
	for r := range values(&t.orphanedFiles) {
		if r.Pool == name {
			return "an old copy of volume " + string(r.Volume) + " that is still being deleted"
		}
	}
	return t.serverSnapshotIn(name)
}
