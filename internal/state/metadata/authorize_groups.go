package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Only a token says which groups a user is in. These functions answer what is possible for some token.

// mayHaveGroups reports whether a provider can log the user in with groups.
func (u *User) mayHaveGroups() bool { return u.ID != RootUser && u.PasswordHash == "" }

// nameMayHaveGroups also covers a user whom its first login has yet to create.
func (c *Catalog) nameMayHaveGroups(name string) bool {
	u := c.UserByName(name)
	return u == nil || u.mayHaveGroups()
}

func (c *Catalog) groupsReading(t *Topic) acl.GroupVerdicts {
	return c.acls.DecideForGroups(acl.Read, TopicResource(t).Resource)
}

// MayPollWithSomeGroups reports whether a user may poll a topic from some host, by itself or as a member of some group.
func (c *Catalog) MayPollWithSomeGroups(user uint32, t *Topic) bool {
	decision := c.Authorize(AtAnyHost(user), ActionPoll, TopicResource(t))
	if decision.Allowed() || decision.Reason == DeniedByACL {
		return decision.Allowed()
	}
	u := c.UserByID(user)
	return u != nil && u.Active && u.mayHaveGroups() && len(c.groupsReading(t).With(acl.Allow)) > 0
}

// someMemberMayPoll reports whether any login with groups may be able to poll a topic.
func (c *Catalog) someMemberMayPoll(t *Topic) bool {
	verdicts := c.groupsReading(t)
	if verdicts.AllUsers == acl.Allow || len(verdicts.With(acl.Allow)) > 0 ||
		slices.ContainsFunc(verdicts.UsersWith(acl.Allow), c.nameMayHaveGroups) {
		return true
	}
	for u := range c.users.all() {
		if u.mayHaveGroups() && c.Authorize(AtAnyHost(u.ID), ActionPoll, TopicResource(t)).Allowed() {
			return true
		}
	}
	return false
}
