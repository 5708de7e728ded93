package messagecmd

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/recordio"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/wire"
)

// isRecord reports whether a message's payload and headers would be unreadable as they are stored.
func isRecord(m wire.MessageView) bool {
	id, _ := kafkarecord.CutSchemaID(m.Payload, nil)
	return kafkarecord.Decode(&m).Mapped || id.Number > 0
}

// rows returns the table of polled messages. Only a terminal gets Kafka's records decoded: scripts rely on the columns of Iggy's CLI.
func (c *messagePollCmd) rows(inv *core.Invocation, messages []wire.MessageView) (header []string, rows [][]string) {
	if !inv.Out.Terse || !slices.ContainsFunc(messages, isRecord) {
		return messageRows(messages, c.Headers, inv.Times)
	}
	if header = []string{"Offset", "Timestamp", "Key", "Value"}; c.Headers {
		header = append(header, "Headers")
	}
	for i := range messages {
		rows = append(rows, c.recordCells(inv, &messages[i]))
	}
	return header, rows
}

func (c *messagePollCmd) recordCells(inv *core.Invocation, m *wire.MessageView) []string {
	r := c.decoder.DecodeMessage(m)
	cells := []string{strconv.FormatUint(m.Offset, 10), "none", "", fieldText(r.ValueField)}
	if r.Timestamp > recordio.LastMillisecond || r.Timestamp < -1 {
		cells[1] = fmt.Sprint(r.Timestamp, " ms")
	} else if r.Timestamp >= 0 {
		cells[1] = inv.Times.LocalMicros(uint64(r.Timestamp) * 1000)
	}
	if r.Key != nil {
		cells[2] = fieldText(r.KeyField)
	}
	if r.Tombstone() {
		cells[3] = "<tombstone>"
	}
	if c.Headers {
		var lines []string
		for h := range r.Headers {
			lines = append(lines, PayloadText(h.Name)+"="+fieldText(recordview.HeaderField(h)))
		}
		cells = append(cells, strings.Join(lines, "\n"))
	}
	return cells
}

// fieldText is a key, value or header for people. The printer escapes its control characters.
func fieldText(f recordview.Field) string {
	text := string(f.Text)
	switch {
	case f.Data == nil:
		return "<null>"
	case len(f.Data) == 0 && !f.HasSchema():
		return "<empty>"
	case f.Format == recordview.Bytes:
		text = "0x" + hex.EncodeToString(f.Data)
	}
	switch {
	case f.Err != nil:
		return fmt.Sprintf("[schema %v: %v] %s", f.Schema, f.Err, text)
	case f.HasSchema():
		return fmt.Sprintf("[schema %v] %s", f.Schema, text)
	}
	return text
}
