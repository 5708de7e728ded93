package client

import (
	"log/slog"
	"regexp"
	"strings"

	"github.com/whippetmq/whippet/internal/base/textfile"
)

// tlsMeantOn matches a TLS option whose value looks like true. As in Iggy's clients, only the exact value "true" is true.
var tlsMeantOn = regexp.MustCompile(`^(?:tls|(?:tls_)?validate_certificate)=(?i:true|1|yes|on)$`)

// warnOfDisabledTLS logs each option that was meant to enable TLS or certificate verification but disables it. It uses the logger of
// [WithLogger], or else the default logger.
func warnOfDisabledTLS(connection string, hooks []Hook) {
	log := slog.Default()
	for _, h := range hooks {
		if l, ok := h.(*linkLog); ok {
			log = l.log
		}
	}
	query := connection[strings.LastIndexByte(connection, '?')+1:]
	if query == connection {
		return
	}
	for option := range strings.SplitSeq(textfile.Trim(query), "&") {
		if tlsMeantOn.MatchString(option) && !strings.HasSuffix(option, "=true") {
			log.Warn(`connection string option is read as false; only "true" in lower case enables it`, "option", option)
		}
	}
}
