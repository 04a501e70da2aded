package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

type backupTarget = clusterapi.BackupTarget

var targetResource = clusterResource[backupTarget]{
	noun: "backup target", arg: "TARGET", columns: targetColumns, details: targetDetails, whole: true,
	lists: listOf(clusterapi.ListTargets), shows: clusterapi.ShowTarget, deletes: clusterapi.DeleteTarget,
	name: func(t backupTarget) string { return t.Name },
}

var targetColumns = []column[backupTarget]{
	{"ID", "id", func(t backupTarget) any { return t.ID }},
	{"Name", "name", func(t backupTarget) any { return t.Name }},
	{"Default", "default", func(t backupTarget) any { return t.Default }},
	{"Status", "status", func(t backupTarget) any { return t.Status }},
	{"Location", "dir", func(t backupTarget) any { return t.Dir + s3Of(t).URL }},
	{"Stored", "stored_bytes", func(t backupTarget) any { return forAdmins(t, bytesSize(t.StoredBytes)) }},
}

// forAdmins returns nil in place of a value that the response has only for administrators.
func forAdmins(t backupTarget, value any) any {
	if t.Created.IsZero() {
		return nil
	}
	return value
}

var targetDetails = []column[backupTarget]{
	{"Region", "region", func(t backupTarget) any { return s3Of(t).Region }},
	{"Access key", "access_key", func(t backupTarget) any { return s3Of(t).AccessKey }},
	{"Virtual-hosted", "virtual_hosted", func(t backupTarget) any { return s3Of(t).VirtualHosted }},
	{"Proxy", "proxy", func(t backupTarget) any { return *cmp.Or(s3Of(t).Proxy, new("")) }},
	{"Read-only", "read_only", func(t backupTarget) any { return t.ReadOnly }},
	{"Unused", "waiting_bytes", func(t backupTarget) any { return forAdmins(t, bytesSize(t.WaitingBytes)) }},
	{"Verify every", "verify_days", func(t backupTarget) any { return forAdmins(t, (*verifyInterval)(&t.VerifyDays).String()) }},
	{"Keep deleted", "keep_deleted_seconds", func(t backupTarget) any { return periodOf(&t.KeepDeletedSeconds) }},
	{"Object Lock", "object_lock", func(t backupTarget) any { return forAdmins(t, t.ObjectLock) }},
	{"Ignores takeovers", "ignore_takeovers", func(t backupTarget) any { return forAdmins(t, t.IgnoreTakeovers) }},
	{"Bandwidth limit", "bandwidth_limit", func(t backupTarget) any { return forAdmins(t, (*bandwidth)(&t.BandwidthLimit).String()) }},
	{"Collector", "collector", func(t backupTarget) any { return t.Collector }},
	{"Last verified", "last_verified", func(t backupTarget) any { return timeOrZero(t.LastVerified) }},
	{"Last collected", "last_collected", func(t backupTarget) any { return timeOrZero(t.LastCollected) }},
	{"Created", "created", func(t backupTarget) any { return t.Created }},
	{"Fault", "fault", func(t backupTarget) any { return cmp.Or(t.Fault, t.LockFault, t.CollectFault, t.VerifyFault) }},
	{"Warning", "warning", func(t backupTarget) any { return t.Warning }},
	{"Recovery key", "recovery_key", func(t backupTarget) any { return t.RecoveryKey }},
}

func s3Of(t backupTarget) *clusterapi.BackupS3 { return cmp.Or(t.S3, &clusterapi.BackupS3{}) }

func newBackupTargetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "target", Short: "Manage the directories and S3 buckets that hold backups"}
	cmd.AddCommand(
		newTargetAddCommand(), newTargetSetCommand(), newTargetRemoveCommand(), newTargetVerifyCommand(), newTargetCollectCommand(),
		targetResource.listCommand(), targetResource.showCommand(),
		clusterCommand("recovery-key TARGET", "Print the key that decrypts a target's backups", cobra.ExactArgs(1), printRecoveryKey),
	)
	return cmd
}

func printRecoveryKey(cmd *cobra.Command, l *clusterClient, args []string) error {
	key, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowRecoveryKey.At(args[0]))
	if err != nil {
		return err
	}
	if !l.out.json {
		printLine(l.out.to, "%s", key)
	}
	return l.out.result(attributes{"recovery_key": key})
}

// targetFlags are the flags that add or change a target.
type targetFlags struct {
	offlineTarget
	adopt, isDefault, readOnly bool
	verifyEvery                verifyInterval
	keepDeleted                period
	ignoreTakeovers            bool
	bandwidth                  bandwidth
	objectLock                 bool
	forCopiesOf                string

	skipTakeoverCheck bool
}

// verifyInterval is the value of --verify-every: a number of days, or 0 for off.
type verifyInterval int

func (v *verifyInterval) Type() string { return "days" }

func (v *verifyInterval) String() string {
	if *v == 0 {
		return "off"
	}
	return fmt.Sprintf("%dd", *v)
}

func (v *verifyInterval) Set(text string) error {
	if usertext.MeansOff(text) {
		text = "0"
	}
	days, err := usertext.Days(text)
	if err != nil || days < 0 || days > math.MaxUint16 || strings.Contains(text, "+") {
		return errors.New("give a number of days, such as 90d, or off")
	}
	*v = verifyInterval(days)
	return nil
}

// addLocation adds the flags that say where a target is.
func (t *targetFlags) addLocation(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&t.dir, "dir", "", "directory that every node has mounted at this path")
	f.StringVar(&t.url, "s3", "", "URL of an existing bucket: https://HOST[:PORT]/BUCKET[/PREFIX]")
	f.StringVar(&t.region, "region", "", "S3 region (default: ask the server)")
	f.StringVar(&t.accessKey, "access-key", "", "S3 access key ID")
	f.StringVar(&t.secretKeyFile, "secret-key-file", "", "file with the S3 secret key, or - for standard input")
	f.StringVar(&t.caFile, "ca-cert", "", "PEM file with the CA of the S3 server (default: the nodes' CAs)")
	t.addConnectionFlags(f)
	for _, flag := range []string{"s3", "region", "access-key", "secret-key-file", "ca-cert", "virtual-hosted", "proxy"} {
		cmd.MarkFlagsMutuallyExclusive("dir", flag)
	}
}

func (t *targetFlags) add(cmd *cobra.Command) {
	t.addLocation(cmd)
	f := cmd.Flags()
	f.BoolVar(&t.isDefault, "default", false, "make this the default target")
	f.Var(&t.verifyEvery, "verify-every", "read all data once in this many days to verify it, or off (at first 30d, and off for a read-only target)")
	f.Lookup("verify-every").DefValue = ""
	f.Var(&t.keepDeleted, "keep-deleted", "let deleted and expired backups be recovered for this long, or off (default: only deleted ones, for 7d)")
	f.BoolVar(&t.objectLock, "object-lock", false, "lock protected backups with the bucket's Object Lock, which nobody can undo")
	f.BoolVar(&t.ignoreTakeovers, "ignore-takeovers", false, "keep servers running although the cluster that writes to the target claims to have taken them over")
	if cmd.Name() == "set" {
		f.BoolVar(&t.skipTakeoverCheck, "skip-takeover-check", false, "start the servers that wait after an outage; you confirm that the other site does not run them")
	}
	f.Var(&t.bandwidth, "bandwidth", "limit each node's backups, copies and verifications, such as 50MiB/s or 200Mbit/s, or off")
}

// request returns the part of a request that adding and changing share.
func (t *targetFlags) request(cmd *cobra.Command, l *clusterClient, name string) (req clusterapi.BackupTargetRequest, err error) {
	req = clusterapi.BackupTargetRequest{Name: name, Dir: t.dir, Adopt: t.adopt, ReadOnly: t.readOnly, ForCopiesOf: t.forCopiesOf}
	req.KeepDeletedSeconds, req.ObjectLock = ifGiven(cmd, "keep-deleted", int64(t.keepDeleted)), ifGiven(cmd, "object-lock", t.objectLock)
	req.BandwidthLimit, req.IgnoreTakeovers = ifGiven(cmd, "bandwidth", int64(t.bandwidth)), ifGiven(cmd, "ignore-takeovers", t.ignoreTakeovers)
	req.SkipTakeoverCheck = t.skipTakeoverCheck
	if cmd.Flags().Changed("verify-every") {
		req.VerifyDays = new(int(t.verifyEvery))
	}
	if t.isDefault {
		req.Default = new(true)
	}
	if t.dir != "" && l.cloud == nil { // the path is one of this host
		req.Dir, err = filepath.Abs(t.dir)
	}
	return req, err
}

func newTargetAddCommand() *cobra.Command {
	t := &targetFlags{}
	cmd := clusterCommand("add NAME", "Add a backup target", cobra.ExactArgs(1), t.addTarget)
	cmd.Long = `Add a backup target: an empty directory, or an empty bucket or prefix in S3. The first target becomes
the default. The node tries the target before it is added.

The command prints the target's recovery key. Store it outside the cluster: without the cluster and
the key, the backups cannot be read.

With --adopt, the cluster takes over a target that holds backups and lists them as its own. The
cluster that wrote them can no longer write to the target. With --read-only, the cluster lists and
restores those backups, and the other cluster keeps the target.

The variables ` + s3AccessKeyVariable + `, ` + s3SecretKeyVariable + ` and ` + recoveryKeyVariable + `
stand in for --access-key, --secret-key-file and --recovery-key-file.`
	cmd.Example = `  kilonova backup target add nas --dir /mnt/backups
  kilonova backup target add offsite --s3 https://s3.example.com/backups --access-key ID --secret-key-file secret
  kilonova backup target add old --dir /mnt/backups --adopt --recovery-key-file key`
	t.add(cmd)
	cmd.Flags().BoolVar(&t.adopt, "adopt", false, "take over the backups that the target already holds")
	cmd.Flags().StringVar(&t.recoveryKeyFile, "recovery-key-file", "", "with --adopt or --read-only: file with the recovery key, or - for standard input")
	cmd.Flags().BoolVar(&t.readOnly, "read-only", false, "restore another cluster's backups without writing to its target")
	cmd.Flags().StringVar(&t.forCopiesOf, "for-copies-of", "", "give the target the recovery key of this one, so that a schedule can copy its backups")
	cmd.MarkFlagsOneRequired("dir", "s3")
	cmd.MarkFlagsMutuallyExclusive("read-only", "adopt")
	cmd.MarkFlagsMutuallyExclusive("for-copies-of", "adopt")
	cmd.MarkFlagsMutuallyExclusive("for-copies-of", "read-only")
	return cmd
}

func (t *targetFlags) addTarget(cmd *cobra.Command, l *clusterClient, args []string) error {
	req, err := t.request(cmd, l, args[0])
	existing := t.adopt || t.readOnly
	switch {
	case err != nil:
		return err
	case t.recoveryKeyFile != "" && !existing:
		return usagef("--recovery-key-file needs --adopt or --read-only; a new target gets a new key")
	case t.recoveryKeyFile == "-" && t.secretKeyFile == "-":
		return usagef("only one key can come from standard input")
	}
	if req.S3, err = t.newS3(cmd); err != nil {
		return err
	}
	if existing {
		key, err := t.recoveryKey(cmd.InOrStdin())
		if err != nil {
			return err
		}
		req.RecoveryKey = key.Text()
	}
	added, err := callWith(cmd.Context(), l, clusterapi.CreateTarget, req)
	if err != nil {
		return err
	}
	if existing || t.forCopiesOf != "" {
		added.RecoveryKey = "" // the operator has it
	} else {
		defer printLine(cmd.ErrOrStderr(), "Store the recovery key outside this cluster. If the cluster is lost, only the key can read the backups.")
	}
	return targetResource.print(l, added)
}

// newS3 returns the S3 settings of a new target, or nil if it is not in S3.
func (t *targetFlags) newS3(cmd *cobra.Command) (*clusterapi.BackupS3, error) {
	if t.url == "" {
		return nil, nil
	}
	c, err := t.s3(cmd.InOrStdin())
	if err != nil {
		return nil, err
	}
	s3 := &clusterapi.BackupS3{URL: c.URL, Region: c.Region, AccessKey: c.AccessKey, SecretKey: c.SecretKey, CACert: &c.CACert}
	if s3.VirtualHosted = c.VirtualHosted; c.Proxy != "" {
		s3.Proxy = &c.Proxy
	}
	return s3, nil
}

func newTargetSetCommand() *cobra.Command {
	t, name := &targetFlags{}, ""
	cmd := clusterCommand("set TARGET", "Change a backup target", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		req, err := t.request(cmd, l, name)
		if err != nil {
			return err
		}
		if req.S3, err = t.changedS3(cmd); err != nil {
			return err
		}
		if req == (clusterapi.BackupTargetRequest{}) {
			return usagef("give at least one thing to change")
		}
		return putResource(cmd.Context(), l, targetResource, clusterapi.UpdateTarget.At(args[0]), req)
	})
	cmd.Long = `Change a backup target's name, credentials, settings or location. No data is moved: a new location
must already hold all of the target's backups. The node tries the new settings before they take effect.`
	t.add(cmd)
	cmd.Flags().StringVar(&name, "name", "", "new name")
	cmd.Flags().BoolVar(&t.adopt, "adopt", false, "take the target over from the cluster that owns it now")
	return cmd
}

// changedS3 returns the S3 settings that were given, or nil if there are none.
func (t *targetFlags) changedS3(cmd *cobra.Command) (_ *clusterapi.BackupS3, err error) {
	stdin := cmd.InOrStdin()
	s3 := clusterapi.BackupS3{URL: t.url, Region: t.region, AccessKey: t.accessKey, VirtualHosted: t.virtualHosted}
	if cmd.Flags().Changed("proxy") {
		s3.Proxy = &t.proxy
	}
	if t.secretKeyFile != "" {
		if s3.SecretKey, err = readSecret(stdin, t.secretKeyFile); err != nil {
			return nil, keyFileError("--secret-key-file", err)
		}
	}
	if t.caFile != "" {
		pem, err := t.caBundle(stdin)
		if err != nil {
			return nil, err
		}
		s3.CACert = &pem
	}
	if s3 == (clusterapi.BackupS3{}) {
		return nil, nil
	}
	return &s3, nil
}

func newTargetRemoveCommand() *cobra.Command {
	var force bool
	cmd := clusterCommand("remove TARGET", "Remove a backup target from the cluster", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		return targetResource.delete(cmd.Context(), l, args[0], url.Values{"force": {fmt.Sprint(force)}})
	})
	cmd.Long = `Remove a backup target from the cluster. Nothing on the target is deleted, but the cluster forgets
its recovery key. Save that first if you may need the backups.`
	cmd.Flags().BoolVar(&force, "force", false, "also forget the target's backups and delete its schedules")
	return cmd
}
