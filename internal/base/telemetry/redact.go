package telemetry

import "strings"

// RedactURL hides the parts of a URL that may hold credentials: the user information and the query. It does not parse the URL, because
// a password with an unescaped "/" or "#" must be hidden too.
func RedactURL(url string) string {
	const hidden = "xxxxx"
	scheme := ""
	for _, s := range []string{"http://", "https://"} {
		if rest, ok := strings.CutPrefix(url, s); ok {
			scheme, url = s, rest
		}
	}
	at, query := strings.LastIndexByte(url, '@'), strings.IndexByte(url, '?')
	if 0 <= query && query < at {
		return scheme + hidden // either part may contain the other's delimiter
	}
	if query >= 0 {
		url = url[:query+1] + hidden
	}
	if at >= 0 {
		url = hidden + url[at:]
	}
	return scheme + url
}
