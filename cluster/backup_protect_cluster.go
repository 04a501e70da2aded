package cluster

// KeyDisposable is the flavor extra spec or server metadata key that, with the value "true", says that
// a server needs neither failover nor backups. It changes only what is reported about the server.
const KeyDisposable = "kilonova:disposable"

// Disposable reports whether the spec is marked as not needing protection.
func (s *Spec) Disposable() bool { return isTrue(s.asks(KeyDisposable)) }

// ProtectCluster applies the commands that set up a cluster's protection: all of them, or none if one
// is refused. A new schedule for the cluster's state runs at once.
type ProtectCluster struct {
	Target    *CreateBackupTarget `json:"target,omitempty"`
	Schedules []PutBackupSchedule `json:"schedules,omitempty"`
	Settings  *PutSettings        `json:"settings,omitempty"`
	Mail      *CreateWebhook      `json:"mail,omitempty"`
}

// Kind implements Op.
func (*ProtectCluster) Kind() Kind { return 417 }

func (s backupState) protectCluster(o *ProtectCluster) ([]string, *Error) {
	if o.Mail != nil { // It comes first, so that it gets the events of the rest.
		if _, err := s.event().createWebhook(o.Mail); err != nil {
			return nil, err
		}
		w := &o.Mail.Webhook // This event is its first mail.
		s.event().announce(&LogEvent{Action: "webhook.create", ObjectType: "webhook", Object: w.ID, ObjectName: w.Name})
	}
	if o.Target != nil {
		if _, err := s.createBackupTarget(o.Target); err != nil {
			return nil, err
		}
	}
	for i := range o.Schedules {
		b := &o.Schedules[i].Schedule
		_, err := s.saveBackupSchedule(&o.Schedules[i])
		if err == nil && b.Of.Cluster && b.Revision == 0 {
			_, err = s.beginScheduledRun(&BeginScheduledRun{ID: b.ID})
		}
		if err != nil {
			return nil, err
		}
	}
	if o.Settings != nil {
		if _, err := s.node().saveSettings(o.Settings); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
