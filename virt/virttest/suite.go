package virttest

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// testCase is a named test of the suite.
type testCase struct {
	name     string
	scenario func(*scenario)
}

// Run runs every conformance test against backends that setup creates.
func Run(t *testing.T, setup Setup) {
	for _, c := range slices.Concat(life, power, parts, copies, backups, inside) {
		t.Run(c.name, func(t *testing.T) {
			s := begin(t, setup)
			if f, ok := neededFeatures[c.name]; ok {
				host, err := s.Driver.Host(s.ctx)
				if s.must("describe host", err); !host.Capabilities.Has(f) {
					t.Skipf("the driver does not declare %s", f.Text())
				}
			}
			c.scenario(s)
		})
	}
}

// neededFeatures has the tests that a driver must pass only if it declares a feature.
var neededFeatures = map[string]cluster.Feature{
	"Build_ForARescueLeavesTheRootAlone":   cluster.FeatureRescue,
	"ResizeDisk_GrowsAndNeverShrinks":      cluster.FeatureLiveDiskChanges,
	"Migrate_CarriesTheGuestWithItsMemory": cluster.FeatureBlockMigration,
	"Migrate_OfAPausedGuestLeavesItPaused": cluster.FeatureBlockMigration,
	"Migrate_ToAnOlderNodeGoesOnAtOnce":    cluster.FeatureBlockMigration,
	"Migrate_AbortedRunsInOnePlace":        cluster.FeatureMigrationControl,
	"Diagnostics_TellWhatRuns":             cluster.FeatureDiagnostics,
	"Crash_NeedsAGuestThatRuns":            cluster.FeatureDiagnostics,
}

var life = []testCase{
	{"Host_SaysWhatItOffers", hostSaysWhatItOffers},
	{"Build_TwiceIsTheSameAsOnce", buildTwice},
	{"Build_RefreshesADomainThatIsOff", buildRefreshes},
	{"Build_ChangesNothingOfADomainThatRuns", buildLeavesRunning},
	{"Build_RefusesWhatCannotBe", buildRefuses},
	{"Build_HostileTextStaysText", buildHostileText},
	{"Start_TwiceIsTheSameAsOnce", startTwice},
	{"Start_WhatWasNotBuiltIsNotFound", startMissing},
	{"Stop_OffIsNotAnErrorAndKeepsTheDomain", stopTwice},
	{"Stop_ByPowerButtonReturns", stopByButton},
	{"Remove_MissingIsNotAnError", removeMissing},
	{"Remove_RunningGoesAndItsDiskStays", removeRunning},
	{"RemoveDisks_NeedsTheDomainGone", removeDisks},
	{"Domain_UnknownIsListedNotTouched", strangers},
	{"Domain_OfAnotherClusterIsNotTouched", foreigners},
	{"Domain_KeepsRunningAndKeepsItsStampOverARestart", reopen},
	{"Domain_ThatDiedIsNotRunningAndStartsAgain", dies},
	{"ID_ThatIsNoUUIDIsRefused", hostileIDs},
	{"Events_ComeAfterAPowerChange", events},
	{"Events_EndWithClose", eventsEnd},
	{"Deadline_HangingHypervisorAnswersByIt", hangs},
	{"Deadline_PassedAlreadyIsAnError", deadlinePassed},
	{"Console_TellsWhatTheGuestPrints", console},
	{"Console_OfNobodyIsNotFound", consoleMissing},
	{"Many_AtOnceDoNotDisturbEachOther", many},
}

var power = []testCase{
	{"Pause_TwiceIsTheSameAsOnce", pauseTwice},
	{"Pause_LastsOverARestart", pauseReopen},
	{"Pause_DoesNotKeepFromStopping", pausedStops},
	{"Power_OffIsNotRunning", offIsNotRunning},
	{"Power_WhatWasNotBuiltIsNotFound", missingIsNotFound},
	{"Save_KeepsTheMemoryOverARestart", saveTwice},
	{"Save_OfAPausedGuestKeepsItsMemory", savePaused},
	{"Save_IsDroppedByADestroy", saveDropped},
	{"Save_GoesWithTheDomain", saveRemoved},
	{"Stamp_ChangesNothingElse", stamped},
	{"Stamp_OfAnotherClustersDomainIsRefused", stampForeign},
}

var parts = []testCase{
	{"AttachDisk_TwiceIsTheSameAsOnceAndLasts", attachDisk},
	{"AttachDisk_RefusesWhatCannotBe", attachDiskRefuses},
	{"AttachNIC_TwiceIsTheSameAsOnceAndLasts", attachNIC},
	{"Build_BringsVolumesAndTakesThemAway", buildWithDisk},
	{"Build_RefusesDisksThatCannotBe", buildRefusesDisks},
	{"Build_MakesTheOtherDisks", madeDisks},
	{"Build_FollowsALayout", buildWithLayout},
	{"Build_ForARescueLeavesTheRootAlone", rescue},
	{"ResizeDisk_GrowsAndNeverShrinks", resizeDisk},
	{"RemoveDisks_TakesEpochsAndLeavesWhatIsUsed", epochs},
}

var copies = []testCase{
	{"Capture_IsAWholeImage", captured},
	{"Capture_OfSeveralDisksIsOfOneMoment", capturedTogether},
	{"Capture_GivenUpLeavesTheGuestAlone", captureGivenUp},
	{"Export_ArrivesAsItLeft", exportImport},
	{"Export_RefusesARunningGuest", exportRefuses},
	{"Migrate_CarriesTheGuestWithItsMemory", migrated},
	{"Migrate_OfAPausedGuestLeavesItPaused", migratedPaused},
	{"Migrate_ToAnOlderNodeGoesOnAtOnce", migratedUnheld},
	{"Migrate_ToNowhereLeavesTheGuestHere", migrateUnreachable},
	{"Migrate_AbortedRunsInOnePlace", migrateAborted},
	{"Migrate_OnlyWhatRuns", migrateRefuses},
}

var inside = []testCase{
	{"Dial_TalksAndEndsWithThePower", dialed},
	{"Dial_RefusesWhatIsNotThere", dialRefuses},
	{"Diagnostics_TellWhatRuns", diagnosed},
	{"SetPassword_WithoutAnAgentIsUnsupported", passwordWithoutAgent},
	{"Crash_NeedsAGuestThatRuns", crashed},
}
