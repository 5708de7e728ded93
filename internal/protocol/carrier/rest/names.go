package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// A path cannot carry every name. Servers read digits as an id, /users/me and /users/logout are other routes, and servers and proxies
// resolve dot segments, some even when they are escaped. Such a name is looked up in its collection, and the request uses the id.

// lookupMark starts a path segment that holds a name to be looked up. An escaped segment never contains it.
const lookupMark = "?"

// identifierSegment is the path segment for an identifier in the collection that the preceding segments name.
func identifierSegment(collection string, id wire.Identifier) string {
	name, named := id.Text()
	if named && (needsLookup(name) || collection == "/users" && (name == "me" || name == "logout")) {
		return lookupMark + url.PathEscape(name)
	}
	return url.PathEscape(id.String())
}

// textSegment is the path segment for text that has no id.
func textSegment(text string) string {
	if isDotSegment(text) {
		return strings.ReplaceAll(text, ".", "%2E")
	}
	return url.PathEscape(text)
}

func needsLookup(name string) bool {
	_, err := strconv.ParseUint(strings.TrimPrefix(name, "+"), 10, 32) // Iggy's parser accepts the sign
	return err == nil || breaksPath(name)
}

// breaksPath reports whether a server or a proxy could resolve a path with this name to another object.
func breaksPath(name string) bool {
	return name == "/" || slices.ContainsFunc(strings.Split(name, "/"), isDotSegment)
}

func isDotSegment(text string) bool { return text == "." || text == ".." }

// consumerID spells a single consumer. A name that a request cannot carry becomes the number under which its offset is stored.
func consumerID(c wire.Consumer) string {
	if name, named := c.ID.Text(); named && !needsLookup(name) {
		return name
	}
	key, _ := c.OffsetKey()
	return number(key)
}

// resolveNames replaces the marked names of a path with ids, and optionally pins them. It returns errAbsent if one does not exist.
func (s *speaker) resolveNames(ctx context.Context, e *exchange, pinned bool) error {
	for {
		collection, marked, ok := strings.Cut(e.path, "/"+lookupMark)
		if !ok {
			return nil
		}
		escaped, _, _ := strings.Cut(marked, "/")
		name, _ := url.PathUnescape(escaped) // identifierSegment escaped it
		if pinned {
			pin, err := s.pinName(ctx, collection, name)
			if err != nil {
				return err
			}
			e.pins += pin
		}
		id, err := s.lookup(ctx, collection, name)
		if err != nil {
			return err
		}
		e.path = collection + "/" + number(id) + marked[len(escaped):]
	}
}

// lookup finds the id of a name in a collection of streams, topics, groups or users.
func (s *speaker) lookup(ctx context.Context, collection, name string) (uint32, error) {
	answer, err := s.do(ctx, get(collection, nil))
	if err != nil {
		return 0, err
	}
	var items []struct {
		ID             uint32
		Name, Username string
	}
	if err := json.Unmarshal(answer, &items); err != nil {
		return 0, fmt.Errorf("GET %s: %w: %w", collection, wire.ErrInvalidFormat, err)
	}
	for _, item := range items {
		if item.Name == name || item.Username == name {
			return item.ID, nil
		}
	}
	return 0, errAbsent
}
