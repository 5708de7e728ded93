package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestTransactorLayouts(t *testing.T) {
	const producer, topic = "0700000000000000 0200", "01 04 01000000 02 01 74"
	p := TransactionProducer{7, 2}
	for text, want := range map[string]Reply{
		producer + "00000000 00000000": &TransactorReply{Producer: p},
		"01 78 00":                     &InitTransactor{ID: "x"},
		"01 78 01" + producer:          &InitTransactor{"x", &p},
		"01 78" + producer:             &ResolveTransaction{"x", p},
		"01 78" + producer + "01000000" + topic + "02 04 03000000 02000000 abcd 02000000" +
			"01 02 01 63" + topic + "04000000 0600000000000000 00" +
			"02 02 01 67" + topic + "04000000 0600000000000000 01 0500000000000000": &CommitTransaction{
			"x", p, []TransactionSend{{ID(1), Name("t"), PartitionID(3), Batch{0xab, 0xcd}}},
			[]TransactionOffset{
				{SingleConsumer(Name("c")), ID(1), Name("t"), 4, 6, nil}, {GroupConsumer(Name("g")), ID(1), Name("t"), 4, 6, new(uint64(5))},
			},
		},
		"01 01" + producer + "00000000 00000000":    &TransactionResult{OutcomeCommitted, true, p, Refusal{}},
		"02 00" + producer + "3a000000 01000000 72": &TransactionResult{OutcomeAborted, false, p, Refusal{ErrTransientNotAccepted, "r"}},
	} {
		data, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface().(Reply)
		if err := got.Decode(data); err != nil || !reflect.DeepEqual(got, want) || !bytes.Equal(want.Append(nil), data) {
			t.Errorf("decoded %+v, %v; encoded %x", got, err, want.Append(nil))
		}
		for n := range data {
			if got.Decode(data[:n]) == nil {
				t.Errorf("%T: decoded %d of %d bytes", got, n, len(data))
			}
		}
	}
}

func TestTransactorRequestsOutOfRange(t *testing.T) {
	offset := TransactionOffset{Consumer: SingleConsumer(ID(1))}
	offsets := make([]TransactionOffset, MaxTransactionParts+1)
	for i := range offsets {
		offsets[i] = offset
	}
	if err := Validate(&CommitTransaction{ID: "x", Offsets: offsets[1:]}); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	for name, q := range map[string]Request{
		"too many offsets":  &CommitTransaction{ID: "x", Offsets: offsets},
		"empty id":          &InitTransactor{},
		"negative producer": &ResolveTransaction{"x", TransactionProducer{-1, -1}},
	} {
		if Validate(q) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
