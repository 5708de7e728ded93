// Orders is an event-sourced service. It accepts orders over HTTP, appends them to a topic, and serves queries from the state that it
// builds by reading the topic. A restarted or second instance builds the same state.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/orders
//	curl -d '{"customer": "ada", "item": "a book"}' localhost:8080/orders
//	curl localhost:8080/orders/ada
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
)

type order struct {
	ID       string `json:"id,omitempty"`
	Customer string `json:"customer"`
	Item     string `json:"item"`
}

func main() {
	listen := flag.String("listen", "127.0.0.1:8080", "address of the HTTP service")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *listen); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, listen string) error {
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 3}); err != nil {
		return err
	}

	shop := &shop{producer: c.Producer("shop", "orders"), orders: map[string][]order{}}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	fmt.Printf("accepting orders at http://%s/orders\n", listener.Addr())
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders", shop.take)
	mux.HandleFunc("GET /orders/{customer}", shop.list)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	stopped := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stopped()
	reader := make(chan error, 1)
	go func() {
		reader <- shop.follow(ctx, c)
		_ = server.Close() // without the consumer, responses would be stale
	}()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return <-reader
}

type shop struct {
	producer *client.Producer

	mu     sync.Mutex
	orders map[string][]order // by customer, as read from the topic
}

// take responds once the order is stored. A customer's orders share a key, which preserves their order.
func (s *shop) take(w http.ResponseWriter, r *http.Request) {
	var o order
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&o); err != nil || o.Customer == "" || o.Item == "" {
		http.Error(w, `an order is {"customer": "...", "item": "..."}`, http.StatusBadRequest)
		return
	}
	o.ID = ""
	payload, err := json.Marshal(o)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	stored, err := s.producer.Send(r.Context(), client.Message{Key: []byte(o.Customer), Payload: payload})
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	o.ID = id(stored.Partition, stored.Offset)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(o)
}

func (s *shop) list(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	orders := slices.Clone(s.orders[r.PathValue("customer")])
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(orders)
}

// follow reads the whole topic and then new messages. A consumer without a name always starts at the first message.
func (s *shop) follow(ctx context.Context, c *client.Client) error {
	for message, err := range c.Consumer("shop", "orders", "").Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		var o order
		if err := json.Unmarshal(message.Payload, &o); err != nil {
			log.Printf("partition %d, offset %d is not an order: %v", message.Partition, message.Offset, err)
			continue
		}
		o.ID = id(message.Partition, message.Offset)
		s.mu.Lock()
		s.orders[o.Customer] = append(s.orders[o.Customer], o)
		s.mu.Unlock()
	}
	if ctx.Err() == nil {
		return errors.New("stopped by a fatal error")
	}
	return nil
}

// id identifies an order by its partition and offset, which never change.
func id(partition uint32, offset uint64) string { return fmt.Sprintf("%d-%d", partition, offset) }
