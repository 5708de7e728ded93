package iggyimport

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// login has the credentials that the supplement gives for a user.
type login struct {
	password    string
	tokens      []*metadata.Token
	otherTokens []string // names of those that the supplement lacks
}

type newUser struct {
	*metadata.User
	password string // "" = unknown
}

func (p *plan) checkUsers() error {
	created := map[uint32]uint64{}
	for _, u := range p.inventory.users {
		created[u.ID] = u.CreatedAt
	}
	for there := range p.target.Users() {
		item := userItem(there.Name)
		replaced := p.nextUser > 0 && p.inventory.excluded[item]
		if there.ID != metadata.RootUser && created[there.ID] != there.CreatedAt && !replaced {
			return p.foreign(item)
		}
	}
	return nil
}

func (p *plan) planUsers(logins map[string]login) error {
	for _, u := range p.inventory.users {
		if err := p.planUser(u, logins[u.Username]); err != nil {
			return err
		}
	}
	p.notes.add(NotExportable, "access tokens", "only those in --supplement keep working")
	return nil
}

func (p *plan) planUser(u wire.UserDetails, l login) error {
	item, there := userItem(u.Username), p.target.UserByID(u.ID)
	active := u.Status == wire.UserActive && (l.password != "" || len(l.tokens) > 0)
	user := (&metadata.User{ID: u.ID, Name: u.Username, CreatedAt: u.CreatedAt, Active: active}).WithAccess(p.permissionsOf(u), l.tokens)
	p.noteOptions(item, u.Options)
	for _, name := range l.otherTokens {
		p.notes.add(NotExportable, fmt.Sprintf("token %q of %s", name, item), "it is not in --supplement")
	}
	switch {
	case u.ID == metadata.RootUser:
		p.notes.add(Kept, item, "the target's root user keeps its name, %q, and its password", there.Name)
		if p.nextUser == 0 {
			p.users = append(p.users, newUser{User: user})
		}
		p.noteKeptTokens(item, there, l)
		return nil
	case there != nil && there.CreatedAt == u.CreatedAt:
		if there.Name != u.Username || there.Active && u.Status != wire.UserActive || !bytes.Equal(accessOf(there), accessOf(user)) {
			p.notes.add(Kept, item, "its name, status or permissions differ on the target")
		} else if u.Status == wire.UserActive && !there.Active {
			p.notes.add(Kept, item, "it is inactive on the target")
		}
		p.noteKeptTokens(item, there, l)
		return nil
	case u.ID+1 < p.nextUser:
		return missing(item, "--exclude-user")
	case there != nil || p.target.User(wire.Name(u.Username)) != nil:
		return fmt.Errorf("%s has the name or ID of another user of the target: rename that, or use --exclude-user", item)
	case u.ID+1 == p.nextUser && active: // either its creation failed, or it was deleted afterwards
		user.Active = false
		p.notes.add(Adjusted, item, "inactive, because a pass was interrupted while creating it: activate it with `whippet user status`")
	case l.password == "" && active:
		p.notes.add(NotExportable, "password of "+item, "it is not in --supplement, so only the user's tokens work")
	case l.password == "":
		p.notes.add(NotExportable, "password of "+item, "it is not in --supplement, so the user is created inactive")
	}
	p.users = append(p.users, newUser{user, l.password})
	return nil
}

func accessOf(u *metadata.User) []byte {
	return (&wire.UserDetails{Permissions: u.Permissions()}).Append(nil)
}

func (p *plan) noteKeptTokens(item string, there *metadata.User, l login) {
	for _, t := range l.tokens {
		if known := there.Token(t.Name); known == nil && p.nextUser > 0 || known != nil && known.Hash != t.Hash {
			p.notes.add(Kept, fmt.Sprintf("token %q of %s", t.Name, item), "it is missing or different on the target: create a new one")
		}
	}
}

// permissionsOf omits streams and topics that are not imported, because the target will give their ids to others.
func (p *plan) permissionsOf(u wire.UserDetails) *wire.Permissions {
	kept := u.Permissions.Clone()
	if kept == nil {
		return nil
	}
	kept.Streams = slices.DeleteFunc(kept.Streams, func(s wire.StreamPermissions) bool {
		_, found := p.stream(s.StreamID)
		return !found
	})
	for i, s := range kept.Streams {
		kept.Streams[i].Topics = slices.DeleteFunc(s.Topics, func(t wire.TopicPermissions) bool {
			return p.topics[[2]uint32{s.StreamID, t.TopicID}] == nil
		})
	}
	if !bytes.Equal(kept.Append(nil), u.Permissions.Append(nil)) {
		p.notes.add(Adjusted, userItem(u.Username), "without its permissions on excluded or deleted streams and topics")
	}
	return kept
}
