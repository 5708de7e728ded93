package nodedir

// Class ranks a write by how far it may go into the emergency space, which is the reserve plus the ballast. Each class stops at a floor,
// so however often its writes are repeated, the higher classes keep their part. The values are part of the peer protocol.
type Class uint8

// The classes, in the order in which a disk that fills up refuses them.
const (
	Ordinary Class = iota // messages, and whatever creates something
	Rewrite               // messages that are written again so that their segments can be deleted: dead letters and compaction
	Progress              // offset commits and acknowledgements in partitions
	Session               // logins, group membership and coordinator records
	Remedy                // deletions, revocations and an operator's login
	Start                 // what a node records before it serves; never refused
)

// floors holds how many 32nds of the emergency space each class leaves.
var floors = [...]int64{Rewrite: 16, Progress: 12, Session: 8, Remedy: 1}

// refusals names what a disk refuses once it has reached a level.
var refusals = [...]string{
	Progress: "dead letters and compaction",
	Session:  "acknowledgements and offset commits",
	Remedy:   "group joins, and logins other than those of operators",
	Start:    "all requests",
}

// Emergency returns the size of the emergency space.
func (s *Space) Emergency() int64 { return max(0, s.reserve+s.ballast) }

func (s *Space) floor(c Class) int64 {
	if c == Ordinary {
		return s.ballast + s.reserve/2 // for messages that other nodes admitted before they learned that this one is full
	}
	return s.Emergency() * floors[c] / 32
}

// Level returns the lowest class that the disk took at the last check.
func (s *Space) Level() Class {
	if !s.Full() {
		return Ordinary
	}
	return max(Rewrite, Class(s.level.Load()))
}

// updateLevel requires s.mu. The level rises a little above each floor, since writes stop short of it.
func (s *Space) updateLevel(free int64) {
	level := Rewrite
	for level < Start && free+s.have < s.floor(level)+s.Emergency()/128 {
		level++
	}
	if before := Class(s.level.Swap(uint32(level))); level > max(before, Rewrite) {
		s.levelLog.Log(s.log.Warn, "disk is full and its emergency space is running out: delete, purge or trim a topic",
			"dir", s.dir, "also_rejected", refusals[level])
	}
}

// Available returns how many bytes a class below Start may write.
func (s *Space) Available(c Class) (bytes uint64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.free()
	return uint64(max(0, free+s.have-s.floor(c))), err == nil
}

// AdmitAs reports whether n bytes of a class may be written although Admit refused them. It releases the ballast before the disk runs
// out, because not every file is written by code that can retry.
func (s *Space) AdmitAs(c Class, n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.free()
	if err != nil {
		return c > Ordinary
	}
	if c < Start && free+s.have-n < s.floor(c) {
		return false
	}
	if free-n < s.reserve/8 {
		s.releaseBallast()
	}
	return true
}
