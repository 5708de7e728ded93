package client

import (
	"cmp"
	"log/slog"
	"reflect"
	"time"
)

// Hook observes the client. A hook implements any of the small interfaces below, and receives the calls of those that it implements. Calls
// come from the client's goroutines, sometimes with locks held, so a hook must return quickly and must not call the client.
//
// The comment on each interface names the metrics that it is meant for. [HookMessageSend] and [HookMessageDelivery] are for tracing.
// The client logs a warning for a hook that implements none, or has a method with the wrong signature.
type Hook any

// HookLinkDial observes connection attempts: links_open, link_dials_total, registrations_total{role}.
type HookLinkDial interface {
	// OnLinkDial is called after an attempt to connect and log in, successful or not. role is "coordinator" for the session's connection,
	// or "write", "read", "lookup" or "recovery" for a data link.
	OnLinkDial(address, role string, took time.Duration, err error)
}

// HookLinkClose observes closed connections: link_failures_total{reason}.
type HookLinkClose interface {
	// OnLinkClose is called when a connection has closed; err is the reason.
	OnLinkClose(address, role string, err error)
}

// HookSessionMove observes moves of the session: session_moves_total{cause}.
type HookSessionMove interface {
	// OnSessionMove is called when the session has logged in again on another connection. cause is "coordinator_lost" or "leader_change";
	// "partition" would be a bug.
	OnSessionMove(cause string)
}

// HookRefusal observes rejected writes: route_refusals_total{code}.
type HookRefusal interface {
	// OnRefusal is called for every rejected partition write.
	OnRefusal(address string, code uint32)
}

// HookSend observes completed sends: sends_total{outcome}, send_seconds{path}.
type HookSend interface {
	// OnSend is called when a send completes. outcome is "ok", "duplicate", "not_admitted", "unknown" or "error". path is "warm", "cold"
	// (it waited for a route or a link), "rerouted" or "recovered".
	OnSend(outcome, path string, messages, bytes int, took time.Duration)
}

// HookCompression observes compression: batches_total{result}, batch_plain_bytes_total, batch_sent_bytes_total.
type HookCompression interface {
	// OnCompression is called for every acknowledged batch if [Options.Compression] is set. result is "compressed", or the reason why the
	// batch was sent uncompressed: "incompressible" (it did not shrink) or "unsupported" (by the server or the transport).
	OnCompression(result string, plainBytes, sentBytes int)
}

// HookLane observes lanes, the client's ordered write queues: lanes_ambiguous. [Client.RouterStats] reports their depth.
type HookLane interface {
	// OnLaneAmbiguous is called when a lane starts (+1) and stops (-1) holding
	// writes of unknown outcome.
	OnLaneAmbiguous(delta int)
}

// HookLaneBlocked observes how long lanes are blocked: lane_blocked_seconds.
type HookLaneBlocked interface {
	// OnLaneBlocked is called when a lane no longer holds writes of unknown outcome, with the time for which it held them.
	OnLaneBlocked(took time.Duration)
}

// HookBackpressure observes backpressure: link_backpressure_seconds, hol_wait_seconds{cause}.
type HookBackpressure interface {
	// OnBackpressure is called when a caller had to wait. cause is "link", "pool" or "producer".
	OnBackpressure(cause string, took time.Duration)
}

// HookRouteLookup observes route lookups: route_lookups_total{source,result}.
type HookRouteLookup interface {
	// OnRouteLookup is called after a lookup of a partition's primary. source is "coordinator" or "peer", and result is "ok", "not_now",
	// "not_found", "unauthorized", "lost" or "error".
	OnRouteLookup(source, result string, took time.Duration)
}

// HookRouteConfirm observes how long routes are unconfirmed: route_confirm_seconds.
type HookRouteConfirm interface {
	// OnRouteConfirm is called when a node admits a request for a partition whose primary was unconfirmed, with the time for which it was
	// unconfirmed.
	OnRouteConfirm(took time.Duration)
}

// HookAttach observes the attachment of data links: attach_total{result}, attach_seconds.
type HookAttach interface {
	// OnAttach is called after an attempt to attach a data link to the session. result has the same values as in OnRouteLookup.
	OnAttach(address, result string, took time.Duration)
}

// HookLateReply observes replies that arrive after their request was abandoned.
type HookLateReply interface {
	OnLateReply(address string)
}

// HookPoll observes polled messages.
type HookPoll interface {
	OnPoll(messages, bytes int, took time.Duration, err error)
}

// hooks is the sorted list of observers. The zero value observes nothing.
type hooks struct {
	dial         []HookLinkDial
	linkClose    []HookLinkClose
	move         []HookSessionMove
	refusal      []HookRefusal
	send         []HookSend
	compression  []HookCompression
	lane         []HookLane
	backpressure []HookBackpressure
	late         []HookLateReply
	poll         []HookPoll
	lookup       []HookRouteLookup
	confirm      []HookRouteConfirm
	attach       []HookAttach
	blocked      []HookLaneBlocked
	messageSend  []HookMessageSend
	delivery     []HookMessageDelivery

	log *slog.Logger // of WithLogger, or nil
}

// logger returns the logger for events that must not go unnoticed.
func (h *hooks) logger() *slog.Logger { return cmp.Or(h.log, slog.Default()) }

func sortHooks(list []Hook) *hooks {
	h := new(hooks)
	for _, v := range list {
		if l, ok := v.(*linkLog); ok {
			h.log = l.log
		}
	}
	for _, v := range list {
		if v != nil {
			h.add(v)
		}
	}
	return h
}

// add registers a hook, and warns of methods that will never be called.
func (h *hooks) add(v Hook) {
	// The names are constants, because otherwise the linker would keep every exported method of the program.
	m, value := &hookMatch{hook: v}, reflect.ValueOf(v)
	keep(&h.dial, m, value.MethodByName("OnLinkDial"))
	keep(&h.linkClose, m, value.MethodByName("OnLinkClose"))
	keep(&h.move, m, value.MethodByName("OnSessionMove"))
	keep(&h.refusal, m, value.MethodByName("OnRefusal"))
	keep(&h.send, m, value.MethodByName("OnSend"))
	keep(&h.compression, m, value.MethodByName("OnCompression"))
	keep(&h.lane, m, value.MethodByName("OnLaneAmbiguous"))
	keep(&h.backpressure, m, value.MethodByName("OnBackpressure"))
	keep(&h.late, m, value.MethodByName("OnLateReply"))
	keep(&h.poll, m, value.MethodByName("OnPoll"))
	keep(&h.lookup, m, value.MethodByName("OnRouteLookup"))
	keep(&h.confirm, m, value.MethodByName("OnRouteConfirm"))
	keep(&h.attach, m, value.MethodByName("OnAttach"))
	keep(&h.blocked, m, value.MethodByName("OnLaneBlocked"))
	keep(&h.messageSend, m, value.MethodByName("OnMessageSend"))
	keep(&h.delivery, m, value.MethodByName("OnMessageDelivery"))
	if len(m.mismatched) > 0 {
		h.logger().Warn("a hook's method has the wrong signature, and is ignored", "hook", value.Type().String(), "interfaces", m.mismatched)
	} else if !m.used {
		h.logger().Warn("a hook implements no hook interface, and is ignored", "hook", value.Type().String())
	}
}

// hookMatch is the result of comparing a hook with the interfaces.
type hookMatch struct {
	hook       Hook
	used       bool
	mismatched []string // interfaces whose method it has by name only
}

func keep[T any](list *[]T, m *hookMatch, method reflect.Value) {
	if t, ok := m.hook.(T); ok {
		*list, m.used = append(*list, t), true
	} else if method.IsValid() {
		m.mismatched = append(m.mismatched, reflect.TypeFor[T]().Name())
	}
}

func (h *hooks) onDial(address, role string, took time.Duration, err error) {
	for _, v := range h.dial {
		v.OnLinkDial(address, role, took, err)
	}
}

func (h *hooks) onClose(address, role string, err error) {
	for _, v := range h.linkClose {
		v.OnLinkClose(address, role, err)
	}
}

func (h *hooks) onMove(cause string) {
	for _, v := range h.move {
		v.OnSessionMove(cause)
	}
}

func (h *hooks) onRefusal(address string, code uint32) {
	for _, v := range h.refusal {
		v.OnRefusal(address, code)
	}
}

func (h *hooks) onSend(outcome, path string, messages, bytes int, took time.Duration) {
	for _, v := range h.send {
		v.OnSend(outcome, path, messages, bytes, took)
	}
}

func (h *hooks) onCompression(result string, plainBytes, sentBytes int) {
	for _, v := range h.compression {
		v.OnCompression(result, plainBytes, sentBytes)
	}
}

func (h *hooks) onAmbiguous(delta int) {
	for _, v := range h.lane {
		v.OnLaneAmbiguous(delta)
	}
}

func (h *hooks) onBackpressure(cause string, took time.Duration) {
	for _, v := range h.backpressure {
		v.OnBackpressure(cause, took)
	}
}

func (h *hooks) onLate(address string) {
	for _, v := range h.late {
		v.OnLateReply(address)
	}
}

func (h *hooks) onPoll(messages, bytes int, took time.Duration, err error) {
	for _, v := range h.poll {
		v.OnPoll(messages, bytes, took, err)
	}
}

func (h *hooks) onLookup(source, result string, took time.Duration) {
	for _, v := range h.lookup {
		v.OnRouteLookup(source, result, took)
	}
}

func (h *hooks) onRouteConfirm(took time.Duration) {
	for _, v := range h.confirm {
		v.OnRouteConfirm(took)
	}
}

func (h *hooks) onAttach(address, result string, took time.Duration) {
	for _, v := range h.attach {
		v.OnAttach(address, result, took)
	}
}

func (h *hooks) onBlocked(took time.Duration) {
	for _, v := range h.blocked {
		v.OnLaneBlocked(took)
	}
}
