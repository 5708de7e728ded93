package route

import (
	"errors"
	"reflect"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

type sample struct {
	Number  uint16
	Name    string
	List    []uint16
	Trailer uint8
}

func sampleCodec(c *Coder, s *sample) {
	c.Fixed(&s.Number)
	c.Require(s.Number != 0)
	c.Block(func() {
		c.TextBlock(&s.Name)
		FixedList(c, &s.List)
	})
	if c.Optional(s.Trailer != 0) {
		c.Fixed(&s.Trailer)
	}
}

const encodedSample = "\x01\x02" + "\x0a\x00\x00\x00" + "\x02\x00\x00\x00ab" + "\x03\x00\x04\x00"

func TestCodecWorksInBothDirections(t *testing.T) {
	for trailer, encoded := range []string{encodedSample, encodedSample + "\x01"} {
		want := sample{0x201, "ab", []uint16{3, 4}, uint8(trailer)}
		if got := Encode(sampleCodec, want); string(got) != encoded {
			t.Errorf("encoded %x, want %x", got, encoded)
		}
		if got, err := Decode(sampleCodec, []byte(encoded)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, %v; want %+v", got, err, want)
		}
	}
	if _, err := Decode(sampleCodec, []byte(encodedSample+"\x01a later release's field")); err != nil {
		t.Error(err)
	}
}

func TestCodecRejectsMalformedInput(t *testing.T) {
	inputs := []string{
		"\x00\x00" + encodedSample[2:],                 // a required value
		"\x01\x02\xff\xff\xff\xff" + encodedSample[6:], // a block beyond the input
		"\x01\x02\x05" + encodedSample[3:],             // a block beyond the enclosing one
		"\x01\x02\x09" + encodedSample[3:],             // half an element
	}
	for size := range len(encodedSample) {
		inputs = append(inputs, encodedSample[:size])
	}
	for _, input := range inputs {
		if got, err := Decode(sampleCodec, []byte(input)); !errors.Is(err, wire.ErrInvalidCommand) || !reflect.DeepEqual(got, sample{}) {
			t.Errorf("%x: %+v, %v", input, got, err)
		}
	}
}
