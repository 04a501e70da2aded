package cli

// startedActions say that an action on a server has begun, by the words that its errors use.
var startedActions = map[string]string{
	"start": "Starting", "stop": "Stopping", "reboot": "Rebooting", "pause": "Pausing", "unpause": "Unpausing",
	"suspend": "Suspending", "resume": "Resuming", "shelve": "Shelving", "unshelve": "Unshelving", "rescue": "Rescuing",
	"unrescue": "Ending the rescue of", "confirm": "Confirming the resize or migration of", "revert": "Reverting the resize or migration of",
	"resize": "Resizing", "migrate": "Migrating", "live-migrate": "Live-migrating", "rebuild": "Rebuilding", "evacuate": "Evacuating",
	"restore": "Restoring", "erase": "Erasing", "power-off": "Powering off",
	"delete": "Deleting", "save the disk of": "Saving the disk of", "change the CD-ROM of": "Changing the CD-ROM of",
}

// done says what a command did, unless it failed. It returns err.
func (p printer) done(err error, format string, args ...any) error {
	if err == nil {
		p.say(format, args...)
	}
	return err
}
