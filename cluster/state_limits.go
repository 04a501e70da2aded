package cluster

import "time"

// Bounds of what the state keeps and of what one command may hold. They are part of the replicated behaviour:
// changing one needs a new CommandVersion.
const (
	maxName        = 255 // characters of a name, as in Nova, Neutron and Keystone
	maxText        = 255 // characters of other short texts
	maxLongText    = 64 << 10
	maxID          = 64   // bytes of an ID other than a flavor's
	maxTags        = 50   // as in Nova
	maxTagLength   = 60   // as in Nova and Neutron
	maxProperties  = 256  // entries of properties and extra specs
	maxPropertyLen = 4096 // characters of a property's value
	maxUserData    = 64 << 10
	maxFiles       = 64       // that an instance is told to write
	maxFileBytes   = 96 << 10 // of all of them

	maxNewInstances     = 1000 // instances of one create
	maxPortsPerInstance = 64
	maxReports          = 10_000 // instances in one report
	maxActions          = 200    // kept for each instance, the newest
	maxReasons          = 64     // lines of an explanation
	maxEvents           = 16     // events of an action

	maxMigrations   = 10_000 // records of moves kept, the newest
	maxFixedIPs     = 16
	maxPools        = 64
	maxDNS          = 16
	maxRoutes       = 64
	maxMTU          = 65535
	maxBridges      = 64
	maxListed       = 1024 // traits, quarantined domains, roles, project members
	maxAmount       = 1<<31 - 1
	maxRatio        = 1_000_000 // thousandths
	maxLimits       = 1024      // of one quota
	maxJoinUses     = 100_000
	maxSigningKey   = 16
	maxProjectDepth = 5         // of projects below projects, as in Keystone
	maxMetadefs     = 256 << 10 // bytes of a namespace's definitions
)

// How long things are remembered.
const (
	// requestMemory is how long the result of a request is remembered under its ID, unless
	// maxRequests or maxOwned evicts it earlier.
	requestMemory = 15 * time.Minute

	// maxRequests is how many requests without an owner are remembered; the oldest go first.
	maxRequests = 65_536

	// maxOwned is how many requests with an owner are remembered: as many as the fastest cluster
	// answers in 90 seconds. The oldest requests of the owner that has the most are evicted first.
	maxOwned = 262_144

	// DeletedMemory and maxDeleted limit the age and the number of the records of deleted
	// instances.
	DeletedMemory = 30 * 24 * time.Hour
	maxDeleted    = 5000

	// usageRetention is how long usage is kept. maxArchivedUsage limits the ArchivedUsage records, of which
	// there is one for each project and day. The oldest days are dropped first.
	usageRetention   = 400 * Day
	maxArchivedUsage = 131_072

	// maxServerPeriods limits the stored ServerPeriod records, and maxEndedLines the lines that one project's
	// statement has for subjects that ended in its month.
	maxServerPeriods = 50_000
	maxEndedLines    = 2_000

	// tokenMemory is how long an expired join token is kept, so that a node that repeats its enrolment is
	// told what is wrong.
	tokenMemory = 24 * time.Hour
)
