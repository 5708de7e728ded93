package wire

import (
	"fmt"
	"math"
)

// Limits of the acknowledgements in one request.
const (
	// MaxAcknowledgements is their maximum number.
	MaxAcknowledgements = 8192
	// MaxAckReason is the maximum length of a reason in bytes.
	MaxAckReason = 255
	// MaxAckDelayMillis is the longest delay of a redelivery: one day.
	MaxAckDelayMillis = 24 * 60 * 60 * 1000
)

// Receipt identifies a delivery of a queue's message. It is valid on any connection and any node.
type Receipt struct {
	Partition uint32
	// Incarnation distinguishes the message from others that have had its offset, and Token identifies the lock. Both are opaque.
	Incarnation, Token uint64
	Offset             uint64
}

const receiptFormat = "%d-%d-%x-%x"

// String returns the text form that the HTTP API and the CLI use.
func (r Receipt) String() string {
	return fmt.Sprintf(receiptFormat, r.Partition, r.Offset, r.Incarnation, r.Token)
}

// ParseReceipt is the inverse of [Receipt.String].
func ParseReceipt(text string) (Receipt, error) {
	var r Receipt
	if _, err := fmt.Sscanf(text, receiptFormat, &r.Partition, &r.Offset, &r.Incarnation, &r.Token); err != nil || r.String() != text {
		return Receipt{}, fmt.Errorf("%.80q is not a receipt", text)
	}
	return r, nil
}

// AckKind says what an acknowledgement does.
type AckKind uint8

// The kinds of acknowledgements. All but AckAccept require that the message is still locked under the receipt.
const (
	// AckAccept finishes the message. It is idempotent.
	AckAccept AckKind = 1
	// AckRelease has the message delivered again after a delay, or rejects it at the delivery limit.
	AckRelease AckKind = 2
	// AckReject sends the message to the dead-letter topic, if the queue has one, and finishes it.
	AckReject AckKind = 3
	// AckRenew restarts the lock's duration.
	AckRenew AckKind = 4
	// AckReturn unlocks a message that was not processed. The delivery is not counted. From release 0.4.0 it can have a delay: the
	// message then stays locked for that long, at most the lock duration, and AckRenew meanwhile withdraws the return. From release 0.5.0,
	// that lock counts towards the queue's limit only if the delay is MaxAckDelayMillis.
	AckReturn AckKind = 5
)

var ackNames = [...]string{AckAccept: "accept", AckRelease: "release", AckReject: "reject", AckRenew: "renew", AckReturn: "return"}

func (k AckKind) known() bool { return k >= AckAccept && k <= AckReturn }

// String returns the kind's name in lower case, such as "accept".
func (k AckKind) String() string {
	if k.known() {
		return ackNames[k]
	}
	return "AckKind(" + utoa(uint64(k)) + ")"
}

// ParseAckKind is the inverse of [AckKind.String].
func ParseAckKind(name string) (AckKind, error) {
	for k := AckAccept; k.known(); k++ {
		if ackNames[k] == name {
			return k, nil
		}
	}
	return 0, fmt.Errorf("unknown action %.40q: expected accept, release, reject, renew or return", name)
}

// Acknowledgement applies to Count consecutive messages whose receipts differ only in the offset.
//
//	partition u32, incarnation, token and offset u64, count u32, kind u8, delay u32, reason str32
type Acknowledgement struct {
	Receipt Receipt
	Count   uint32
	Kind    AckKind
	// DelayMillis is the delay of AckRelease, where 0 selects the queue's backoff, or of AckReturn.
	DelayMillis uint32
	// Reason is the error of AckRelease or AckReject, for the dead letter.
	Reason string
}

// ValidateAcknowledgements checks the limits that decoding does not. Its error is a [*Refusal] with ErrInvalidQueue.
func ValidateAcknowledgements(acks []Acknowledgement) error {
	if len(acks) > MaxAcknowledgements {
		return &Refusal{ErrInvalidQueue, fmt.Sprintf("%d acknowledgements exceed the limit of %d per request", len(acks), MaxAcknowledgements)}
	}
	for i := range acks {
		if problem := acks[i].problem(); problem != "" {
			return &Refusal{ErrInvalidQueue, fmt.Sprintf("acknowledgement of %v: %s", acks[i].Receipt, problem)}
		}
	}
	return nil
}

func (a *Acknowledgement) problem() string {
	switch {
	case !a.Kind.known():
		return "unknown kind " + utoa(uint64(a.Kind))
	case a.Count == 0:
		return "the count is 0"
	case a.Receipt.Offset > math.MaxInt64-uint64(a.Count):
		return "the offset is out of range"
	case a.DelayMillis > MaxAckDelayMillis:
		return "the delay exceeds one day"
	case a.DelayMillis != 0 && a.Kind != AckRelease && a.Kind != AckReturn:
		return "only a release or a return can have a delay"
	case len(a.Reason) > MaxAckReason:
		return "the reason exceeds " + utoa(MaxAckReason) + " bytes"
	case a.Reason != "" && a.Kind != AckRelease && a.Kind != AckReject:
		return "only a release or a rejection can have a reason"
	}
	return ""
}

func (c *coder) acknowledgements(acks *[]Acknowledgement) *coder {
	return c.list(acks, "acknowledgements", 41, func(a *Acknowledgement) {
		c.u32(&a.Receipt.Partition).u64(&a.Receipt.Incarnation, &a.Receipt.Token, &a.Receipt.Offset)
		c.u32(&a.Count).u8(&a.Kind).u32(&a.DelayMillis).str32(&a.Reason, "reason")
	})
}
