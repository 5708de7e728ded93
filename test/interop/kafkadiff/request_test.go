package kafkadiff

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fields are the fields of a request that differ from the protocol's defaults. A single value stands for a list of one, or a pointer.
type fields map[string]any

func request(key kmsg.Key, version int, f fields) kmsg.Request {
	req := key.Request()
	assign(reflect.ValueOf(req).Elem(), f)
	req.SetVersion(int16(version))
	return req
}

func assign(to reflect.Value, value any) {
	switch from := reflect.ValueOf(value); {
	case value == nil:
	case from.CanConvert(to.Type()):
		to.Set(from.Convert(to.Type()))
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		assign(to.Elem(), value)
	case to.Kind() == reflect.Slice && from.Kind() != reflect.Slice:
		assign(to, []any{value})
	case to.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			assign(to.Index(i), from.Index(i).Interface())
		}
	default:
		to.Addr().Interface().(interface{ Default() }).Default()
		for name, v := range value.(fields) {
			field := to.FieldByName(name)
			if !field.IsValid() {
				panic(fmt.Sprintf("%s has no field %s", to.Type(), name))
			}
			assign(field, v)
		}
	}
}

// when returns a value for fields that is absent unless a condition holds.
func when(condition bool, value any) any {
	if condition {
		return value
	}
	return nil
}

// waitLimit is the deadline of every wait within a step.
const waitLimit = 30 * time.Second

// exchange sends a request in exactly its version, and reads the response.
func exchange(conn net.Conn, req kmsg.Request) (kmsg.Response, error) {
	if err := conn.SetDeadline(time.Now().Add(waitLimit)); err != nil {
		return nil, err
	}
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("diff")).AppendRequest(nil, req, 1)); err != nil {
		return nil, err
	}
	var header struct{ Size, Correlation uint32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return nil, err
	}
	if header.Size < 5 || header.Size > 64<<20 {
		return nil, errors.New("invalid response size")
	}
	body, resp := make([]byte, header.Size-4), req.ResponseKind()
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}
	if resp.IsFlexible() {
		body = body[1:]
	}
	return resp, resp.ReadFrom(body)
}

// poll reports whether a condition came true within a limit.
func poll(limit time.Duration, condition func() bool) bool {
	for start := time.Now(); !condition(); time.Sleep(min(10*time.Millisecond+time.Since(start)/2, time.Second)) {
		if time.Since(start) > limit {
			return false
		}
	}
	return true
}
