package nodedir

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
)

// What was written when the formats were fixed.
const (
	metaBytes = "57504e4f44450001d10000000000000000000000000000d2c10000000000000000000000000000c203000000000000000201000000000000" +
		"0106626f6f742d31000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000" +
		"000000000000000039a21d3360cc81fa"
	suspectsBytes = "5750535553500001020000000000000009000000000000000200000000000000050000000000000000000000000000000000000000000080" +
		"0500000000000000047d9368599f76b1"
	peersBytes = "575050454552000102000000000000000200000000000000d10000000000000000000000000000d203000000000000000400000000000000" +
		"0900000000000000000000000000000000000000000000000000000000000000000000000000000093013ffdd44dd7cd"
	membersBytes = "57504d454d4200010300000000000000010000000000000001000000610200000000000000000000000300000000000000040000006e616d" +
		"65de380518ea6bbbda"
	votesBytes = "5750564f5445000108000000000000000300000000000000cdf089b32407ad83050000000000000007000000000000000100000000000000" +
		"060000000000000000000000000000000000000000000000000000000000008002010000000000000300000000000000"
)

// TestFormats holds each file against its bytes, as docs/internals/storage-format.md describes them: what one release writes, every later
// one reads. A file that was changed or cut anywhere is refused.
func TestFormats(t *testing.T) {
	directory, cluster := [16]byte{0: 0xd1, 15: 0xd2}, [16]byte{0: 0xc1, 15: 0xc2}
	meta := nodeMeta{directory: directory, cluster: cluster, node: 3, starts: 0x0102, state: runClosed, boot: "boot-1"}
	suspects := suspectTable{all: VotesLost, bound: 9, groups: map[group.ID]Suspicion{5: 0, group.Metadata: TailLost | LogLost}}
	peers := map[uint64]Identity{2: {Directory: directory, Starts: 3, Run: 4}, 9: {}}
	members := []Member{{1, "a"}, {2, ""}, {3, "name"}}
	votes := map[group.ID]Vote{5: {7, 1}, group.Metadata: {0x0102, 3}}
	for _, tt := range []struct {
		name   string
		bytes  []byte
		want   string
		value  any
		decode func(b []byte) (any, error)
	}{
		{"node.meta", meta.encode(), metaBytes, meta,
			func(b []byte) (any, error) { return decodeNodeMeta("x", b) }},
		{"suspects.meta", suspects.encode(), suspectsBytes, suspects,
			func(b []byte) (any, error) { return decodeSuspects("x", b) }},
		{"peers.meta", encodePeers(peers), peersBytes, peers,
			func(b []byte) (any, error) { return decodePeers("x", b) }},
		{"members.meta", encodeMembers(members), membersBytes, members,
			func(b []byte) (any, error) { return decodeMembers("x", b) }},
		{"votes.log", appendVotes(nil, 8, []VoteChange{{5, votes[5]}, {6, Vote{}}, {group.Metadata, votes[group.Metadata]}}), votesBytes, votes,
			func(b []byte) (any, error) {
				table := map[group.ID]Vote{}
				if good, seq, _ := readVotes(b, table); good != len(b) || seq != 8 {
					return nil, &CorruptError{"x", "does not verify"}
				}
				return table, nil
			}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := hex.EncodeToString(tt.bytes); got != tt.want {
				t.Errorf("written as\n%s, want\n%s", got, tt.want)
			}
			if got, err := tt.decode(tt.bytes); err != nil || !reflect.DeepEqual(got, tt.value) {
				t.Errorf("read as %+v, %v; want %+v", got, err, tt.value)
			}
			for at := range tt.bytes {
				bad := slices.Clone(tt.bytes)
				bad[at] ^= 4
				if _, err := tt.decode(bad); err == nil {
					t.Errorf("with byte %d changed it is accepted", at)
				}
				if _, err := tt.decode(tt.bytes[:at]); err == nil {
					t.Errorf("cut at %d it is accepted", at)
				}
			}
		})
	}
}
