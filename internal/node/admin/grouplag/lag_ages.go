package grouplag

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
)

// The age of a lag costs the read of a message. These limits keep a scrape short, however many groups are behind.
const (
	// ageReadTime is how long an update reads, once it has made minAgeReads.
	ageReadTime = 250 * time.Millisecond
	minAgeReads = 100
	// ageLifetime is how long the age at an unchanged offset is extrapolated. Compaction may have deleted the message by then.
	ageLifetime = time.Minute
)

// unreadableAge is the age that the store reports for a message that it could not read.
const unreadableAge = time.Microsecond

// lagAges remembers the age of each lag between scrapes. If there is no time to read all, the lags take turns, so none is displaced. A
// group that stays at one offset needs only one turn, after which its age grows with the clock.
type lagAges struct {
	updated time.Time
	known   map[lagKey]lagAge // of the positions that had a lag then
}

// lagAge is the last measurement of a position.
type lagAge struct {
	turn time.Time // the last attempt to read it, or the last update at which it had no lag

	next       uint64
	age        time.Duration // 0 = there is no message, or it has never been read
	measured   time.Time
	blocked    bool
	unreadable bool // age is an estimate, and each update repeats the read
}

// afterFailedRead lets the age grow from the first failure at an offset. It begins at the last known age, so that no alert is resolved.
func (a lagAge) afterFailedRead(now time.Time, p *lagPosition) lagAge {
	if !a.describes(p) {
		a = lagAge{next: p.next, age: max(a.age, unreadableAge), measured: now, unreadable: true}
	}
	a.turn = time.Now()
	return a
}

// describes reports whether the measurement is that of the position's next message.
func (a lagAge) describes(p *lagPosition) bool { return a.age > 0 && a.next == p.next }

// at returns the best known age of a position. That of a group that has moved on stays as it was.
func (a lagAge) at(now time.Time, p *lagPosition) time.Duration {
	if a.describes(p) {
		return a.age + now.Sub(a.measured)
	}
	return a.age
}

// ageReader returns the age of a position's next message. ok is false if it could not try.
type ageReader func(*lagPosition) (age time.Duration, ok bool)

// update sets the age of each position, and returns for how many that is no current measurement.
func (l *lagAges) update(positions []lagPosition, read ageReader) (unmeasured int) {
	now := time.Now()
	known := make(map[lagKey]lagAge, len(l.known))
	type dueRead struct {
		position *lagPosition
		last     lagAge
	}
	var due []dueRead
	for i := range positions {
		p := &positions[i]
		if p.messages == 0 {
			continue
		}
		last, found := l.known[p.lagKey]
		if !found {
			last.turn = l.updated
		}
		if last.describes(p) && !last.blocked && !last.unreadable && now.Sub(last.measured) < ageLifetime {
			known[p.lagKey] = last
			p.age = last.at(now, p)
		} else {
			due = append(due, dueRead{p, last})
		}
	}
	slices.SortStableFunc(due, func(a, b dueRead) int { return a.last.turn.Compare(b.last.turn) })
	read = limitReads(read)
	for _, d := range due {
		p := d.position
		age, tried := read(p)
		switch {
		case !tried:
			unmeasured++
		case age == unreadableAge:
			unmeasured++
			d.last = d.last.afterFailedRead(now, p)
		default:
			d.last = lagAge{turn: time.Now(), next: p.next, age: age, measured: now, blocked: p.blocked}
		}
		known[p.lagKey] = d.last
		p.age = d.last.at(now, p)
	}
	l.updated = time.Now()
	l.known = known
	return unmeasured
}

// limitReads reads each message once for all groups that are at it, and only until the time is over.
func limitReads(read ageReader) ageReader {
	type message struct {
		partition store.Key
		offset    uint64
	}
	ages := map[message]time.Duration{}
	began := time.Now()
	return func(p *lagPosition) (time.Duration, bool) {
		key := message{p.partition, p.next}
		age, known := ages[key]
		if known {
			return age, true
		}
		if len(ages) >= minAgeReads && time.Since(began) >= ageReadTime {
			return 0, false
		}
		age, ok := read(p)
		if !ok {
			age = unreadableAge
		}
		ages[key] = age
		return age, ok
	}
}
