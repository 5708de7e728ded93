package broker

import "github.com/whippetmq/whippet/internal/state/metadata"

const mechanismOpenID = "OpenID Connect"

// RecordProviderLogin records the outcome of the console's login through a provider, or of its renewal. It may be called from any
// goroutine.
func (c *Conn) RecordProviderLogin(who Identity, failure error) {
	if failure != nil {
		c.auth.reportRefusal(mechanismOpenID, "", failure.Error())
	} else {
		c.auth.recordSuccess(mechanismOpenID, who)
	}
}

// AdmitAnyone returns the error that Admit would return for any user but root. It precedes the use of a credential that works only once.
func (c *Conn) AdmitAnyone() error {
	_, err := c.Admit(func() (Identity, error) { return Identity{User: metadata.NoUser}, nil })
	return err
}
