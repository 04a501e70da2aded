package cluster

import (
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// tables is everything that is replicated, and the indexes made from it. Values are never changed once they are
// in a table: a change clones, then sets. Copying tables is cheap: the trees share their nodes until written.
//
// Composite keys are joined with sep, which no ID can hold.
type tables struct {
	meta         meta
	feed         feed[InstanceID] // the feeds are part of no comparison
	nodeFeed     feed[NodeID]
	securityFeed feed[SecurityGroupID]
	networkFeed  feed[NetworkID]
	routerFeed   feed[RouterID]
	origin       *forkOrigin // nil: this is no fork

	nodeTables
	nodeLinkTables
	replacementTables
	storageAlertTables
	apiAddressTables
	apiCertificateTables
	identityTables
	serviceCatalogTables
	trustTables
	userCredentialTables
	secretTables
	accessRuleTables
	federationTables
	serverGrantTables
	catalogTables
	metadefTables
	networkTables
	securityTables
	addressGroupTables
	rbacTables
	subnetPoolTables
	routerTables
	floatingIPTables
	topologyTables
	loadBalancerTables
	balancerFlavorTables
	qosPolicyTables
	trunkTables
	networkLogTables
	networkGrantTables
	observedPortTables
	tunnelEncryptionTables
	instanceTables
	instanceIndexTables
	consoleTables
	groupTables
	aggregateTables
	volumeTables
	spaceTables
	qosTables
	storagePoolTables
	poolSettingTables
	sanTables
	cephPoolTables
	cephClientTables
	volumeNoteTables
	volumeGroupTypeTables
	volumeGroupTables
	defaultTypeTables
	importJobTables
	quotaTables
	requestTables
	eventTables
	webhookTables
	bmcTables
	recoveryKeyTables
	backupTargetTables
	backupTables
	backupProtectionTables
	restoreTestTables
	backupRestoreTables
	standbyTables
	backupScheduleTables
	serverSnapshotTables
	diskMoveTables
	setAsideTables
}

// meta is what belongs to no table.
type meta struct {
	Index         uint64 `json:"index"` // of the last applied entry
	Time          Time   `json:"time"`  // the newest command's time; never runs backwards
	NodeCount     int64  `json:"node_count"`
	InstanceCount int64  `json:"instance_count"`
	KeyPairCount  int64  `json:"key_pair_count"`
	ActionCount   int64  `json:"action_count"`
	OpCount       int64  `json:"op_count,omitempty"`

	GroupCount      int64  `json:"group_count,omitempty"`
	AggregateCount  int64  `json:"aggregate_count,omitempty"`
	AggregateIndex  uint64 `json:"aggregate_index,omitempty"` // at which an aggregate changed last
	AttachmentCount int64  `json:"attachment_count,omitempty"`
	SetAsideCount   uint64 `json:"set_aside_count,omitempty"`

	Term TermID `json:"term,omitempty"` // the leadership that was begun last

	Pause     *FailoverPause `json:"pause,omitempty"`
	ColdStart *ColdStart     `json:"cold_start,omitempty"`

	Restored  *Restoration `json:"restored,omitempty"`  // the cluster was made of another one's backup
	Recovered *Recovery    `json:"recovered,omitempty"` // it lost its quorum, and goes on

	Shutdown  *Shutdown  `json:"shutdown,omitempty"` // see View.Shutdown
	DueStarts *dueStarts `json:"due_starts,omitempty"`

	SharedDir string `json:"shared_dir,omitempty"` // see RecordSharedDir
	VNI       uint32 `json:"vni,omitempty"`        // the last one that nextVNI returned

	Rebalancing bool `json:"rebalancing,omitempty"` // see View.Rebalancing

	NetworksClosed bool `json:"networks_closed,omitempty"` // closeNetworkDefaults has nothing to do

	FileLock FileLock `json:"file_lock,omitzero"`

	Metered Time `json:"metered,omitempty"` // when the meters began; see settleMeters
}

const sep = "\x00"

const hexDigits = "0123456789abcdef"

// sortable writes a number so that the order of the texts is that of the numbers.
func sortable(n uint64) string {
	var b [16]byte
	for i := range b {
		b[i] = hexDigits[n>>(60-4*i)&0xf]
	}
	return string(b[:])
}

// key joins the parts of a composite key.
func key(parts ...string) string { return strings.Join(parts, sep) }

// keyed is a btree.Map or a largeTable.
type keyed[K ~string, V any] interface {
	Get(K) (V, bool)
	Scan(func(K, V) bool)
}

// values yields a table's values in key order.
func values[K interface{ ~string }, V any](m keyed[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		m.Scan(func(_ K, x V) bool { return yield(x) })
	}
}

// chosen gives the records that which holds for, to change them afterwards.
func chosen[K interface{ ~string }, V any](m *btree.Map[K, V], which func(V) bool) []V {
	var all []V
	for x := range values(m) {
		if which(x) {
			all = append(all, x)
		}
	}
	return all
}

// prefixed yields the values whose key begins with prefix.
func prefixed[V any](m *btree.Map[string, V], prefix string) iter.Seq[V] {
	return func(yield func(V) bool) {
		m.Ascend(prefix, func(k string, x V) bool { return strings.HasPrefix(k, prefix) && yield(x) })
	}
}

// resolved yields what the index entries whose key begins with prefix point to.
func resolved[K interface{ ~string }, V any](index *btree.Map[string, K], m keyed[K, V], prefix string) iter.Seq[V] {
	return func(yield func(V) bool) {
		index.Ascend(prefix, func(k string, id K) bool {
			if !strings.HasPrefix(k, prefix) {
				return false
			}
			x, ok := m.Get(id)
			return !ok || yield(x)
		})
	}
}

// named finds what an index entry points to.
func named[N, K interface{ ~string }, V any](index *btree.Map[N, K], m *btree.Map[K, V], name N) (V, bool) {
	id, ok := index.Get(name)
	if !ok {
		var none V
		return none, false
	}
	return m.Get(id)
}

// lookup finds a record, or gives an empty one in its place, whose revision is 0.
func lookup[K interface{ ~string }, V any](m keyed[K, *V], id K) (*V, bool) {
	x, ok := m.Get(id)
	if !ok {
		x = new(V)
	}
	return x, ok
}

// collect takes a sequence down before the table that it reads is changed.
func collect[T any](seq func(func(T) bool)) []T { return slices.Collect(seq) }

// idsOf gives the IDs of records, to look them up.
func idsOf[K comparable, V any](all []V, id func(V) K) map[K]bool {
	ids := make(map[K]bool, len(all))
	for _, x := range all {
		ids[id(x)] = true
	}
	return ids
}

// reindex moves an index entry from its old name to its new one. An empty name has no entry.
func reindex[K interface{ ~string }](index *btree.Map[string, K], before, after string, id K) {
	if before == after {
		return
	}
	if before != "" {
		index.Delete(before)
	}
	if after != "" {
		index.Set(after, id)
	}
}

// invert turns the order of lower-case hexadecimal text round.
func invert(s string) string {
	b := []byte(s)
	for i, c := range b {
		b[i] = 0x7f - c&0x7f
	}
	return string(b)
}
