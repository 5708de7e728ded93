package health

import "time"

// AddressAge decides whether a node has the condition [NewAddress]. That takes a peer which clients are certain to reach. Nodes that have
// started within half the cache time are equals: otherwise the earliest of them would briefly be the fittest, and get every leadership.
type AddressAge struct {
	cacheTime time.Duration
	olderPeer bool
}

// NewAddressAge is for a node whose former address may be cached for a time after its start.
func NewAddressAge(cacheTime time.Duration) AddressAge { return AddressAge{cacheTime: cacheTime} }

// Receive takes a peer's report.
func (a *AddressAge) Receive(uptime time.Duration, r Report) {
	a.olderPeer = a.olderPeer || !r.JustStarted && uptime < a.cacheTime/2
}

// JustStarted is the value for the node's own reports.
func (a *AddressAge) JustStarted(uptime time.Duration) bool { return uptime < a.cacheTime }

// NewAddress reports whether the node has that condition.
func (a *AddressAge) NewAddress(uptime time.Duration) bool {
	return a.olderPeer && a.JustStarted(uptime)
}

// OfSilentPeer is the condition of a peer without a current report. It may have restarted, and can win an election before it reports.
func (a *AddressAge) OfSilentPeer() Condition {
	if a.cacheTime == 0 {
		return 0
	}
	return NewAddress
}

// ForSilentPeer returns a report as it is sent to a peer whose own has not arrived, and which may therefore be an older one.
func (r Report) ForSilentPeer() Report {
	if r.JustStarted {
		r.Condition |= NewAddress
	}
	return r
}
