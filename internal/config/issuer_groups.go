package config

import (
	"fmt"
	"slices"
	"strings"
)

// checkGroupClaims refuses an entry whose users another entry would log in without their groups, and so without the groups' denies.
func (c *Config) checkGroupClaims(l *loader) {
	for i, t := range c.HTTP.JWT.TrustedIssuers {
		other := slices.IndexFunc(c.HTTP.JWT.TrustedIssuers, func(o TrustedIssuer) bool {
			sameUsers := strings.EqualFold(o.Issuer, t.Issuer) && o.UsernameClaim == t.UsernameClaim && o.UsernamePrefix == t.UsernamePrefix
			return sameUsers && o.GroupsClaim == ""
		})
		if t.GroupsClaim == "" || other < 0 {
			continue
		}
		l.relation(&Problem{
			Key: fmt.Sprintf("http.jwt.trusted_issuers.%d.groups_claim", i), Given: show(t.GroupsClaim),
			Takes: fmt.Sprintf("entry %d has the same issuer, username_claim and username_prefix, and would log in the same users without "+
				"their groups: set groups_claim there too, or another username_prefix", other),
		})
	}
}
