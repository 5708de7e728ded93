package broker

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// logCommand is logRequest for a proposed body, which has no secrets. A retried change is logged again with the same index.
func (a caller) logCommand(op wire.Operation, body []byte, res *metadata.Result) {
	index, err := res.Index, res.Err
	if err != nil && res.Code() != wire.ErrTransientNotCommitted {
		return
	}
	write := func() {
		q, _ := metadata.NewRequest(op)
		_ = q.Decode(body) // it was proposed
		a.logRequest(q, &metadata.Result{Index: index, Err: err})
	}
	b := a.c.b
	if !b.spawn(func() {
		b.cfg.Store.AwaitMetadata(b.ctx, index) // a follower gets the result before its catalog has the object that was created
		write()
	}) { // a group's goroutine must not wait for the log, but at the end it may
		write()
	}
}

// LogLimitRefusal logs why partitions were refused, if they were. Iggy's replies and Kafka's Metadata have no field for the reason.
func (b *Broker) LogLimitRefusal(res *metadata.Result) {
	if errors.Is(res.Err, command.ErrPartitionsLimitReached) {
		b.limitWarnings.Log(b.cfg.Logger.Warn, "partitions refused", "reason", res.Failure().Error())
	}
}

// kafkaCreation is the creation of a topic by its Kafka name, which names no stream.
type kafkaCreation struct{ *wire.CreateTopic }

type kafkaTopicView struct {
	Name            string
	PartitionsCount uint32
	Options         wire.Options
}

// kafkaUpdate is a change of a topic's Kafka configs, which can also reset options and replace settings.
type kafkaUpdate struct {
	*wire.UpdateTopic

	change *metadata.ConfigureKafkaTopic
}

// auditView returns the name of a request's command, and the value whose fields are logged.
func auditView(q wire.Request) (name string, fields any) {
	if k, ok := q.(kafkaCreation); ok {
		return q.Code().String(), kafkaTopicView{k.Name, k.PartitionsCount, k.Options}
	}
	if k, ok := q.(kafkaUpdate); ok {
		return q.Code().String(), struct {
			Stream, Topic            wire.Identifier
			Name                     string
			Options, Reset, Settings wire.Options
		}{k.Stream, k.Topic, k.Name, k.Options, k.change.Reset, k.change.Settings}
	}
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

// logRequest logs who made a change of the metadata, from where, and what it is. The caller's catalog precedes the change. The audit log
// also gets a change whose outcome is unknown.
func (a caller) logRequest(q wire.Request, res *metadata.Result) {
	c, user, result := a.c, userNameIn(a.cat, a.user), audit.Success
	name, fields := auditView(q)
	request := describe(reflect.ValueOf(fields))
	switch {
	case res.Err == nil:
		c.b.cfg.Logger.Info("metadata changed", "user", user, "address", c.peer.Address.String(), "command", name, "index", res.Index,
			"request", request)
	case res.Code() == wire.ErrTransientNotCommitted:
		result = audit.Unknown
	default:
		return
	}
	if code := q.Code(); c.b.cfg.Audit.Wants(audit.Admin) && code != wire.CodeJoinConsumerGroup && code != wire.CodeLeaveConsumerGroup {
		c.audit.record(audit.Event{
			Kind: audit.Admin, User: user, Operation: name, Result: result, Index: res.Index, Details: detailsJSON(request),
			Resource: cmp.Or(targetOf(a.cat, fields), targetOf(c.b.cfg.Metadata.Catalog(), fields)),
		})
	}
}

// targetOf names the topic, stream or user that a request changes or creates. It returns "" if the catalog has none.
func targetOf(cat *metadata.Catalog, request any) string {
	v := reflect.Indirect(reflect.ValueOf(request))
	identifier := func(field string) (wire.Identifier, bool) {
		f := reflect.Indirect(v.FieldByName(field))
		if !f.IsValid() {
			return wire.Identifier{}, false
		}
		id, ok := f.Interface().(wire.Identifier)
		return id, ok
	}
	stream, hasStream := identifier("Stream")
	topic, hasTopic := identifier("Topic")
	user, hasUser := identifier("User")
	switch q := request.(type) {
	case kafkaTopicView:
		return cat.KafkaTopicResource(q.Name).String()
	case *wire.CreateStream:
		stream, hasStream = wire.Name(q.Name), true
	case *wire.CreateTopic:
		topic, hasTopic = wire.Name(q.Name), true
	case *wire.CreateUser:
		user, hasUser = wire.Name(q.Username), true
	}
	switch s, t := cat.Topic(stream, topic); {
	case hasUser && cat.User(user) != nil:
		return "USER:" + cat.User(user).Name
	case hasTopic && t != nil:
		return metadata.TopicResource(t).String()
	case hasStream && !hasTopic && s != nil:
		return "STREAM:" + s.Name
	}
	return ""
}

// userName is how the log calls a user.
func (b *Broker) userName(id uint32) string { return userNameIn(b.cfg.Metadata.Catalog(), id) }

func userNameIn(cat *metadata.Catalog, id uint32) string {
	if u := cat.UserByID(id); u != nil {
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
