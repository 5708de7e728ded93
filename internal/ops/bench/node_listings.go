package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

const (
	// kafkaSettings let the benchmark send a Kafka request without SASL.
	kafkaSettings = "kafka.address = \"127.0.0.1:0\"\nkafka.anonymous_user = \"iggy\"\n"
	// listingLimit is the deadline of one listing.
	listingLimit = time.Minute
)

// timeListings times the requests that visit every partition.
func (c *NodeCost) timeListings(ctx context.Context, t Target, at localnode.Addresses) (rows []NodeRow, err error) {
	conn, err := dialTarget(ctx, t)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	var web plainHTTP
	t.Options.Addresses = []string{at.HTTP}
	if err := web.signIn(ctx, &t.Options); err != nil {
		return nil, err
	}
	type listing struct {
		name, what string
		run        func(context.Context) error
	}
	listings := []listing{
		{"stats", "statistics", func(ctx context.Context) error {
			stats, err := conn.Stats(ctx)
			if err != nil {
				return err
			}
			return c.checkListed(int(stats.PartitionsCount))
		}},
		{"metrics", "scrape of /metrics", func(ctx context.Context) error {
			_, err := web.do(ctx, http.MethodGet, "/metrics", nil)
			return err
		}},
	}
	if c.Kafka {
		listings = append(listings, listing{"kafka", "Kafka Metadata of all topics", func(ctx context.Context) error {
			n, err := countKafkaLeaders(ctx, at.Kafka)
			if err != nil {
				return err
			}
			return c.checkListed(n)
		}})
	}
	for _, l := range listings {
		ctx, cancel := context.WithTimeout(ctx, listingLimit)
		begin := time.Now()
		err := l.run(ctx)
		if cancel(); err != nil {
			return nil, fmt.Errorf("%s: %w", l.what, err)
		}
		rows = append(rows, NodeRow{Name: "partitions-" + l.name, What: l.what, Value: 1000 * time.Since(begin).Seconds(), Unit: "ms", Met: true})
	}
	return rows, nil
}

func (c *NodeCost) checkListed(partitions int) error {
	if partitions != int(c.Partitions) {
		return fmt.Errorf("the response has %d of %d partitions", partitions, c.Partitions)
	}
	return nil
}

// countKafkaLeaders returns how many partitions have a leader according to a Metadata request for all topics.
func countKafkaLeaders(ctx context.Context, address string) (n int, err error) {
	const version = 8 // the newest whose response header is only the correlation id
	nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return 0, err
	}
	defer func() { _ = nc.Close() }() // the answer is in
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	if _, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{Version: version}, 1)); err != nil {
		return 0, err
	}
	var header struct{ Size, Correlation int32 }
	if err := binary.Read(nc, binary.BigEndian, &header); err != nil {
		return 0, err
	}
	body, err := io.ReadAll(io.LimitReader(nc, int64(header.Size)-4))
	if err != nil {
		return 0, err
	}
	resp := kmsg.MetadataResponse{Version: version}
	if err := resp.ReadFrom(body); err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				n++
			}
		}
	}
	return n, nil
}
