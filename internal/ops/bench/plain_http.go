package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/httpclient"
)

// plainHTTP sends as programs do that have no client for this protocol: JSON over a connection that is kept.
type plainHTTP struct{ base, token string }

func (h *plainHTTP) signIn(ctx context.Context, o *client.Options) error {
	h.base = "http://" + o.Addresses[0]
	answer, err := h.post(ctx, "/users/login", map[string]string{"username": o.Username, "password": o.Password})
	var who struct {
		Access struct{ Token string } `json:"access_token"`
	}
	if err == nil {
		err = json.Unmarshal(answer, &who)
	}
	if err != nil {
		return fmt.Errorf("log in over HTTP: %w", err)
	}
	h.token = who.Access.Token
	return nil
}

// send sends messages to partition 0.
func (h *plainHTTP) send(ctx context.Context, stream, topic string, messages []client.Message) error {
	type message struct {
		Payload []byte `json:"payload"`
	}
	body := struct {
		Partitioning map[string]any `json:"partitioning"`
		Messages     []message      `json:"messages"`
	}{Partitioning: map[string]any{"kind": "partition_id", "value": make([]byte, 4)}}
	for _, m := range messages {
		body.Messages = append(body.Messages, message{m.Payload})
	}
	_, err := h.post(ctx, "/streams/"+stream+"/topics/"+topic+"/messages", body)
	return err
}

func (h *plainHTTP) post(ctx context.Context, path string, body any) ([]byte, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	return h.do(ctx, http.MethodPost, path, text)
}

var plainClient = httpclient.New(nil, httpclient.SamePath)

func (h *plainHTTP) do(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, h.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Header.Set("Authorization", "Bearer "+h.token)
	r, err := plainClient.Do(q)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Body.Close() }()
	answer, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", r.Status, answer)
	}
	return answer, err
}
