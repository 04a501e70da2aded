package provider

import "net/netip"

// The limits count rounds and not time, so that a daemon that was paused does not blame the network.
const (
	// maxMisses is after how many rounds without an answer a gateway is silent. Routers allow one
	// less, so they leave a host before floating IPs are sent to them.
	maxMisses = 4

	maxFirstMisses = 10 // the same for a gateway that has never answered
	minAnswers     = 5  // in a row end a silence, so that a bad cable does not move addresses to and fro

	// The lengths of a round, in ordinary rounds: with no external address at stake, and in a silence.
	idleRound   = 10
	silentRound = 5

	// quietRounds is how many rounds of a silence may pass without a probe.
	quietRounds = 24
)

// Status is what a host knows about the gateway of a provider network.
type Status struct {
	Gateway  netip.Addr
	Known    bool // the probes have come to a result
	Silent   bool
	Answered bool // at some time since the probes began
}

// verdict turns the results of rounds into a Status.
type verdict struct {
	Status
	misses int  // rounds in a row without an answer
	streak int  // rounds in a row with one
	heard  bool // in the last round
}

func (v *verdict) count(answered, heard bool) {
	v.heard = heard
	if answered {
		v.misses, v.streak = 0, v.streak+1
		v.Known, v.Answered, v.Silent = true, true, v.Silent && v.streak < minAnswers
		return
	}
	v.misses, v.streak = v.misses+1, 0
	if v.misses >= maxFirstMisses || v.Answered && v.misses >= maxMisses {
		v.Known, v.Silent = true, true
	}
}

// maySend reports whether the next round should probe. A gateway that is starting may check that
// its IPv4 address is free, and would take an ARP probe for a competitor (RFC 5227, section 2.1.1).
// So one that is silent is probed only rarely, until there is a sign that it has its address.
func (v *verdict) maySend() bool {
	return v.Gateway.Is6() || !v.Silent || v.heard || v.misses%quietRounds == 0
}
