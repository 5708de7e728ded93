package metadata

import (
	"cmp"
	"errors"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// OpUpdateResource is the operation of an [Update].
const OpUpdateResource wire.Operation = 150

// codeUpdateResource is the command code of an [Update].
const codeUpdateResource wire.Code = 16

// Update is a checked change to the options of a topic, a stream or a user. It is a [wire.Request] in the encoding of the log.
type Update struct {
	Scope wire.OptionScope
	// Target identifies the stream or the user, and Topic a topic of that stream.
	Target, Topic wire.Identifier
	Name          string          // empty = unchanged
	Status        wire.UserStatus // 0 = unchanged
	// Set and Reset are topic options: new values, and the defaults that options return to.
	Set, Reset wire.Options
}

// NewUpdate checks everything that does not depend on the state, and keeps no memory of the request. The error is a [*StatusError].
func NewUpdate(q *command.UpdateResource) (*Update, error) {
	if err := checkUpdateKeys(q); err != nil {
		return nil, err
	}
	u := &Update{Scope: q.Scope, Target: q.Stream.Clone(), Topic: q.Topic.Clone()}
	if q.Scope == wire.ScopeUser {
		u.Target = q.User.Clone()
	}
	for _, o := range q.Set {
		if err := u.set(o); err != nil {
			return nil, err
		}
	}
	for _, key := range q.Reset {
		for _, o := range (OptionView{}).Catalog(q.Scope) {
			if o.Key == key {
				u.Reset = u.Reset.Set(o.Key, wire.Value{Kind: o.Kind, Data: o.Default})
			}
		}
	}
	if u.Name == "" && u.Status == 0 && len(u.Set)+len(u.Reset) == 0 {
		return nil, &StatusError{Code: wire.ErrInvalidCommand, Cause: errors.New("the update changes nothing")}
	}
	return u, nil
}

// OperationFor is the operation that executes a client's request.
func OperationFor(q wire.Request) wire.Operation {
	if _, ok := q.(*Update); ok {
		return OpUpdateResource
	}
	return wire.OperationFor(q.Code())
}

// NewRequest returns an empty request of a client's operation; false = it has none.
func NewRequest(op wire.Operation) (wire.Request, bool) {
	if op == OpUpdateResource {
		return new(Update), true
	}
	code, _ := wire.CodeFor(op)
	return wire.NewRequest(code)
}

// Code implements [wire.Request].
func (*Update) Code() wire.Code { return codeUpdateResource }

// Append encodes the body of the command.
func (u *Update) Append(dst []byte) []byte { return u.append(dst) }

// Decode reads what Append wrote.
func (u *Update) Decode(src []byte) error { return decodeBody(src, u.decode) }

func (u *Update) append(dst []byte) []byte {
	dst = appendIdent(append(dst, byte(u.Scope)), u.Target)
	if u.Scope == wire.ScopeTopic {
		dst = appendIdent(dst, u.Topic)
	}
	patch := u.patch()
	return patch.append(append(appendText(dst, u.Name), byte(u.Status)))
}

func (u *Update) decode(r *reader) {
	*u = Update{Scope: wire.OptionScope(r.U8()), Target: r.ident()}
	if u.Scope == wire.ScopeTopic {
		u.Topic = r.ident()
	}
	u.Name, u.Status = r.text(), wire.UserStatus(r.U8())
	var patch optionPatch
	patch.decode(r)
	u.Set, u.Reset = patch.explicit, patch.derived
	if u.Scope < wire.ScopeTopic || u.Scope > wire.ScopeUser || len(u.Name) > 255 || u.Scope == wire.ScopeStream && u.Name == "" {
		r.Failf("update of scope %d with a name of %d bytes", u.Scope, len(u.Name))
	}
}

func (u *Update) patch() optionPatch {
	return optionPatch{topicOptions{explicit: u.Set, derived: u.Reset}}
}

func (u *Update) from(req wire.Request, _ proposer) error {
	*u = *req.(*Update)
	return nil
}

func (u *Update) precheck(m *Machine, cmd *Command) error {
	patch := u.patch()
	var t *Topic
	if u.Scope == wire.ScopeTopic {
		_, t = m.current.Topic(u.Target, u.Topic)
	}
	return cmp.Or(m.checkSettings(t, patch.topicOptions), m.checkFactorChange(cmd, t, &patch))
}

func (u *Update) apply(c *change) wire.ErrorCode {
	switch u.Scope {
	case wire.ScopeStream:
		return c.applyAs(wire.OpUpdateStream, &updateStream{stream: u.Target, name: u.Name})
	case wire.ScopeUser:
		return u.applyToUser(c)
	}
	o := &updateTopic{topicTarget: topicTarget{stream: u.Target, topic: u.Topic}, name: u.Name, patch: u.patch()}
	if _, t := c.catalog.Topic(u.Target, u.Topic); t != nil && u.Name == "" {
		o.name = t.Name
	}
	return c.applyAs(wire.OpUpdateTopic, o)
}

func (u *Update) applyToUser(c *change) wire.ErrorCode {
	o := &updateUser{user: u.Target, hasName: u.Name != "", name: u.Name, hasActive: u.Status != 0, active: u.Status == wire.UserActive}
	if user := c.catalog.User(u.Target); user != nil && user.ID == RootUser &&
		(o.hasName && o.name != user.Name || u.Status == wire.UserInactive) && c.authorize(ActionManageUsers, ClusterResource()) {
		return command.ErrCannotModifyRootUser
	}
	return c.applyAs(wire.OpUpdateUser, o)
}

// applyAs applies a mutation under the action of its own operation.
func (c *change) applyAs(op wire.Operation, o mutation) wire.ErrorCode {
	own := c.op
	c.op = op
	code := o.apply(c)
	c.op = own
	return code
}
