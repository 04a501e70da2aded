package clusterapi

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/s3url"
	"github.com/kilonova/kilonova/internal/usertext"
)

// BackupS3 locates a bucket. SecretKey and CACert are only in requests.
type BackupS3 struct {
	URL       string  `json:"url,omitempty"`
	Region    string  `json:"region,omitempty"`
	AccessKey string  `json:"access_key,omitempty"`
	SecretKey string  `json:"secret_key,omitempty"`
	CACert    *string `json:"ca_cert,omitempty"` // PEM; an empty string removes it

	// VirtualHosted puts the bucket in the host name of each request. A request with a new URL must
	// say so again.
	VirtualHosted bool `json:"virtual_hosted,omitempty"`

	// Proxy is the URL of an HTTP proxy. An empty string removes it. Responses hide its password.
	Proxy *string `json:"proxy,omitempty"`
}

func describeS3(s *cluster.BackupS3) *BackupS3 {
	out := &BackupS3{URL: s3url.Escape(s.URL), Region: s.Region, AccessKey: s.AccessKey, VirtualHosted: s.VirtualHosted}
	if s.Proxy != "" {
		out.Proxy = new(withoutPassword(s.Proxy))
	}
	return out
}

func withoutPassword(proxy string) string {
	u, _ := url.Parse(proxy)
	return u.Redacted() // empty for nil
}

// over returns the location that results from changing old, which may be nil.
func (s *BackupS3) over(old *cluster.BackupS3) (_ *cluster.BackupS3, err error) {
	if s == nil {
		return nil, nil
	}
	next := *cmp.Or(old, &cluster.BackupS3{})
	next.Region, next.AccessKey = cmp.Or(usertext.Trim(s.Region), next.Region), cmp.Or(usertext.Trim(s.AccessKey), next.AccessKey)
	next.SecretKey = cmp.Or(s.SecretKey, next.SecretKey)
	// A stored URL is never read again unless it changes, because that could change its meaning.
	if changed := s.URL != "" && s.URL != next.URL; changed || s.VirtualHosted && !next.VirtualHosted {
		var l s3url.Location
		if changed {
			l, err = s3url.Normalize(s.URL, s.VirtualHosted)
		} else {
			l, err = s3url.VirtualHosted(next.URL)
		}
		if err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "The S3 URL cannot be used: %v.", err)
		}
		next.URL, next.VirtualHosted = l.URL, l.VirtualHosted
	}
	if s.CACert != nil {
		if next.CACert = ""; strings.TrimSpace(*s.CACert) != "" {
			if next.CACert, err = usertext.CABundle([]byte(*s.CACert)); err != nil {
				return nil, cluster.Errorf(cluster.Invalid, "The CA certificate cannot be used: %v.", err)
			}
		}
	}
	if s.Proxy != nil && *s.Proxy != withoutPassword(next.Proxy) {
		if next.Proxy, err = s3url.Proxy(*s.Proxy); err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "The proxy's URL cannot be used: %v.", err)
		}
	}
	return &next, nil
}

// verifyDays returns the value of cluster.BackupTarget.VerifyDays, or 0 if the request has none.
func (r *BackupTargetRequest) verifyDays() (int, error) {
	switch {
	case r.VerifyDays == nil:
		return 0, nil
	case *r.VerifyDays < 0 || *r.VerifyDays > cluster.MaxVerifyDays:
		return 0, cluster.Errorf(cluster.Invalid, "verify_days must be between 1 and %d, or 0 for off.", cluster.MaxVerifyDays).
			Plainly("Give from 1 to %d days between verifications, or 0 for none.", cluster.MaxVerifyDays)
	}
	return cmp.Or(*r.VerifyDays, cluster.VerifyNever), nil
}

// BackupTargetPolicy is how a target treats its backups.
type BackupTargetPolicy struct {
	KeepDeletedSeconds int64 `json:"keep_deleted_seconds"` // for which a deleted backup can be recovered
	ObjectLock         bool  `json:"object_lock"`          // protected backups are locked in the bucket
	BandwidthLimit     int64 `json:"bandwidth_limit"`      // bytes per second for each node; 0 is none
	IgnoreTakeovers    bool  `json:"ignore_takeovers"`     // the cluster that writes to the target cannot stop servers here
}

func describePolicy(p cluster.BackupTargetPolicy) BackupTargetPolicy {
	return BackupTargetPolicy{int64(p.KeepsDeleted() / time.Second), p.ObjectLock, p.Bandwidth, p.IgnoreTakeovers}
}

// policyOver returns the policy that results from changing p.
func (r *BackupTargetRequest) policyOver(p cluster.BackupTargetPolicy) (_ cluster.BackupTargetPolicy, err error) {
	p.ObjectLock, p.Bandwidth = *cmp.Or(r.ObjectLock, &p.ObjectLock), *cmp.Or(r.BandwidthLimit, &p.Bandwidth)
	p.IgnoreTakeovers = *cmp.Or(r.IgnoreTakeovers, &p.IgnoreTakeovers)
	switch {
	case r.KeepDeletedSeconds == nil:
	case *r.KeepDeletedSeconds == -1:
		p.KeepDeleted, p.KeepNone = 0, false
	default:
		p.KeepDeleted, err = duration("The time to keep deleted backups", *r.KeepDeletedSeconds)
		p.KeepNone = p.KeepDeleted == 0
	}
	return p, err
}

// shareKey gives a new target the recovery key of another. Whoever may read one key may then read both.
func (c *call) shareKey(t *cluster.BackupTarget, with string) error {
	other, err := c.findTarget(with)
	switch {
	case err != nil:
		return err
	case t.RecoveryKey != "":
		return cluster.Errorf(cluster.Invalid, "A target for copies is new. To use an existing one, adopt it.")
	}
	t.RecoveryKey, t.AddedThroughAPI = other.RecoveryKey, other.AddedThroughAPI
	return nil
}
