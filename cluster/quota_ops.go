package cluster

// PutQuota sets limits of a project, or of a user in it.
type PutQuota struct {
	Quota Quota `json:"quota"`
}

// DeleteQuota resets the limits of a project and its users to the defaults. With User, it resets
// only that user's limits, to the project's. It is not an error if none were set.
type DeleteQuota struct {
	Project ProjectID `json:"project"`
	User    UserID    `json:"user,omitempty"`
}

// Kind implements Op.
func (*PutQuota) Kind() Kind    { return 33 }
func (*DeleteQuota) Kind() Kind { return 34 }
