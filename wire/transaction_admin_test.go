package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestTransactionAdminLayouts(t *testing.T) {
	const (
		transaction = "01000000 78 01000000 73 01000000 75 01000000 6e 0700000000000000 0200" +
			"0300000000000000 0400000000000000 0500000000000000 0600000000000000 08000000"
		partition = "01000000 73 01000000 74 01000000 6b 01000000 02000000 03000000 ffffffffffffffff 0900000000000000"
	)
	x, p := Transaction{"x", "s", "u", "n", 7, 2, 3, 4, 5, 6, 8}, TransactionPartition{"s", "t", "k", 1, 2, 3, UnknownOffset, 9}
	for text, want := range map[string]Reply{
		"01 05000000 01000000 70 01000000 61":            &ListTransactions{true, 5, "p", "a"},
		"01 09000000 01000000 78 01000000" + transaction: &Transactions{true, 9, "x", []Transaction{x}},
		"01000000 78":                           &DescribeTransaction{"x"},
		transaction + "01 01000000" + partition: &TransactionDetails{x, true, []TransactionPartition{p}},
		"01000000 78 0300000000000000":          &AbortTransaction{"x", 3},
		"01000000 78 0300000000000000 0200":     &DeleteTransactionalID{"x", TransactionProducer{3, 2}},
		"00 01000000 75":                        &TransactionalIDDeletion{false, "u"},
		"00 01000000 72":                        &TransactionAbort{false, "r"},
		"00 00":                                 &GetBlockedPartitions{},
		"01 01 04 01000000 01 02 01 74":         &GetBlockedPartitions{new(ID(1)), new(Name("t"))},
		"01000000 02000000 01000000" + partition + "0700000000000000 0600000000000000 01 01000000 78": &BlockedPartitions{
			1, 2, []BlockedPartition{{p, 7, 6, true, "x"}},
		},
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
	if Validate(&GetBlockedPartitions{Topic: new(ID(1))}) == nil {
		t.Error("a topic without a stream is accepted")
	}
}
