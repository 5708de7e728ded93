package iggyimport

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// checkSecrets fails if a user from an earlier run has a secret that the source may have revoked since. It cannot tell which side has
// changed, so it changes neither.
func (r *run) checkSecrets(ctx context.Context, logins map[string]login) error {
	hasher := credential.NewHasher(credential.Config{Cheap: r.cheapHashes})
	var differences strings.Builder
	for _, u := range r.inventory.users {
		item, there := userItem(u.Username), r.plan.target.UserByID(u.ID)
		l, supplied := logins[u.Username]
		if there == nil || r.plan.nextUser == 0 {
			continue
		}
		root := u.ID == metadata.RootUser // it has secrets of its own on the target
		for _, t := range there.Tokens(uint64(time.Now().UnixMicro())) {
			switch token := fmt.Sprintf("token %q of %s", t.Name, item); {
			case slices.ContainsFunc(l.tokens, func(valid *metadata.Token) bool { return valid.Hash == t.Hash }):
			case root || !supplied:
				r.plan.notes.add(Kept, token, "it is not in --supplement, but exists on the target: if it was revoked, delete it there too")
			default:
				fmt.Fprintf(&differences, "  %s: delete it, for example with `whippet user token delete --all --user`\n", token)
			}
		}
		if !root && l.password != "" {
			if same, err := hasher.Verify(ctx, there.PasswordHash, l.password); err != nil {
				return fmt.Errorf("target: password of %s: %w", item, err)
			} else if !same {
				fmt.Fprintf(&differences, "  password of %s: set it with `whippet user password --reset`\n", item)
			}
		} else if !root && there.Active {
			r.plan.notes.add(Kept, "password of "+item, "it is not in --supplement, so it may differ on the target")
		}
	}
	if differences.Len() == 0 {
		return nil
	}
	return fmt.Errorf("the target has secrets that are not in the supplement, and a repetition changes no user:\n%s"+
		"To keep a user's secrets on the target, remove the user from the supplement", differences.String())
}
