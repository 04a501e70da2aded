package cluster

// CommandVersion is the newest version of the command set that this build knows. Each node
// publishes its own in Node.Commands. Raise it when you add a Kind or a field, or change what Apply
// stores, and declare a gate below. Proposers and Apply use the change only when AllKnow reports
// that every node has reached the gate; otherwise older nodes would stop or diverge.
//
// Version 1 is the first command set. Version 2 added operations on instances, server groups,
// aggregates and volumes. Neither has a gate.
const CommandVersion = CommandSet19

// Version 3 added leases and automatic failover.
const (
	// LeaseCommands gates node leases.
	LeaseCommands uint32 = 3
)

// Version 4 added replicas, key rotation, witnesses, backups and quorum recovery.
const (
	// ReplicaCommands gates replicas of root disks.
	ReplicaCommands uint32 = 4

	// KeyRotationCommands gates key rotation and witness nodes.
	KeyRotationCommands uint32 = 4

	// RecoveryCommands gates restoring a backup and recovering from quorum loss.
	RecoveryCommands uint32 = 4
)

// Version 5 added changing the address of a node.
const (
	// RelocateCommands gates RelocateNode.
	RelocateCommands uint32 = 5
)

// Version 6 added draining replicas.
const (
	// ReplicaDrainCommands gates moving replicas off a drained node, and counting them when a node
	// is removed.
	ReplicaDrainCommands uint32 = 6
)

// Version 7 added volume moves and transfers, domains, QoS, post-copy migration and more.
const (
	// RequestOwnerCommands gates Command.Owner.
	RequestOwnerCommands uint32 = 7

	// LogStreamCommands gates nodes that follow the log without being Raft members.
	LogStreamCommands uint32 = 7

	// DomainCommands gates more than one domain, user groups, nested projects and implied roles.
	DomainCommands uint32 = 7

	// MetadefCommands gates metadata definitions.
	MetadefCommands uint32 = 7

	// InjectedFileCommands gates files that are injected into instances.
	InjectedFileCommands uint32 = 7

	// NICTagCommands gates tags on NICs.
	NICTagCommands uint32 = 7

	// LostDestinationCommands gates settling moves whose destination node is lost.
	LostDestinationCommands uint32 = 7

	// EvacuateStoppedCommands gates leaving an evacuated instance stopped.
	EvacuateStoppedCommands uint32 = 7

	// PostCopyCommands gates post-copy migration and restarting a guest at its destination:
	// AdvanceOperation.Anew with Done, AdvanceOperation.Await and Move.Hurried.
	PostCopyCommands uint32 = 7

	// AllDisksReplicaCommands gates replicas of all of an instance's own disks, not only the root
	// disk.
	AllDisksReplicaCommands uint32 = 7

	// SharedWriterCommands gates refusing to remove a node whose guests may write to shared
	// volumes.
	SharedWriterCommands uint32 = 7

	// ConsistentSnapshotCommands gates snapshots of several volumes at one point in time.
	ConsistentSnapshotCommands uint32 = 7

	// VolumeMoveCommands gates moving local volumes between nodes.
	VolumeMoveCommands uint32 = 7

	// VolumeTransferCommands gates volume transfers, quotas per volume type and the volume size
	// limit.
	VolumeTransferCommands uint32 = 7

	// QosCommands gates QoS limits on volume types.
	QosCommands uint32 = 7
)

// Version 8 added security groups, volumes in replicas and stricter checks.
const (
	// SecurityGroupCommands gates security groups and their rules.
	SecurityGroupCommands uint32 = 8

	// VolumeReplicaCommands gates replicas that include an instance's local volumes.
	VolumeReplicaCommands uint32 = 8

	// Version8Commands gates the checks and fixes in Apply that version 8 added.
	Version8Commands uint32 = 8
)

// Version 9 added replica catch-up, address pairs, a fuller action history and archived usage.
const (
	// ReplicaCatchUpCommands gates resynchronizing a replica whose node was unreachable.
	ReplicaCatchUpCommands uint32 = 9

	// NICActionCommands gates actions that stay open until a NIC is attached or detached.
	NICActionCommands uint32 = 9

	// AddressPairCommands gates allowed address pairs on ports.
	AddressPairCommands uint32 = 9

	// BuildRetryCommands gates retrying a failed build on another node.
	BuildRetryCommands uint32 = 9

	// UsageArchiveCommands gates keeping the usage of deleted instances as daily totals.
	UsageArchiveCommands uint32 = 9

	// Version9Commands gates the other fields and fixes that version 9 added, such as volume
	// actions that outlast later actions.
	Version9Commands uint32 = 9
)

// Version 10 added safe handling of late attachment reports, and draining affinity groups.
const (
	// AttachmentGenerationCommands gates volume generations in attachment reports, so that a late
	// report cannot free a volume that a guest may still use.
	AttachmentGenerationCommands uint32 = 10

	// GroupDrainCommands gates moving the members of an affinity group off a drained node, one at a
	// time.
	GroupDrainCommands uint32 = 10
)

// Version 11 reworded the messages that Apply stores, and added guest hardware, image formats, the
// service catalog and more.
const (
	// PlainMessageCommands gates the current text of refusals and failure reasons; see wording.
	PlainMessageCommands uint32 = 11

	// ImageFormatCommands gates disks from VMDK, VHD, VHDX, VDI and OVA images, and staged imports.
	ImageFormatCommands uint32 = 11

	// DiskLayoutCommands gates the disk layout of new instances: device names, CD-ROMs and boot order.
	DiskLayoutCommands uint32 = 11

	// FirmwareCommands gates Secure Boot, TPMs and the virtual devices of new instances.
	FirmwareCommands uint32 = 11

	// GuestCPUCommands gates recording an instance's CPU and machine type, and cold moves in a drain.
	GuestCPUCommands uint32 = 11

	// SharedDirCommands gates the identity and the reported health of the shared directory.
	SharedDirCommands uint32 = 11

	// UnclaimedBuildCommands gates placing an instance again when its node never began to build it.
	UnclaimedBuildCommands uint32 = 11

	// KeystoneCommands gates catalog entries, trusts, credentials, access rules and resource options.
	KeystoneCommands uint32 = 11

	// RequestFieldCommands gates preconditions and further fields of compute and network requests.
	RequestFieldCommands uint32 = 11

	// VolumeRetypeCommands gates retyping with migration, and further fields of volume requests.
	VolumeRetypeCommands uint32 = 11
)

// Version 12 added private networks, routers, floating IPs and load balancers.
const (
	// NetworkingCommands gates every network resource and attribute beyond flat networks and
	// security groups.
	NetworkingCommands uint32 = 12
)

// Version 13 added events, webhooks, the virtual API address and single sign-on.
const (
	// EventCommands gates the event log and webhooks.
	EventCommands uint32 = 13

	// APIAddressCommands gates the virtual API address.
	APIAddressCommands uint32 = 13

	// ConsoleCredentialCommands gates ConsoleToken.Credential.
	ConsoleCredentialCommands uint32 = 13

	// FederationCommands gates identity providers and the users that log in through them.
	FederationCommands uint32 = 13
)

// Version 14 added backups to a target, volume groups, reverting to snapshots and Ceph RBD.
const (
	// BackupCommands gates backup targets, backups, restores and backup schedules.
	BackupCommands uint32 = 14

	// SnapshotCommands gates reverting a volume to a snapshot and moving snapshots between nodes.
	SnapshotCommands uint32 = 14

	// VolumeGroupCommands gates volume groups and group snapshots.
	VolumeGroupCommands uint32 = 14

	// CephCommands gates Ceph pools, the volumes in them and fencing by Ceph's blocklist.
	CephCommands uint32 = 14
)

// Version 15 added options for backup targets, webhooks, Ceph pools and host networks.
const (
	// BackupTargetOptionCommands gates read-only targets, verification settings and S3 options.
	BackupTargetOptionCommands uint32 = 15

	// ScheduleRetryCommands gates retrying a failed run of a backup schedule, correcting its next
	// run, and the spellings of schedules that older leaders do not read.
	ScheduleRetryCommands uint32 = 15

	// AllProjectsScheduleCommands gates ScheduledSources.AllProjects.
	AllProjectsScheduleCommands uint32 = 15

	// TOTPCommands gates the second factor of users, and rules for their logins.
	TOTPCommands uint32 = 15

	// WebhookOptionCommands gates the formats, headers and further filters of webhooks.
	WebhookOptionCommands uint32 = 15

	// CABundleCommands gates lists of CA certificates that are as long as a distribution's bundle.
	CABundleCommands uint32 = 15

	// CustomSizeCommands gates Settings.CustomSizes.
	CustomSizeCommands uint32 = 15

	// LiveResizeCommands gates live resizes.
	LiveResizeCommands uint32 = 15

	// MediumCommands gates DiskLayout.Drives and changes of media.
	MediumCommands uint32 = 15

	// EncryptedReplicaCommands gates replicas of encrypted volumes.
	EncryptedReplicaCommands uint32 = 15

	// CephLayoutCommands gates the data pool and the namespace of a Ceph pool.
	CephLayoutCommands uint32 = 15

	// HostNetworkCommands gates tunnel addresses and the reported health of provider links.
	HostNetworkCommands uint32 = 15

	// NetworkCheckCommands gates the checks and defaults of network resources that version 15 changed.
	NetworkCheckCommands uint32 = 15

	// HardwareVersionCommands gates BootSource.Hardware and Instance.DiskResets.
	HardwareVersionCommands uint32 = 15

	// ServerSnapshotCommands gates snapshots of whole servers, rollbacks and clones.
	ServerSnapshotCommands uint32 = 15

	// ReplicaSwapCommands gates moves that swap roles with a replica, and building a replica from an
	// outdated copy.
	ReplicaSwapCommands uint32 = 15

	// RollCommands gates rolling upgrades and reboots.
	RollCommands uint32 = 15

	// VolumeImportCommands gates imports of disks into volumes, and changes of a server's device models.
	VolumeImportCommands uint32 = 15

	// ReplicaChangeCommands gates keeping a replica in sync through suspends, images and changes of
	// volumes.
	ReplicaChangeCommands uint32 = 15

	// DedicatedHardwareCommands gates host devices, NUMA cells, dedicated CPUs and huge pages.
	DedicatedHardwareCommands uint32 = 15

	// Layer7Commands gates what load balancers need HAProxy for, their flavors, their faults and
	// their failover on request.
	Layer7Commands uint32 = 15

	// SecretCommands gates secrets and their containers.
	SecretCommands uint32 = 15

	// NetworkQoSCommands gates the QoS policies of ports, networks and floating IPs.
	NetworkQoSCommands uint32 = 15

	// TrunkCommands gates trunks.
	TrunkCommands uint32 = 15

	// NetworkLogCommands gates logs of what security groups drop.
	NetworkLogCommands uint32 = 15

	// TunnelEncryptionCommands gates the encryption of tunnels.
	TunnelEncryptionCommands uint32 = 15

	// RebalanceCommands gates rebalancing.
	RebalanceCommands uint32 = 15

	// BackupProtectionCommands gates protected and recoverable backups, Object Lock, copies, restore
	// tests, excluded disks, bandwidth limits, and hourly and yearly retention.
	BackupProtectionCommands uint32 = 15
)

// Version 16 added the recovery of a server from a surviving copy of its disks.
const (
	// SurvivingCopyCommands gates reports of damaged disks, the record of when an outdated copy was
	// last consistent, and recovering a server from a copy.
	SurvivingCopyCommands uint32 = 16

	// WriteRecordCommands gates the repair of a replica from records of recent writes.
	WriteRecordCommands uint32 = 16

	// CrashRestartCommands gates the restart of crashed HA guests, and HardwareV2.
	CrashRestartCommands uint32 = 16

	// StorageFailoverCommands gates the failover from a node that has lost its shared storage.
	StorageFailoverCommands uint32 = 16

	// BackupSafeguardCommands gates keeping the managed backups that members delete, locking a repaired
	// backup again, leaving drills out of schedules, and the QoS policies of saved ports.
	BackupSafeguardCommands uint32 = 16

	// SnapshotSpaceCommands gates reserving space for each server snapshot only when it fits, charging
	// snapshots by use, and failing over to a node whose disk is overcommitted.
	SnapshotSpaceCommands uint32 = 16

	// FailoverHoldCommands gates pausing failover, waiting for nodes after a cold start, and failing
	// over the unprotected HA instances of a node that an operator confirms dead.
	FailoverHoldCommands uint32 = 16

	// ReinstateImageCommands gates withdrawing the image of a failed task, which nodes can reinstate.
	ReinstateImageCommands uint32 = 16

	// MirroredSnapshotCommands gates keeping a replica current while one of its volumes is copied.
	MirroredSnapshotCommands uint32 = 16

	// ReplicaBuildCommands gates the queue and the progress of builds, replicas of stopped instances, and
	// growing a disk on both sides.
	ReplicaBuildCommands uint32 = 16

	// ThirdCopyCommands gates third copies, and moving a replica by way of one.
	ThirdCopyCommands uint32 = 16

	// ScrubCommands gates the comparison of the copies of disks, and its settings.
	ScrubCommands uint32 = 16

	// FreezeCommands gates freezing guests at the end of their lease, and the short lease.
	FreezeCommands uint32 = 16

	// LocalStopCommands gates recording that root stopped a guest on its host.
	LocalStopCommands uint32 = 16

	// TakePlaceCommands gates restores that take a lost server's place, Instance.RestoredFrom and the
	// floating IPs of saved ports.
	TakePlaceCommands uint32 = 16

	// ImportJobCommands gates the imports that nodes run.
	ImportJobCommands uint32 = 16

	// GuestIdentityCommands gates RecordSlots, and the image properties that choose a guest's identifiers.
	GuestIdentityCommands uint32 = 16

	// DataLinkCommands gates data addresses and the reported state of links.
	DataLinkCommands uint32 = 16

	// ImportPassCommands adds VolumeImport.Pass, and nodes that compare a volume for a warm import.
	ImportPassCommands uint32 = 16

	// DiskMoveCommands gates moving disks between pools, and draining pools.
	DiskMoveCommands uint32 = 16

	// UnmanagedNetworkCommands gates unmanaged networks and the observed addresses of their ports.
	UnmanagedNetworkCommands uint32 = 16

	// InitialStateCommands gates creating a server stopped or with a firmware state, and adding Secure
	// Boot certificates.
	InitialStateCommands uint32 = 16

	// GPUCardCommands gates the limit of vGPUs on a card, and vGPUs that are virtual functions.
	GPUCardCommands uint32 = 16

	// HardwareSettingCommands gates HardwareSettings, ChangeNIC, the models of ports, and HardwareV3.
	HardwareSettingCommands uint32 = 16

	// TemplateCommands gates CreateTemplate and Image.Template.
	TemplateCommands uint32 = 16

	// InstallerCommands gates CreateInstances.Installer.
	InstallerCommands uint32 = 16

	// PatchCommands gates rolls that install updates or a package, take one node or bring servers back.
	PatchCommands uint32 = 16

	// BMCCommands gates BMCs, fencing through them, and the UUIDs of hosts.
	BMCCommands uint32 = 16

	// DirectoryCommands gates LDAP directories.
	DirectoryCommands uint32 = 16
	// OperatorCommands gates the role operator, grants on single servers, and administrators who enter
	// a project in which they have no role.
	OperatorCommands uint32 = 16
	// RecoveryCodeCommands gates the recovery codes of second factors.
	RecoveryCodeCommands uint32 = 16
	// SessionCommands gates tokens that can be renewed.
	SessionCommands uint32 = 16
	// ProjectMoveCommands gates moving a server to another project.
	ProjectMoveCommands uint32 = 16
	// ShutdownCommands gates shutting the cluster down, and stops that fail at their time limit.
	ShutdownCommands uint32 = 16

	// SnapshotCopyCommands gates copies of server snapshots beside replicas, rollbacks of replicas,
	// and snapshots of servers that are being backed up.
	SnapshotCopyCommands uint32 = 16

	// SecretMetadataCommands gates the metadata of secrets.
	SecretMetadataCommands uint32 = 16

	// BalancerOptionCommands gates the options of load balancers that are only stored, listeners with
	// only SNI certificates, and setting the QoS policy of a virtual IP.
	BalancerOptionCommands uint32 = 16

	// SANCommands gates SAN pools, their holds and keys, and iSCSI portals.
	SANCommands uint32 = 16

	// CapabilityCommands gates HostFacts.Capabilities, and with them hosts that lack features of QEMU.
	CapabilityCommands uint32 = 16

	// StoragePoolCommands gates named directory pools, and the nodes' reports about all pools.
	StoragePoolCommands uint32 = 16
)

// Version 17 added proofs of the copies that stay, and one check of a login.
const (
	// ProofCommands gates deleting a copy of a disk only after the one that stays has been checked,
	// copies that are set aside, disks that are lost with their pool, and keeping disputed copies.
	ProofCommands uint32 = 17

	// LoginCommands gates ConsoleToken.Login, and deleting recovery codes with their secret.
	LoginCommands uint32 = 17

	// UserFaultCommands gates recording why a user of a directory cannot be rechecked.
	UserFaultCommands uint32 = 17

	// ConsentCommands adds nodes that say whether they take a package before it is sent.
	ConsentCommands uint32 = 17

	// NewOwnerCommands gates checking a server's move, clone or restore like a creation in its project,
	// and the imports of an administrator who has no role there.
	NewOwnerCommands uint32 = 17

	// APICertificateCommands gates the APICertificate.
	APICertificateCommands uint32 = 17

	// EventChangeCommands gates the old and new values in events, and the events of successful logins.
	EventChangeCommands uint32 = 17

	// ExitCommands gates what keeps servers from being stranded or run twice: busy servers and those in
	// the recycle bin outlive their node's removal, a recovery waits until the node is confirmed dead,
	// shelved servers keep two copies of their volumes, and StoreSnapshot.
	ExitCommands uint32 = 17

	// LeftoverVolumeCommands gates deleting a server's volume with the last template that has kept it.
	LeftoverVolumeCommands uint32 = 17

	// InstantRestoreCommands gates starting a server from its backup, and CancelRestore.
	InstantRestoreCommands uint32 = 17

	// FrequentBackupCommands gates schedules that skip the freeze, and the daily figures of targets.
	FrequentBackupCommands uint32 = 17

	// PoolSettingCommands gates SetPool.
	PoolSettingCommands uint32 = 17

	// ArrayCommands gates RecordSANProof, the states of paths, and CHAP with each initiator's name.
	ArrayCommands uint32 = 17

	// ReplaceHostCommands gates restoring a server in place after the loss of its host, NodeReplacement, and
	// the settings and backups that a server inherits from the one whose place it takes.
	ReplaceHostCommands uint32 = 17

	// ProtectCommands gates ProtectCluster, snapshot schedules, and projects whose new servers get HA.
	ProtectCommands uint32 = 17

	// StandbyCommands gates standbys, and servers that another cluster has taken over.
	StandbyCommands uint32 = 17
)

// Version 18 added the condition of each copy of a disk, and timelines.
const (
	// TimelineCommands gates the stored loss of a volume's file, the refusal to use a bad copy, the
	// timelines of disks, and the consent and the backup that a standby needs to overwrite an original.
	TimelineCommands uint32 = 18
)

// CommandSet19 gates everything that 0.7.0 changes in Apply.
const CommandSet19 uint32 = 19
