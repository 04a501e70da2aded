package clusterfile

import (
	"cmp"
	"net/url"
	"path"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/s3url"
)

const targetsPath = "/cluster/v1/backup-targets"

// The values of backupTarget.AddedBy.
const byRoot, byAdmin = "root", "admin"

type backupTarget struct {
	Dir           string `json:"dir" as:"path" rule:"stays" doc:"A directory that every node has mounted."`
	S3            string `json:"s3" rule:"stays" doc:"https://HOST[:PORT]/BUCKET[/PREFIX]"`
	Region        string `json:"region" rule:"stays"`
	AccessKey     string `json:"access_key" rule:"stays"`
	SecretKey     secret `json:"secret_key_file"`
	VirtualHosted bool   `json:"virtual_hosted" rule:"stays"`
	Proxy         string `json:"proxy"`
	SecretProxy   secret `json:"proxy_file" doc:"The path of a file with the proxy's URL, if that has a password."`
	CA            string `json:"ca_cert" as:"pem" doc:"The CA certificates in PEM format."`

	Default     bool   `json:"default" rule:"stays"`
	AddedBy     string `json:"added_by" of:"root admin" rule:"fixed" doc:"Who may read its recovery key. Only root's targets hold the cluster's state."`
	ForCopiesOf string `json:"for_copies_of" ref:"backup_targets" rule:"stays" doc:"The target whose recovery key it gets."`

	VerifyEvery int64          `json:"verify_every" export:"always" as:"days"`
	KeepDeleted *time.Duration `json:"keep_deleted" export:"always" as:"period" rule:"stays" doc:"How long deleted and expired backups can be recovered. With default, only deleted ones can, for 7d."`
	ObjectLock  bool           `json:"object_lock" rule:"stays"`
	Bandwidth   int64          `json:"bandwidth" as:"bandwidth" doc:"A rate such as 50MiB/s or 200Mbit/s."`
}

func targetName(v *cluster.View, id string) string {
	if t, ok := v.BackupTarget(id); ok && id != "" {
		return t.Name
	}
	return ""
}

func targetKind() *kind {
	return withType(&kind{
		key: "backup_targets", noun: "backup target", doc: "Where backups go.", remove: removeTarget,
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.BackupTargets(), func(t *cluster.BackupTarget) (string, bool) { return t.Name, !t.ReadOnly })
		},
	}, access[backupTarget]{
		get: getTarget, put: putTarget,
		defaults: func(*cluster.View) backupTarget { return backupTarget{VerifyEvery: cluster.DefaultVerifyDays} },
		needs:    func(t backupTarget) []string { return []string{t.ForCopiesOf} },
	})
}

func removeTarget(c *client, id string) {
	for _, status := range []cluster.BackupStatus{"", cluster.BackupDeleted} {
		for range c.view().Backups(cluster.BackupQuery{Target: id, Status: status}) {
			c.refuse("It still has backups.")
			return
		}
	}
	if t, ok := c.view().BackupTarget(id); ok && !t.AddedThroughAPI && !c.root {
		c.refuse("Root has added it.")
	}
	deleteAt(targetsPath)(c, id)
}

func getTarget(v *cluster.View, name string) (backupTarget, string) {
	t, ok := v.BackupTarget(name)
	if !ok {
		return backupTarget{}, ""
	}
	out := backupTarget{
		Default: t.Default, AddedBy: byRoot, VerifyEvery: int64(t.VerifyInterval()), ObjectLock: t.Policy.ObjectLock, Bandwidth: t.Policy.Bandwidth,
	}
	if t.AddedThroughAPI {
		out.AddedBy = byAdmin
	}
	if t.Policy.KeepDeleted != 0 || t.Policy.KeepNone {
		out.KeepDeleted = new(t.Policy.KeepDeleted)
	}
	if s := t.S3; s == nil {
		out.Dir = path.Clean(t.Dir)
	} else {
		out.S3, out.Region, out.AccessKey, out.SecretKey.value = s3url.Escape(s.URL), s.Region, s.AccessKey, s.SecretKey
		out.VirtualHosted, out.Proxy, out.CA = s.VirtualHosted, s.Proxy, storedPEM(s.CACert)
		if u, err := url.Parse(s.Proxy); err != nil || u.User != nil {
			out.Proxy, out.SecretProxy.value = "", s.Proxy
		}
	}
	first := t // Of the targets with one key, the first to be written is the original.
	for other := range v.BackupTargets() {
		if other.RecoveryKey == t.RecoveryKey && !other.ReadOnly && cmp.Or(cmp.Compare(other.Created, first.Created), cmp.Compare(other.Name, first.Name)) < 0 {
			first = other
		}
	}
	if first != t {
		out.ForCopiesOf = first.Name
	}
	return out, t.ID
}

func putTarget(c *client, name, id string, have, want backupTarget) {
	changes := changed(have, want)
	fields := changes.pick("dir verify_every=verify_days object_lock bandwidth=bandwidth_limit")
	s3 := changes.pick("s3=url region access_key secret_key_file=secret_key ca_cert proxy_file=proxy")
	if changes["proxy"] != nil && s3["proxy"] == nil {
		s3["proxy"] = want.Proxy
	}
	if len(s3) > 0 || want.VirtualHosted != have.VirtualHosted {
		s3["virtual_hosted"], fields["s3"] = want.VirtualHosted, s3
	}
	if want.Default && !have.Default {
		fields["default"] = true
	}
	if changes["keep_deleted"] != nil {
		fields["keep_deleted_seconds"] = *cmp.Or(want.KeepDeleted, new(-time.Second)) / time.Second // -1 is the default.
	}
	v := c.view()
	old, _ := v.BackupTarget(id)
	switch original, _ := v.BackupTarget(want.ForCopiesOf); {
	case id != "" && changes["for_copies_of"] != nil && (want.ForCopiesOf == "" || original.RecoveryKey != old.RecoveryKey):
		c.refuse("for_copies_of cannot be changed, because a target keeps its recovery key.")
	case changes["proxy"] != nil && want.Proxy != "" && want.SecretProxy.given && want.SecretProxy.value != "":
		c.refuse("A target has either proxy or proxy_file.")
	case id == "" && want.AddedBy == byRoot && !c.root:
		c.refuse("Only root can add this target. Apply the file on a node.")
	case id == "" && want.ForCopiesOf != "" && want.AddedBy != "" && original.AddedThroughAPI != (want.AddedBy == byAdmin):
		c.refuse("It gets the recovery key of target %s, so it needs the same added_by.", original.Name)
	case id == "" && want.ForCopiesOf == "":
		c.note("Store its key outside the cluster: `kilonova backup target recovery-key %s`.", name)
	}
	c.save("PATCH", targetsPath, "backup_target", id, fields,
		object{"name": name, "for_copies_of": want.ForCopiesOf, "shared": want.AddedBy == byAdmin && want.ForCopiesOf == ""})
}
