package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
)

var errNotFound = errors.New("not found")

// registryClient uses the schema registry's REST API, and has the model check each answer.
type registryClient struct {
	w         *world
	ctx       context.Context
	name      string
	transport *http.Transport
	copiedAt  model.Time // up to when the copy that it checks has all ids
}

func (w *world) newRegistryClient(ctx context.Context, name string, dial simnet.Dialer) registryClient {
	transport := &http.Transport{DialContext: func(_ context.Context, _, to string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, patience) // net/http continues a dial after its request has ended
		defer cancel()
		return dial(ctx, to)
	}}
	return registryClient{w: w, ctx: ctx, name: name, transport: transport}
}

func (c registryClient) with(ctx context.Context) registryClient {
	c.ctx = ctx
	return c
}

func (c registryClient) close() { c.transport.CloseIdleConnections() }

func (c registryClient) request(n *node, method, path string, body []byte, reply any) error {
	return c.w.call(c.ctx, c.name, method+" "+path+" at "+n.name, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, method, "http://"+address(n.host, registryPort)+path, bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
		req.SetBasicAuth(rootUser, rootPassword)
		res, err := c.transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		switch text, err := io.ReadAll(res.Body); {
		case err != nil:
			return err
		case res.StatusCode == http.StatusNotFound:
			return errNotFound
		case res.StatusCode != http.StatusOK:
			return fmt.Errorf("%s: %s", res.Status, bytes.TrimSpace(text))
		default:
			return json.Unmarshal(text, reply)
		}
	})
}

func (c registryClient) report(n *node, violation error) {
	if violation != nil {
		c.w.fail(model.SchemaIDs, "%s at %s: %v", c.name, n.name, violation)
	}
}

// named checks an id. A copy may have assigned it by itself if it is newer than asOf.
func (c registryClient) named(n *node, id int, text string, asOf model.Time) {
	if n.index < maxNodes {
		c.report(n, c.w.registry.Named(id, text))
	} else {
		c.report(n, c.w.registry.NamedByCopy(id, text, asOf))
	}
}

func (c registryClient) register(n *node, subject, text string) (id int, err error) {
	var reply struct{ ID, Version int }
	metadata := "null"
	if subject != sharedSubject && strings.HasSuffix(subject, "0") { // each registration of this would be a new version
		metadata = `{"properties":{"confluent:version":"-1"}}`
	}
	body := fmt.Appendf(nil, `{"schema":%q,"metadata":%s}`, text, metadata)
	if err := c.request(n, http.MethodPost, "/subjects/"+subject+"/versions", body, &reply); err != nil {
		return 0, err
	}
	if subject != sharedSubject && reply.Version != 1 {
		c.report(n, fmt.Errorf("the only request for subject %s has added version %d", subject, reply.Version))
	}
	c.w.debug(c.name, "%s has registered version %d of %s with id %d", n.name, reply.Version, subject, reply.ID)
	if c.named(n, reply.ID, text, c.copiedAt); subject == sharedSubject && n.index < maxNodes {
		c.report(n, c.w.registry.Versioned(reply.Version, reply.ID))
	}
	return reply.ID, nil
}

// lookUp reads an id from a node that must have all ids from before a time.
func (c registryClient) lookUp(n *node, id int, asOf model.Time) error {
	var reply struct{ Schema string }
	err := c.request(n, http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil, &reply)
	if err == nil {
		c.named(n, id, reply.Schema, asOf)
	} else if errors.Is(err, errNotFound) {
		c.report(n, c.w.registry.NotFound(id, asOf))
	}
	return err
}

func (c registryClient) delete(n *node, path string) error {
	return c.request(n, http.MethodDelete, path, nil, new(any))
}

// verify looks up all ids at a healthy node, and registers a new schema there. It reports whether the node lacks the newest id.
func (c registryClient) verify(n *node, asOf model.Time) (lacksNewest bool) {
	if why := c.w.await(registryLimit, func() string {
		for _, id := range c.w.registry.IDs() {
			err := c.lookUp(n, id, asOf)
			if lacksNewest = errors.Is(err, errNotFound); err != nil && !lacksNewest {
				return err.Error()
			}
		}
		if _, err := c.register(n, sharedSubject, c.w.registry.invent()); err != nil {
			sleep(c.ctx, time.Second)
			return err.Error()
		}
		return ""
	}); why != "" {
		c.w.fail(model.ClientsRecover, "%s cannot use the schema registry of %s: %s", c.name, n.name, why)
	}
	return lacksNewest
}
