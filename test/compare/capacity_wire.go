package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The newest versions that both systems serve.
const (
	produceVersion = 13
	fetchVersion   = 16
)

// Positions in a record batch.
const (
	lengthAt, lengthEnd = 8, 12
	crcAt, crcEnd       = 17, 21
	sequenceAt          = 53
	countAt             = 57
	batchHeaderSize     = 61
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	formatter  = kmsg.NewRequestFormatter(kmsg.FormatterClientID("capacity"))
)

// rawConn is a connection to a broker without a client library.
type rawConn struct {
	net.Conn

	in    *bufio.Reader
	frame []byte
}

// dialRaw opens a connection that lasts until ctx ends.
func dialRaw(ctx context.Context, address string, trust *tls.Config) (*rawConn, error) {
	dial := new(net.Dialer).DialContext
	if trust != nil {
		dial = (&tls.Dialer{Config: trust}).DialContext
	}
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() }) // nothing is left to send
	return &rawConn{Conn: c, in: bufio.NewReader(c), frame: make([]byte, 2<<20)}, nil
}

// receive decodes the next response, which is valid until the next call.
func (c *rawConn) receive(response kmsg.Response) error {
	const headerSize = 5 // the correlation id, and no tags
	if _, err := io.ReadFull(c.in, c.frame[:4]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(c.frame))
	if size < headerSize || size > len(c.frame) {
		return fmt.Errorf("unexpected response of %d bytes", size)
	}
	if _, err := io.ReadFull(c.in, c.frame[:size]); err != nil {
		return err
	}
	return response.ReadFrom(c.frame[headerSize:size])
}

// encodeBatch returns a batch of random values, which lacks its sequence and checksum.
func encodeBatch(producer int64, records, size int) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: producer, LastOffsetDelta: int32(records - 1), NumRecords: int32(records),
	}
	for i := range records {
		r := kmsg.Record{OffsetDelta: int32(i), Value: make([]byte, size)}
		rand.Read(r.Value)
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		batch.Records = r.AppendTo(batch.Records)
	}
	batch.Length = int32(batchHeaderSize - lengthEnd + len(batch.Records))
	return batch.AppendTo(nil)
}

func setSequence(batch []byte, sequence int64) {
	binary.BigEndian.PutUint32(batch[sequenceAt:], uint32(sequence))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[crcEnd:], castagnoli))
}

// encodeProduce returns a request with acks=all, and the part of it that holds the batch.
func encodeProduce(topic [16]byte, partition int32, batch []byte) (request, within []byte) {
	request = formatter.AppendRequest(nil, &kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
		}},
	}, 1)
	return request, request[bytes.Index(request, batch):][:len(batch)]
}

// encodeFetch returns a request with the Java consumer's default limits, and without a session.
func encodeFetch(topic [16]byte, partition int32, offset int64) []byte {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	request.Version, request.MaxWaitMillis, request.MinBytes, request.MaxBytes = fetchVersion, 500, 1, 50<<20
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return formatter.AppendRequest(make([]byte, 0, 128), request, 1)
}

// walkBatches requires consecutive batches from an offset, and returns the offset after the last complete one. check may be nil.
func walkBatches(fetched []byte, offset int64, check func(offset int64, batch []byte) error) (int64, error) {
	for len(fetched) >= batchHeaderSize {
		size := lengthEnd + int(binary.BigEndian.Uint32(fetched[lengthAt:]))
		if size > len(fetched) {
			break
		}
		if got := int64(binary.BigEndian.Uint64(fetched)); got != offset || size < batchHeaderSize {
			return 0, fmt.Errorf("expected offset %d, and got a batch of %d bytes at %d", offset, size, got)
		}
		if check != nil {
			if err := check(offset, fetched[:size]); err != nil {
				return 0, err
			}
		}
		offset, fetched = offset+int64(binary.BigEndian.Uint32(fetched[countAt:])), fetched[size:]
	}
	return offset, nil
}
