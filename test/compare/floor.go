package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// The floor is what the ordinary load costs processes that only pass its messages: a request to a leader, one message to each follower
// and its acknowledgement, a write to the partition's file on each node, the response, and the consumer's long poll. There is no protocol,
// consensus, checksum, flush or garbage collection, and each process is one thread.
//
// A frame is its length without the header (u32), a kind, and records. A record is its partition (u32), its value, and padding.
const (
	floorHeader = 5
	// floorRecord includes the size of a batch's header and a key, because most batches have one record.
	floorRecord = 4 + ordinarySize + 80
)

// The kinds of frames. A response has the kind of its request.
const (
	floorProduce byte = iota
	floorAppend
	floorAcknowledge
	floorFetch
)

func appendFloorFrame(dst []byte, kind byte, records []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(records)))
	return append(append(dst, kind), records...)
}

// startFloor launches this program as each node. The caller stops them, also after an error.
func startFloor(ctx context.Context, parent string, nodes, partitions int) (*servers, error) {
	s := &servers{name: "Floor"}
	free, addressErr := freeAddresses(ctx, 1, nodes)
	program, programErr := os.Executable()
	dir, dirErr := os.MkdirTemp(parent, "floor-")
	if err := errors.Join(addressErr, programErr, dirErr); err != nil {
		return s, err
	}
	s.dir = dir
	s.addresses = free[0]
	s.command = func(node int) *exec.Cmd {
		args := []string{"floor-node", dir, strconv.Itoa(node), strconv.Itoa(partitions)}
		return exec.CommandContext(ctx, program, append(args, s.addresses...)...)
	}
	starting, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return s, s.launch(starting, func() error {
		for _, address := range s.addresses {
			c, err := new(net.Dialer).DialContext(starting, "tcp", address)
			if err != nil {
				return err
			}
			_ = c.Close() // nothing was sent
		}
		return nil
	})
}

// floorClients batch as franz-go does: a request to a node leaves when its first record has lingered.
type floorClients struct {
	partitions int
	producers  [ordinaryProducers][]*floorProducer // by node
	polled     chan []byte                         // records

	stop    context.CancelFunc
	readers sync.WaitGroup
	pending sync.WaitGroup // requests without a response
	failure firstError
}

// floorProducer is a producer's connection to one node.
type floorProducer struct {
	conn net.Conn

	mu      sync.Mutex
	records []byte
}

func floorClientsOf(addresses []string, row ordinaryRow) connectFunc {
	return func(ctx context.Context) (ordinaryClients, error) {
		f := &floorClients{partitions: row.partitions, polled: make(chan []byte, len(addresses))}
		ctx, f.stop = context.WithCancel(ctx)
		err := f.connect(ctx, addresses)
		if err != nil {
			f.close()
		}
		return f, err
	}
}

func (f *floorClients) connect(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		for i := range f.producers {
			c, err := dialRaw(ctx, address, nil)
			if err != nil {
				return err
			}
			f.producers[i] = append(f.producers[i], &floorProducer{conn: c})
			f.readers.Go(func() { f.failure.set(f.readResponses(c)) })
		}
		c, err := dialRaw(ctx, address, nil)
		if err != nil {
			return err
		}
		f.readers.Go(func() { f.failure.set(f.fetch(ctx, c)) })
	}
	return nil
}

func readFloorFrame(in *bufio.Reader) ([]byte, error) {
	var header [floorHeader]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return nil, err
	}
	records := make([]byte, binary.LittleEndian.Uint32(header[:]))
	_, err := io.ReadFull(in, records)
	return records, err
}

func (f *floorClients) readResponses(c *rawConn) error {
	for {
		if _, err := readFloorFrame(c.in); err != nil {
			return err
		}
		f.pending.Done()
	}
}

func (f *floorClients) fetch(ctx context.Context, c *rawConn) error {
	for {
		if _, err := c.Write(appendFloorFrame(nil, floorFetch, nil)); err != nil {
			return err
		}
		records, err := readFloorFrame(c.in)
		if err != nil {
			return err
		}
		select {
		case f.polled <- records:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *floorClients) send(_ context.Context, producer int, value []byte) {
	partition := rand.IntN(f.partitions)
	p := f.producers[producer][partition%len(f.producers[producer])]
	var record [floorRecord]byte
	binary.LittleEndian.PutUint32(record[:], uint32(partition))
	copy(record[4:], value)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.records) == 0 {
		f.pending.Add(1)
		time.AfterFunc(ordinaryLinger, func() { f.failure.set(p.sendRequest()) })
	}
	p.records = append(p.records, record[:]...)
}

func (p *floorProducer) sendRequest() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.conn.Write(appendFloorFrame(nil, floorProduce, p.records))
	p.records = p.records[:0]
	return err
}

func (f *floorClients) flush(ctx context.Context) error {
	done := make(chan struct{})
	go func() { // after a failure it lasts until the program ends
		f.pending.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		f.failure.set(ctx.Err())
	}
	return f.failure.get()
}

func (f *floorClients) poll(ctx context.Context, visit func([]byte)) error {
	select {
	case records := <-f.polled:
		for ; len(records) > 0; records = records[floorRecord:] {
			visit(records[4:][:ordinarySize])
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *floorClients) close() {
	f.stop()
	f.readers.Wait()
}
