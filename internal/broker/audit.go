package broker

import (
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// auditor logs the metadata changes of one client.
type auditor struct {
	log     *slog.Logger
	address netip.AddrPort
	spawn   func(func()) bool
}

// logCommand is logRequest for a committed body, which has no secrets. A retried change is logged again with the same index.
func (a *auditor) logCommand(user string, op wire.Operation, body []byte, index uint64) {
	write := func() {
		q, _ := metadata.NewRequest(op)
		_ = q.Decode(body) // it was proposed
		a.logRequest(user, q, index)
	}
	if !a.spawn(write) { // a group's goroutine must not wait for the log, but at the end it may
		write()
	}
}

// auditView returns the name of a request's command, and the value whose fields are logged.
func auditView(q wire.Request) (name string, fields any) {
	u, ok := q.(*metadata.Update)
	if !ok {
		return q.Code().String(), q
	}
	view := struct {
		Stream, Topic, User *wire.Identifier
		Name                string
		Status              *wire.UserStatus
		Set, Reset          wire.Options
	}{Stream: &u.Target, Name: u.Name, Set: u.Set, Reset: u.Reset}
	switch u.Scope {
	case wire.ScopeTopic:
		view.Topic = &u.Topic
	case wire.ScopeUser:
		view.Stream, view.User = nil, &u.Target
	}
	if u.Status != 0 {
		view.Status = &u.Status
	}
	return "UpdateResource", view
}

// logRequest logs who made a change, from where, and what it is.
func (a *auditor) logRequest(user string, q wire.Request, index uint64) {
	name, fields := auditView(q)
	a.log.Info("metadata changed", "user", user, "address", a.address.String(), "command", name, "index", index,
		"request", describe(reflect.ValueOf(fields)))
}

// userName is how the log calls a user.
func (b *Broker) userName(id uint32) string {
	if u := b.cfg.Metadata.Catalog().UserByID(id); u != nil {
		return u.Name
	}
	return strconv.FormatUint(uint64(id), 10)
}

// describe gives the fields of a request that say something.
func describe(v reflect.Value) slog.Value {
	if text, ok := v.Interface().(fmt.Stringer); ok {
		return slog.StringValue(text.String())
	}
	var attrs []slog.Attr
	switch v.Kind() {
	case reflect.Pointer:
		return describe(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if f.IsZero() && slices.Contains([]reflect.Kind{reflect.Bool, reflect.String, reflect.Slice, reflect.Pointer}, f.Kind()) {
				continue // but id 0 is one
			}
			attrs = append(attrs, slog.Attr{Key: v.Type().Field(i).Name, Value: describe(f)})
		}
	case reflect.Slice:
		for i := range v.Len() {
			attrs = append(attrs, slog.Attr{Key: strconv.Itoa(i), Value: describe(v.Index(i))})
		}
	default:
		return slog.AnyValue(v.Interface())
	}
	return slog.GroupValue(attrs...)
}
