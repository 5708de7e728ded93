package cli

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// A client that has used up its retries never dials again. The default limit therefore applies only to the first connection, where a
// missing server is probably a wrong address. Later, each request has its timeout, and a command that keeps running outlasts any outage.

// setsRetries reports whether the user has chosen a number of retries, on any level.
func (inv *invocation) setsRetries(t client.Transport) bool {
	flag := inv.globals.waysOf(t).retries.flag
	o, _ := parseConnect(inv.globals.Connect) // there may be none
	return inv.given[flag] || inv.resolved[flag] || o.Reconnect.Retries != 0
}

// limitOnlyFirstConnection lifts the retry limit of o. In its place, giveUp is called once that many retries have failed and atLeast has
// passed. It must cancel only the context of the first connection.
func limitOnlyFirstConnection(o *client.Options, atLeast time.Duration, giveUp context.CancelCauseFunc) {
	r := o.Reconnect
	o.Hooks = append(o.Hooks, &dialLimit{
		dials: int64(r.Retries * len(o.Addresses)), until: time.Now().Add(max(time.Duration(r.Retries)*r.Interval, atLeast)), giveUp: giveUp,
	})
	o.Reconnect.Retries = math.MaxInt
}

// dialLimit is a hook of the client.
type dialLimit struct {
	dials  int64
	until  time.Time
	giveUp context.CancelCauseFunc
	failed atomic.Int64
}

// OnLinkDial counts the session's failed attempts.
func (l *dialLimit) OnLinkDial(_, role string, _ time.Duration, err error) {
	if role == "coordinator" && err != nil && l.failed.Add(1) > l.dials && time.Now().After(l.until) {
		l.giveUp(wire.ErrCannotEstablishConnection)
	}
}
