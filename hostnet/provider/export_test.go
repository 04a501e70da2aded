package provider

import "time"

// SetRound shortens the rounds of the probes that start afterwards.
func (g *Gateways) SetRound(d time.Duration) { g.round = d }
