package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

// noticeWait limits the delay that notices add to a deletion or a rename.
const noticeWait = 5 * time.Second

// outlivingUser returns notices about what the deletion of a user does not end. It asks before the deletion, which may end the session.
// Servers and transports without ACLs fail the requests, and cause no notice.
func (inv *invocation) outlivingUser(user ident) []string { return inv.outlivingName(user, "") }

// outlivingName returns notices about what stays with a user's name when it gets a new one; empty = the user is deleted.
func (inv *invocation) outlivingName(user ident, newName string) (notices []string) {
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	u, err := inv.conn.User(ctx, user.name())
	if err != nil || u.Username == newName {
		return nil
	}
	kept := "%s of this user %s kept, and will apply to a new user of the same name; see \"whippet %s %s\""
	if newName != "" {
		kept = "%s of this user %s kept under its old name, and will no longer apply to it; see \"whippet %s %s\""
	}
	verb := map[bool]string{true: "is", false: "are"}
	if list, _ := inv.conn.ACLs(ctx, wire.ACL{Principal: acl.UserPrefix + u.Username}); len(list) > 0 {
		notices = append(notices, fmt.Sprintf(kept, plural(uint32(len(list)), "ACL"), verb[len(list) == 1], "acl list --principal",
			localnode.Quote(acl.UserPrefix+u.Username)))
	}
	if list, _ := inv.conn.Quotas(ctx, wire.QuotaPart{Type: quota.TypeUser, Name: u.Username}); len(list) > 0 {
		notices = append(notices, fmt.Sprintf(kept, "the quotas", "are", "quota list --user", localnode.Quote(u.Username)))
	}
	if u.External() {
		notices = append(notices, "a valid certificate or token creates this user again; to lock a client out, deactivate its user")
	}
	return notices
}
