package memory

import (
	"cmp"
	"fmt"
	"sync/atomic"
)

// Accounts of a node.
const (
	Bodies = iota
	Requests
	HTTP
	Polls
	Forwards
	Served
	Queues
	Inbox
	Links
	Cache
	Indexes
	Passwords
	Unpacked
	Compaction
	Groups
	Listings
	Compression
	Fetches
	Mirror
	Remote
	Schedules

	accounts
)

// row describes an account.
type row struct {
	name    string
	percent int64 // of the process's memory
	parts   parts // each has its own limit
	most    int64 // bytes of a part
	holds   string
	full    string // what happens then
}

// parts says what an account is divided by.
type parts uint8

const (
	node parts = iota
	shard
	peer
)

func (p parts) String() string { return [...]string{"", " for each shard", " for each other node"}[p] }

// What queues, forwards or mirror hold is in requests, http or served too; the others add up to less than two thirds of the memory.
var table = [accounts]row{
	Bodies: {"bodies", 10, node, 512 << 20, "large requests being received",
		"the node pauses reading them, and resumes in arrival order"},
	Requests: {"requests", 7, node, 1 << 30, "requests awaiting a response",
		"the node stops reading from connections, except small requests on connections with none pending"},
	HTTP: {"http", 4, node, 512 << 20, "HTTP request bodies", "requests are rejected with 503"},
	Polls: {"polls", 8, node, 512 << 20, "poll responses that clients have not read",
		"polls are limited to 1 MiB once it is half full; when it is full they wait 3 s and are rejected with error 58"},
	Forwards: {"forwards", 5, node, 256 << 20, "requests waiting for a primary or being forwarded to one",
		"new requests are rejected with error 58"},
	Served: {"served", 5, node, 256 << 20, "requests forwarded by other nodes",
		"new requests wait on the forwarding node"},
	Queues: {"queues", 10, shard, 256 << 20, "requests in partition queues; one partition can use one eighth",
		"new requests wait 5 s and are rejected with error 58"},
	Inbox: {"inbox", 3, shard, 64 << 20, "incoming replication data awaiting processing",
		"new data is dropped and retransmitted"},
	Links: {"links", 5, peer, 64 << 20, "outgoing data for another node",
		"replication data is dropped and retransmitted; requests wait for their primary"},
	Cache: {"cache", 6, shard, 32 << 20, "recent messages", "the oldest are evicted, and read from disk when needed"},
	Indexes: {"indexes", 2, node, 64 << 20, "indexes of sealed segments",
		"the least recently used are evicted, and read from disk when needed"},
	Passwords: {"passwords", 5, node, 512 << 20, "password hashes being computed, 19 MiB each; one always runs",
		"logins and password changes wait 5 s and are rejected with error 58"},
	Unpacked: {"unpacked", 1, node, 64 << 20, "batches that were converted or decompressed for consumers, and records of compacted topics",
		"the oldest are evicted, and converted again when needed"},
	Compaction: {"compaction", 1, node, 256 << 20,
		"the key map of the running compaction pass; up to the maximum, it can borrow 4 % from bodies, 2 % from polls and 1 % from served",
		"the pass reads the partition several times"},
	Groups: {"groups", 3, node, 512 << 20, "queues, Kafka groups, offsets and transactional ids; one user can use half of what is free",
		"new groups, members, offsets and transactional ids are rejected; existing offsets can be updated; queues lock fewer messages"},
	Listings: {"listings", 1, node, 64 << 20, "large Kafka responses that list topics, partitions or configs",
		"requests wait 30 s, and then their connection is closed"},
	Compression: {"compression", 1, node, 256 << 20, "batches that are being compressed or decompressed on arrival",
		"sends wait 5 s and are rejected with error 58"},
	Fetches: {"fetches", 1, node, 256 << 20, "Kafka fetch sessions; one user can use three quarters of what is free",
		"consumers get no session, and name all their partitions in each request"},
	Mirror: {"mirror", 3, node, 256 << 20, "records that mirrors are fetching or appending, which also count as requests",
		"mirrors wait before their next fetch"},
	Remote: {"remote", 4, node, 1 << 30, "data read from tiered storage; with an object store, bodies and polls each give up 2 % for it",
		"data that has been read is evicted; further reads from the store wait"},
	Schedules: {"schedules", 3, node, 1 << 30,
		"the scheduled messages of queues; one user can use three quarters of what is free",
		"further scheduled messages go to the dead-letter topic"},
}

// Account counts the bytes of one kind against a size. Its methods may be called from any goroutine.
// The public package server exposes it, so its exported names are frozen.
type Account struct {
	Waiters

	// Size is what it may hold, Part what a shard or the link to one node may hold of that. They are not changed while it is used.
	Size, Part int64

	row     *row
	budget  int64 // of all parts together
	limit   atomic.Int64
	used    atomic.Int64
	full    atomic.Uint64
	counted []func() int64
}

// Accounts are those of a node, by the constants of this package.
type Accounts [accounts]Account

// New sizes the accounts of a node whose process may take so many bytes, that has so many shards and is connected to so many
// others.
func New(process int64, shards, peers int) *Accounts {
	all := new(Accounts)
	for i := range all {
		r := &table[i]
		n := max(1, [...]int{1, shards, peers}[r.parts])
		all[i].row, all[i].budget = r, process/100*r.percent
		all[i].Part = all[i].partOf(n)
		all[i].Size = all[i].Part * int64(n)
	}
	return all
}

// FundRemote takes the share of the account Remote from two others. A node with an object store calls it before it uses any account.
func FundRemote(all *Accounts) {
	for _, a := range []*Account{&all[Bodies], &all[Polls]} {
		a.budget -= all[Remote].budget / 2
		a.Part = a.partOf(1)
		a.Size = a.Part
	}
}

// partOf returns one of n parts, in whole MiB.
func (a *Account) partOf(n int) int64 { return max(1<<20, min(a.budget/int64(n), a.row.most)>>20<<20) }

// Divide divides the account into n parts and returns the size of each. It is for an account whose owner enforces the parts itself.
func (a *Account) Divide(n int) int64 {
	n = max(1, n)
	a.limit.Store(a.partOf(n) * int64(n))
	return a.partOf(n)
}

// Limit is Size, or the sum of the parts since Divide.
func (a *Account) Limit() int64 { return cmp.Or(a.limit.Load(), a.Size) }

// Fits reports whether n more bytes fit into a partly used size. Once half is free, any n fits: otherwise small requests could starve a
// large one.
func Fits(used, n, size int64) bool { return used+n <= size || used <= size/2 }

// Name of the account.
func (a *Account) Name() string { return a.row.name }

// Effect is what happens when it is full.
func (a *Account) Effect() string { return a.row.full }

// Used is what it holds.
func (a *Account) Used() int64 {
	n := a.used.Load()
	for _, count := range a.counted {
		n += count()
	}
	return n
}

// Full returns how often a caller had to wait or was rejected because the account was full.
func (a *Account) Full() uint64 { return a.full.Load() }

// Counted adds usage that the owner counts under its own lock. Call it before the account is used.
func (a *Account) Counted(count func() int64) { a.counted = append(a.counted, count) }

// Add reserves n bytes whether they fit or not, and returns the new usage.
func (a *Account) Add(n int64) int64 { return a.used.Add(n) }

// Take reserves n bytes if they fit. Otherwise it records that the account was full.
func (a *Account) Take(n int64) bool {
	if a.take(n) {
		return true
	}
	a.Refuse()
	return false
}

func (a *Account) take(n int64) bool {
	for {
		used := a.used.Load()
		if !Fits(used, n, a.Size) {
			return false
		}
		if a.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
}

// TakeWhenFree reserves n bytes, and waits until they fit. It returns false if gone is closed first.
func (a *Account) TakeWhenFree(n int64, gone <-chan struct{}) bool {
	return a.Take(n) || a.Wait(gone, func() bool { return a.take(n) })
}

// Adjust is Add for a positive delta, and Give for a negative one.
func (a *Account) Adjust(delta int64) {
	if delta > 0 {
		a.Add(delta)
	} else if delta < 0 {
		a.Give(-delta)
	}
}

// Give returns n bytes to the account.
func (a *Account) Give(n int64) {
	a.used.Add(-n)
	a.Wake()
}

// Refuse records that a caller had to wait or was rejected because the account was full.
func (a *Account) Refuse() { a.full.Add(1) }

// Busy returns the error for a rejected caller.
func (a *Account) Busy() error { return &BusyError{a.row.name, a.row.holds} }

// BusyError says that a request was refused because an account is full.
type BusyError struct{ Account, Holds string }

func (e *BusyError) Error() string {
	return fmt.Sprintf("busy: the memory budget for %s is exhausted (account %s)", e.Holds, e.Account)
}
