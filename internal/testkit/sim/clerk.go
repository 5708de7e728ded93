package sim

import (
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// clerk is a user whose permissions an admin changes. It stays logged in, and tests what it is allowed to do.
type clerk struct {
	session
	name string
	all  bool   // it may manage the topics of the admin's stream
	only *topic // it may manage this one, as long as there is one
}

// govern changes what the admin's clerk may do, and looks whether that counts.
func (a *admin) govern() {
	w := a.c.w
	k := a.clerk
	switch {
	case k == nil:
		a.hire()
	case w.chance(6):
		a.do(&wire.DeleteUser{User: wire.Name(k.name)}, func(answer) {
			k.all, k.only = false, nil
			a.clerk = nil
			a.try(k, a.any())
		})
	case w.chance(2):
		k.all, k.only = w.chance(3), a.any()
		s := wire.StreamPermissions{StreamID: k.only.stream, ManageTopics: k.all, ReadTopics: true}
		s.Topics = []wire.TopicPermissions{{TopicID: k.only.id, ManageTopic: true}}
		w.say(a.stream, "%s may manage %s, all topics: %t", k.name, k.only.name, k.all)
		a.succeed(&wire.UpdatePermissions{User: wire.Name(k.name), Permissions: &wire.Permissions{Streams: []wire.StreamPermissions{s}}},
			func(answer) { a.try(k, a.any()) })
	default:
		a.try(k, a.any())
	}
}

func (a *admin) hire() {
	a.made++
	k := &clerk{name: fmt.Sprintf("%s.clerk%d", a.stream, a.made)}
	a.do(&wire.CreateUser{Username: k.name, Password: "secret", Status: wire.UserActive}, func(r answer) {
		id := a.id
		id.Hi += uint64(a.made) << 48
		k.session = session{caller: a.c.caller(id), user: r.as.UserByName(k.name).ID}
		a.clerk = k
		k.login(func() { a.try(k, a.any()) })
	})
}

func (a *admin) any() *topic { return a.topics[a.c.w.rng.IntN(len(a.topics))] }

// try has the clerk purge a topic.
func (a *admin) try(k *clerk, t *topic) {
	k.do(&wire.PurgeTopic{Stream: wire.Name(a.stream), Topic: wire.Name(t.name)}, func(r answer) {
		if may := k.all || k.only == t; may != (r.result.Err == nil) {
			a.c.w.fail("%s purges %s of %s, which it may: %t, and is told: %v", k.name, t.name, a.stream, may, r.result.Err)
		}
		a.rest()
	})
}
