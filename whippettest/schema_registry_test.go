package whippettest_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// postSchema expects the first id.
func postSchema(t *testing.T, transport *http.Transport, url string) {
	t.Helper()
	transport.DisableKeepAlives = true
	response, err := (&http.Client{Transport: transport}).Post(url, "application/json", strings.NewReader(`{"schema": "\"int\""}`))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body)
	if kind := response.Header.Get("Content-Type"); !strings.Contains(string(body), `"id":1,`) || kind != registryMediaType {
		t.Fatalf("%s: got %s as %s", url, body, kind)
	}
}

const registryMediaType = "application/vnd.schemaregistry.v1+json"

func TestSchemaRegistryKeepsItsURL(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t, whippettest.WithSchemaRegistry(), whippettest.WithConfig(func(c *server.Config) {
		c.HTTP.TLS.Enabled, c.HTTP.TLS.SelfSigned = true, true
	}))
	url, transport := s.SchemaRegistryURL(), &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	postSchema(t, transport, url+"/subjects/s/versions")
	s.Restart()
	postSchema(t, transport, url+"/subjects/s")
}

func TestSchemaRegistryOfACluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		cluster := whippettest.StartCluster(t, 3, whippettest.WithSchemaRegistry())
		urls, transport := cluster.SchemaRegistryURLs(), &http.Transport{DialContext: cluster.DialContext}
		postSchema(t, transport, urls[0]+"/subjects/s/versions")
		cluster.Nodes()[0].Kill()
		postSchema(t, transport, urls[1]+"/subjects/t/versions")
		postSchema(t, transport, urls[2]+"/subjects/t")
	})
}
