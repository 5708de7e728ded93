package metadata

import "github.com/whippetmq/whippet/internal/auth/acl"

// renameLiftsRevocation reports whether replacing oldName with that of u would restore access that was revoked. ACLs name users, so the
// user would leave its denies behind. And the certificate or token of an inactive user would create an active one under the old name.
func (c *Catalog) renameLiftsRevocation(oldName string, u *User) bool {
	if !c.Supports(v12LastingRevocations) || u.Name == oldName || u.ID == RootUser {
		return false
	}
	for deny := range c.acls.Filter(acl.Filter{Principal: acl.UserPrefix + oldName, Permission: acl.Deny}) {
		if deny.Principal = acl.UserPrefix + u.Name; !c.acls.Contains(deny) {
			return true
		}
	}
	// A certificate can also name a user that has a password. Its successor could do what the ACLs allow.
	return !u.Active && (u.External() || c.hasAllowFor(oldName) || c.hasAllowFor(acl.Wildcard))
}

func (c *Catalog) hasAllowFor(user string) bool {
	for range c.acls.Filter(acl.Filter{Principal: acl.UserPrefix + user, Permission: acl.Allow}) {
		return true
	}
	return false
}
