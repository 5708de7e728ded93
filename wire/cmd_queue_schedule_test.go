package wire

import "testing"

func TestQueueScheduleLayouts(t *testing.T) {
	const (
		queue    = "02 01 73 01 04 07000000 01000000 71"
		refusal  = "1f240000 01000000 72"
		position = "0100000000000000 02000000 0300000000000000"
	)
	q := QueueRef{Name("s"), ID(7), "q"}
	r := Refusal{ErrNotScheduled, "r"}
	at := SchedulePosition{1, 2, 3}
	checkReplyLayouts(t, []replyLayout{
		{queue + position + "04000000", &ListScheduledMessages{q, at, 4}},
		{
			refusal + "01 03000000" +
				"23000000" + position + "01 01000000 6b 01000000 76 05000000" +
				"22000000" + position + "01 00000000 01000000 76 01000000" +
				"22000000" + position + "00 00000000 01000000 76 01000000",
			&ScheduledMessages{r, true, []ScheduledMessage{
				{at, []byte("k"), []byte("v"), 5}, {at, []byte{}, []byte("v"), 1}, {at, nil, []byte("v"), 1},
			}},
		},
		{queue + "01 02000000 0300000000000000 01000000 6b", &CancelScheduledMessages{q, true, 2, 3, []byte("k")}},
		{refusal + "0400000000000000", &CanceledMessages{r, 4}},
	})
}
