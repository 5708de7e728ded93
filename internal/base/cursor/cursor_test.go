package cursor

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestReadsLittleEndian(t *testing.T) {
	c := New([]byte("\x07\x01\x02\x01\x04\x03\x02\x01\x08\x00\x00\x00\x00\x00\x00\x01ab"), errors.New)
	if c.U8() != 7 || !c.Flag() || c.U16() != 0x0102 || c.U32() != 0x01020304 || c.U64() != 1<<56|8 || string(c.Take(2)) != "ab" {
		t.Errorf("wrong value before byte %d", c.Offset())
	}
	if c.End(); !c.OK() {
		t.Error(c.Err())
	}
}

func TestFirstErrorIsSticky(t *testing.T) {
	for want, read := range map[string]func(*Cursor){
		"need 4 bytes, 3 left":  func(c *Cursor) { c.U32() },
		"need -1 bytes, 3 left": func(c *Cursor) { c.Take(-1) },
		"flag is 2":             func(c *Cursor) { c.Flag() },
		"3 trailing bytes":      (*Cursor).End,
		"custom":                func(c *Cursor) { c.Fail(errors.New("custom")) },
	} {
		c := New([]byte{2, 1, 1}, errors.New)
		read(&c)
		offset := c.Offset()
		if c.U8() != 0 || c.Flag() || c.U128() != (wire.U128{}) || c.Take(1) != nil || c.Offset() != offset {
			t.Errorf("%s: a read succeeded after the error", want)
		}
		c.Fail(nil)
		if c.Failf("later"); c.OK() || c.Err().Error() != want {
			t.Errorf("got %v, want %s", c.Err(), want)
		}
	}
}
