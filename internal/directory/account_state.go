package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
)

// This file decides whether an account is disabled. A server leaves an attribute that may not be read
// out of its answer without an error, so the absence of one does not show that an account is enabled.

// readStateInAD needs two attributes that every account of Active Directory has.
func (u *User) readStateInAD() {
	const (
		accountDisable = 0x2
		ticksPerSecond = 10_000_000
		secondsTo1970  = 11_644_473_600 // from 1601, when Windows' time begins
	)
	number := func(attribute string) int64 {
		n, err := strconv.ParseInt(u.entry.GetEqualFoldAttributeValue(attribute), 10, 64)
		if err != nil {
			u.Problem = cmp.Or(u.Problem, fmt.Errorf(`the service account needs the permission "Read account restrictions" to read %s of %s`, attribute, u.DN))
		}
		return n
	}
	flags, expires := number("userAccountControl"), number("accountExpires") // 0 and the largest number mean never
	u.Disabled = flags&accountDisable != 0 || expires != 0 && expires/ticksPerSecond-secondsTo1970 <= time.Now().Unix()
}

// ldapLocks are the optional attributes that disable an account of other directories.
var ldapLocks = []struct {
	attribute string
	class     string // the object class that allows it; "": any entry can have it
	example   string // a value in its syntax
	disables  func(value string, now time.Time) (bool, error)
}{
	// OpenLDAP's password policy marks a permanent lock with the earliest time.
	{"pwdAccountLockedTime", "", "000001010000Z", func(v string, _ time.Time) (bool, error) { return strings.HasPrefix(v, "00000101"), nil }},
	{"pwdEndTime", "", "000001010000Z", func(v string, now time.Time) (bool, error) {
		end, err := ber.ParseGeneralizedTime([]byte(v))
		return !end.After(now), err
	}},
	// 389 Directory Server
	{"nsAccountLock", "", "TRUE", func(v string, _ time.Time) (bool, error) { return strings.EqualFold(v, "true"), nil }},
	{"shadowExpire", "shadowAccount", "1", func(v string, now time.Time) (bool, error) {
		day, err := strconv.ParseInt(v, 10, 64) // since 1970
		return day > 0 && day <= now.Unix()/(24*60*60), err
	}},
}

func (c *Conn) readStateInLDAP(u *User) error {
	classes := u.entry.GetEqualFoldAttributeValues("objectClass")
	for _, lock := range ldapLocks {
		if value := u.entry.GetEqualFoldAttributeValue(lock.attribute); value != "" {
			if disabled, err := lock.disables(value, time.Now()); err != nil {
				u.Problem = cmp.Or(u.Problem, fmt.Errorf("%s of %s has the invalid value %.40q", lock.attribute, u.DN, value))
			} else if disabled {
				u.Disabled = true
			}
			continue
		}
		if lock.class != "" && len(classes) > 0 && !hasFold(classes, lock.class) && !hasFold(classes, "extensibleObject") {
			continue
		}
		if hidden, err := c.hides(u.DN, lock.attribute, lock.example); err != nil {
			return fmt.Errorf("compare %s of %s: %w", lock.attribute, u.DN, err)
		} else if hidden {
			u.Problem = cmp.Or(u.Problem, fmt.Errorf("the service account needs the permission to read %s of %s", lock.attribute, u.DN))
		}
	}
	return nil
}

func hasFold(values []string, wanted string) bool {
	return slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, wanted) })
}

// hides reports whether an attribute that a search did not return may exist all the same. OpenLDAP
// tells that when it is asked to compare the attribute, which needs less than the right to read. Other
// servers grant comparisons separately or lack them, so their answer would mean nothing.
func (c *Conn) hides(dn, attribute, example string) (bool, error) {
	if c.openLDAP == nil {
		root, err := c.entry("", "objectClass")
		if err != nil && err != errNoEntry {
			return false, err
		}
		// OpenLDAP's access rules can hide the root entry too.
		c.openLDAP = new(err != nil || hasFold(root.GetEqualFoldAttributeValues("objectClass"), "OpenLDAProotDSE"))
	}
	if !*c.openLDAP {
		return false, nil
	}
	switch _, err := c.ldap.Compare(dn, attribute, example); {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchAttribute, ldap.LDAPResultUndefinedAttributeType):
		return false, nil
	case err == nil, ldap.IsErrorAnyOf(err, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultNoSuchObject):
		return true, nil
	default:
		return false, err
	}
}
