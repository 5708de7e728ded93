package main

import (
	"context"
	"strings"
	"testing"
	"time"
)

// echoClients deliver each value, after change has seen it.
type echoClients struct {
	values chan []byte
	change func(value []byte)
}

func (e echoClients) send(_ context.Context, _ int, value []byte) {
	e.change(value)
	e.values <- value
}

func (e echoClients) poll(_ context.Context, visit func([]byte)) error {
	visit(<-e.values)
	return nil
}

func (echoClients) flush(context.Context) error { return nil }
func (echoClients) close()                      {}

func runEcho(t *testing.T, change func([]byte)) (ordinaryResult, error) {
	connect := func(context.Context) (ordinaryClients, error) { return echoClients{make(chan []byte, 1), change}, nil }
	return runOrdinaryTurn(t.Context(), ordinarySystem{new(servers), connect}, 200, 100*time.Millisecond)
}

func TestOrdinaryTurnLeavesOutTheLeadIn(t *testing.T) {
	result, err := runEcho(t, func([]byte) {})
	if err != nil || result.records != 20 || len(result.latencies) != 19 {
		t.Errorf("%d records, %d latencies, error %v", result.records, len(result.latencies), err)
	}
}

func TestOrdinaryTurnFindsChangedRecords(t *testing.T) {
	_, err := runEcho(t, func(value []byte) { value[idAt]++ })
	if err == nil || !strings.Contains(err.Error(), "but the consumer got") {
		t.Errorf("error %v", err)
	}
}

func TestParseSentSegments(t *testing.T) {
	const snmp = "Ip: InReceives OutSegs\nIp: 1 2\nTcp: InSegs OutSegs RetransSegs\nTcp: 30 40 50\nUdp: OutSegs\nUdp: 6\n"
	if got := parseSentSegments(snmp); got != 40 {
		t.Errorf("%d segments", got)
	}
}
