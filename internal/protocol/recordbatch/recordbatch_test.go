package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/whippetmq/whippet/wire"
)

const captureTime = 1_700_000_000_000

type testRecord struct {
	Timestamp  int64
	Key, Value []byte
	Headers    [][2][]byte
}

func header(name, value string) [2][]byte { return [2][]byte{[]byte(name), []byte(value)} }

// capturedRecords returns what the clients were given to produce.
func capturedRecords(codec Codec) []testRecord {
	repeat := 200
	if codec == Snappy {
		repeat = 7000
	}
	return []testRecord{
		{captureTime + 5, []byte("k"), []byte("hello"), [][2][]byte{header("b", "2"), header("a", "1")}},
		{captureTime, nil, nil, nil},
		{captureTime + 6, []byte("k"), []byte{}, nil},
		{captureTime + 7, []byte{}, []byte("v"), [][2][]byte{{[]byte("n"), nil}}},
		{captureTime + 86_400_000, nil, bytes.Repeat([]byte("whippet "), repeat), nil},
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func capture(name string) Batch { return must(os.ReadFile(filepath.Join("testdata", name+".batch"))) }

func captureNames() (names []string) {
	for _, client := range []string{"librdkafka", "franz-go", "kafka-python"} {
		for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
			names = append(names, client+"-"+codec)
		}
	}
	return names
}

func decodeRecords(t *testing.T, b Batch) (records []testRecord) {
	t.Helper()
	err := eachRecord(b, must(new(decompressor).decompress(b, MaxUnpackedSize)), func(r *record) error {
		out := testRecord{Timestamp: r.timestamp, Key: r.key, Value: r.value}
		for name, value := range r.headers() {
			out.Headers = append(out.Headers, [2][]byte{name, value})
		}
		records = append(records, out)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return records
}

// reseal corrects the length and CRC of a modified batch.
func reseal(b Batch) Batch {
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	be.PutUint32(b[offCRC:], b.computeCRC())
	return b
}

func buildBatch(codec Codec, count int, body []byte) Batch {
	b := append(capture("kafka-python-none")[:HeaderSize], body...)
	b[offAttributes+1] = byte(codec)
	be.PutUint32(b[offLastOffsetDelta:], uint32(count-1))
	be.PutUint32(b[offCount:], uint32(count))
	return reseal(b)
}

func batchOf(records ...testRecord) Batch {
	var body []byte
	for i, in := range records {
		r := record{timestamp: in.Timestamp, key: in.Key, value: in.Value}
		for _, h := range in.Headers {
			r.addHeader(h[0], h[1])
		}
		body = r.append(body, int64(i), captureTime+5)
	}
	return buildBatch(Uncompressed, len(records), body)
}

// checkRoundTrip converts a valid batch to messages and back.
func checkRoundTrip(t *testing.T, b Batch, summary Summary) {
	t.Helper()
	b.Stamp(40, 3)
	messages := wire.Batch(must(AppendMessages([]byte("x"), b, 2, 77))[1:])
	if err := messages.Verify(); err != nil {
		t.Fatal(err)
	}
	if len(messages) != summary.UnpackedSize {
		t.Errorf("the messages have %d bytes, Check announced %d", len(messages), summary.UnpackedSize)
	}
	for m := range messages.Messages() {
		if err := must(m.Headers()).Validate(); err != nil {
			t.Errorf("headers at offset %d: %v", m.Offset, err)
		}
	}
	back := Batch(AppendRecords([]byte("x"), messages, 3)[1:])
	if again, err := Check(back, MaxUnpackedSize); err != nil || again != summary || back.BaseOffset() != 40 || back.LeaderEpoch() != 3 {
		t.Fatalf("converted back: %+v, %v at offset %d, want %+v", again, err, back.BaseOffset(), summary)
	}
	if got, want := decodeRecords(t, back), decodeRecords(t, b); !reflect.DeepEqual(got, want) {
		t.Errorf("converted back:\n%.200v\nwant\n%.200v", got, want)
	}
}

func TestCapturedBatches(t *testing.T) {
	for i, name := range captureNames() {
		t.Run(name, func(t *testing.T) {
			b, rest, err := Parse(append(capture(name), "next"...))
			if err != nil || string(rest) != "next" || b.Codec() != Codec(i%5) || b.Count() != 5 {
				t.Fatalf("Parse: %v, rest %q", err, rest)
			}
			if idempotent := !strings.HasPrefix(name, "kafka-python"); idempotent != (b.ProducerID() >= 0 && b.BaseSequence() == 0) {
				t.Errorf("producer %d, sequence %d", b.ProducerID(), b.BaseSequence())
			}
			summary, err := Check(b, 1<<20)
			if err != nil || summary.MaxTimestamp != captureTime+86_400_000 {
				t.Fatalf("Check: %+v, %v", summary, err)
			}
			if got := decodeRecords(t, b); !reflect.DeepEqual(got, capturedRecords(b.Codec())) {
				t.Errorf("records: %.100v", got)
			}
			if _, err := Check(b, summary.UnpackedSize-1); !errors.Is(err, ErrTooLarge) {
				t.Errorf("with a limit below the unpacked size: %v", err)
			}
			checkRoundTrip(t, b, summary)
		})
	}
}

func TestAppendRecordsEncodesAsKafkaPython(t *testing.T) {
	want := capture("kafka-python-none")
	got := AppendRecords(nil, must(AppendMessages(nil, want, 0, 1)), want.LeaderEpoch())
	if !bytes.Equal(got, want) {
		t.Errorf("got\n%x\nwant\n%x", got[:150], want[:150])
	}
}

func TestMessageMapping(t *testing.T) {
	b := capture("librdkafka-zstd")
	b.Stamp(10, 1)
	want := []struct {
		payload, headers string
		origin           uint64
	}{
		{"hello", "kafka.v=1 kafka.key=6b kafka.h.b=32 kafka.h.a=31", 5},
		{"\x00", "kafka.v=1 kafka.value=null", 0},
		{"\x00", "kafka.v=1 kafka.key=6b kafka.value=empty", 6},
		{"\x03\x00\x00\x00\x00\x01\x00\x00\x00v\x01\x00\x00\x00\x01\x00\x00\x00n\x00\x00\x00\x00\x00", "kafka.v=1 kafka.envelope=1", 7},
		{strings.Repeat("whippet ", 200), "kafka.v=1 kafka.ts=1700086400000", 4_294_967},
	}
	messages := slices.Collect(wire.Batch(must(AppendMessages(nil, b, 2, 77))).Messages())
	for i, w := range want {
		m := messages[i]
		var headers []string
		for key, value := range wire.AllHeaders(m.HeadersBytes) {
			headers = append(headers, key.String()+"="+value.String())
		}
		if string(m.Payload) != w.payload || strings.Join(headers, " ") != w.headers || m.OriginTimestamp != (captureTime+w.origin)*1000 ||
			m.Offset != uint64(10+i) || m.ID != (wire.U128{Hi: 3, Lo: m.Offset}) || m.Timestamp != 77 {
			t.Errorf("message %d: %+v with headers %v", i, m, headers)
		}
	}
}

func TestRecordsThatHeadersCannotRepresent(t *testing.T) {
	long := strings.Repeat("x", 256)
	var many [][2][]byte
	for i := range 400 {
		many = append(many, header(strconv.Itoa(i), long[:255]))
	}
	for name, r := range map[string]testRecord{
		"longest key":        {Key: []byte(long[:255])},
		"long key":           {Key: []byte(long)},
		"longest name":       {Headers: [][2][]byte{header(long[:247], "v")}},
		"long name":          {Headers: [][2][]byte{header(long[:248], "v")}},
		"empty name":         {Headers: [][2][]byte{header("", "v")}},
		"name is not UTF-8":  {Headers: [][2][]byte{header("\xff", "v")}},
		"reserved name":      {Headers: [][2][]byte{header("kafka.key", "v"), header("kafka.h.a", "v")}},
		"long header":        {Headers: [][2][]byte{header("a", long)}},
		"empty header":       {Headers: [][2][]byte{header("a", "")}},
		"repeated header":    {Headers: [][2][]byte{header("a", "1"), header("b", "2"), header("a", "3")}},
		"100 kB of headers":  {Headers: many},
		"placeholder value":  {Value: []byte{0}},
		"no timestamp":       {Timestamp: -1},
		"highest timestamp":  {Timestamp: math.MaxInt64},
		"earliest timestamp": {Timestamp: math.MinInt64},
	} {
		t.Run(name, func(t *testing.T) {
			for _, b := range []Batch{batchOf(r), batchOf(testRecord{Timestamp: captureTime}, r)} {
				checkRoundTrip(t, b, must(Check(b, 1<<20)))
			}
		})
	}
}

func TestSetAppendTime(t *testing.T) {
	b := capture("librdkafka-lz4")
	b.SetAppendTime(42)
	for _, r := range decodeRecords(t, b) {
		if r.Timestamp != 42 {
			t.Errorf("timestamp %d", r.Timestamp)
		}
	}
	checkRoundTrip(t, b, must(Check(b, 1<<20)))
}

func TestPlainMessages(t *testing.T) {
	version := wire.Header("kafka.v", wire.Uint8Value(1))
	for name, c := range map[string]struct {
		message wire.Message
		headers [][2][]byte
	}{
		"no headers": {},
		"typed": {
			wire.Message{Headers: wire.Headers{{Key: wire.Uint8Value(7), Value: wire.Uint16Value(1)}}}, [][2][]byte{header("7", "\x01\x00")},
		},
		"undecodable": {wire.Message{HeadersBytes: []byte("secret"), Opaque: true}, [][2][]byte{header("iggy.headers", "secret")}},
		"unknown mapping": {
			wire.Message{Headers: wire.Headers{wire.Header("kafka.v", wire.Uint8Value(2))}}, [][2][]byte{header("kafka.v", "\x02")},
		},
		"malformed envelope": {
			wire.Message{Headers: wire.Headers{wire.Header("kafka.envelope", wire.Uint8Value(1)), version}},
			[][2][]byte{header("kafka.envelope", "\x01"), header("kafka.v", "\x01")},
		},
		"null with a payload": {
			wire.Message{Headers: wire.Headers{version, wire.Header("kafka.value", wire.StringValue("null"))}},
			[][2][]byte{header("kafka.v", "\x01"), header("kafka.value", "null")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.message.Payload = []byte("payload")
			messages := wire.Batch(must(wire.BuildBatch(nil, []wire.Message{c.message})))
			messages.Stamp(0, 9, 5_000_999)
			b := Batch(AppendRecords(nil, messages, 4))
			must(Check(b, 1<<20))
			want := []testRecord{{Timestamp: 5000, Value: []byte("payload"), Headers: c.headers}}
			if got := decodeRecords(t, b); !reflect.DeepEqual(got, want) || b.BaseOffset() != 9 || b.ProducerID() != -1 {
				t.Errorf("got %v at offset %d, want %v", got, b.BaseOffset(), want)
			}
		})
	}
}

func TestBadBatches(t *testing.T) {
	valid := capture("librdkafka-none")
	body := valid[HeaderSize:]
	with := func(position int, value byte) Batch {
		b := slices.Clone(valid)
		b[position] = value
		return b
	}
	cases := map[string]struct {
		data []byte
		want error
	}{
		"empty":                 {nil, ErrCorrupt},
		"truncated":             {valid[:len(valid)-1], ErrCorrupt},
		"negative length":       {with(offLength, 0xff), ErrCorrupt},
		"flipped bit":           {with(len(valid)-2, 0), ErrCorrupt},
		"message format 1":      {with(offMagic, 1), ErrFormat},
		"control batch":         {reseal(with(offAttributes+1, attrControl)), ErrInvalid},
		"negative sequence":     {reseal(with(offBaseSequence, 0xff)), ErrInvalid},
		"wrong last delta":      {reseal(with(offLastOffsetDelta+3, 9)), ErrInvalid},
		"wrong offset delta":    {reseal(with(HeaderSize+3, 2)), ErrInvalid},
		"unknown codec":         {buildBatch(5, 5, body), ErrInvalid},
		"no records":            {buildBatch(Uncompressed, 0, nil), ErrInvalid},
		"count too low":         {buildBatch(Uncompressed, 4, body), ErrInvalid},
		"count too high":        {buildBatch(Uncompressed, math.MaxInt32, body), ErrInvalid},
		"header count too high": {buildBatch(Uncompressed, 1, []byte("\x14\x00\x00\x00\x01\x01\xfe\xff\xff\xff\x0f")), ErrInvalid},
		"null header name":      {buildBatch(Uncompressed, 1, []byte("\x10\x00\x00\x00\x01\x01\x02\x01\x01")), ErrInvalid},
		"padded varint":         {buildBatch(Uncompressed, 1, []byte("\x16\x00\x00\x00\x01\x01\x80\x80\x80\x80\x80\x00")), ErrInvalid},
	}
	for _, name := range captureNames() {
		b := capture(name)
		cases[name+" cut short"] = struct {
			data []byte
			want error
		}{reseal(b[:len(b)-9]), ErrInvalid}
	}
	for name, c := range cases {
		b, _, err := Parse(c.data)
		if err == nil {
			_, err = Check(b, 1<<20)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDecompressionIsBounded(t *testing.T) {
	const limit = 100_000
	// Each codec allows frames to be concatenated: 4,096 of these make a gigabyte.
	bomb := func(open func(io.Writer) io.WriteCloser) []byte {
		var frame bytes.Buffer
		w := open(&frame)
		must(w.Write(make([]byte, 256<<10)))
		must(0, w.Close())
		return bytes.Repeat(frame.Bytes(), 4096)
	}
	framed := capture("kafka-python-snappy")[HeaderSize:]
	for name, b := range map[string]Batch{
		"gzip":          buildBatch(Gzip, 1, bomb(func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })),
		"lz4":           buildBatch(LZ4, 1, bomb(func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) })),
		"zstd":          buildBatch(Zstd, 1, bomb(func(w io.Writer) io.WriteCloser { return must(zstd.NewWriter(w)) })),
		"snappy":        buildBatch(Snappy, 1, binary.AppendUvarint(nil, 1<<30)),
		"framed snappy": buildBatch(Snappy, 1, slices.Concat(framed, bytes.Repeat(framed[xerialHeaderSize:], 100))),
	} {
		var d decompressor
		if _, err := d.decompress(b, limit); !errors.Is(err, ErrTooLarge) || cap(d.buf) > limit+1 {
			t.Errorf("%s: %v, with a buffer of %d bytes", name, err, cap(d.buf))
		}
	}
}

// FuzzCheck verifies that whatever passes Check can be converted both ways.
func FuzzCheck(f *testing.F) {
	for _, name := range captureNames() {
		f.Add([]byte(capture(name)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _, _ = Parse(data)
		if len(data) < HeaderSize {
			return
		}
		b := reseal(slices.Clone(data))
		_ = CheckFraming(b, Summary{})
		if summary, err := Check(b, 1<<20); err == nil {
			checkRoundTrip(t, b, summary)
		}
	})
}

// FuzzAppendRecords verifies that every message becomes a valid record.
func FuzzAppendRecords(f *testing.F) {
	for m := range wire.Batch(must(AppendMessages(nil, capture("librdkafka-none"), 0, 1))).Messages() {
		f.Add(m.Payload, m.HeadersBytes, m.OriginTimestamp)
	}
	f.Fuzz(func(t *testing.T, payload, headers []byte, origin uint64) {
		messages, err := wire.BuildBatch(nil, []wire.Message{{Payload: payload, HeadersBytes: headers, OriginTimestamp: origin, Opaque: true}})
		if err != nil {
			return
		}
		if _, err := Check(AppendRecords(nil, messages, 1), MaxUnpackedSize); err != nil {
			t.Fatal(err)
		}
	})
}
