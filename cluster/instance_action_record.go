package cluster

// Action is something that was done to an instance, as Nova's os-instance-actions shows it.
type Action struct {
	Instance InstanceID `json:"instance"`
	Request  string     `json:"request"` // X-Openstack-Request-Id of the request that asked
	Kind     string     `json:"kind"`    // create, delete, stop, start, reboot, ...
	Project  ProjectID  `json:"project"`
	User     UserID     `json:"user"`
	Message  string     `json:"message,omitempty"` // set when it failed
	Started  Time       `json:"started"`
	Updated  Time       `json:"updated"`
	Events   []Event    `json:"events,omitempty"`
	Number   int64      `json:"number"`
	Volume   VolumeID   `json:"volume,omitempty"` // that comes or goes: the action ends with that, and with nothing else.
	Card     string     `json:"card,omitempty"`   // the MAC of one that comes or goes, as Volume.
}

// Event is one step of an action.
type Event struct {
	Name     string `json:"name"` // Nova's name, e.g. compute__do_build_and_run_instance
	Node     NodeID `json:"node,omitempty"`
	Started  Time   `json:"started"`
	Finished Time   `json:"finished,omitempty"`
	Result   string `json:"result,omitempty"` // Success | Error
	Details  string `json:"details,omitempty"`
	Number   int64  `json:"number"`
}
