package output

import "strings"

var kafkaTerms = strings.NewReplacer(
	"message", "record", "Message", "Record", "MESSAGE", "RECORD", "Msg/s", "Records/s",
	"primary", "leader", "Primary", "Leader", "Primaries", "Leaders", "PRIMARIES", "LEADERS",
)

// Terms returns a text in the reader's vocabulary: Kafka's on a terminal, and Iggy's for scripts. The text must contain no names or data.
func (p *Printer) Terms(text string) string {
	if p.KafkaTerms {
		return kafkaTerms.Replace(text)
	}
	return text
}

// Header is [Printer.Terms] for the titles of columns.
func (p *Printer) Header(titles ...string) []string {
	header := make([]string, len(titles))
	for i, title := range titles {
		header[i] = p.Terms(title)
	}
	return header
}

// StoredTitle is the title of the count of a topic's records, which includes transaction markers. Scripts get the title of Iggy's CLI.
func (p *Printer) StoredTitle(forScripts string) string {
	if p.KafkaTerms {
		return "Records + markers"
	}
	return forScripts
}
