package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var smallValue = make([]byte, 100)

// newClient returns a client that lasts until ctx ends, and neither lingers nor compresses.
func (t *operationTurn) newClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.DefaultProduceTopic(t.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	client, err := t.client(append(options, retryEvery(10*time.Millisecond)...)...)
	if err == nil {
		context.AfterFunc(ctx, client.Close)
	}
	return client, err
}

func sendSmall(ctx context.Context, client *kgo.Client, partition int) error {
	return client.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: smallValue}).FirstErr()
}

func connectSender(ctx context.Context, t *operationTurn, worker int) (step, error) {
	client, err := t.newClient(ctx)
	return func(ctx context.Context) (int, error) { return 1, sendSmall(ctx, client, worker) }, err
}

// connectHTTPSender uses Kafka's own protocol for Kafka, which has no other.
func connectHTTPSender(ctx context.Context, t *operationTurn, worker int) (step, error) {
	if t.http == nil {
		return connectSender(ctx, t, worker)
	}
	web := webClient{client: &http.Client{Transport: new(http.Transport)}, address: t.http[worker%len(t.http)]}
	context.AfterFunc(ctx, web.client.CloseIdleConnections)
	reply, err := web.post(ctx, "/users/login", `{"username": "iggy", "password": "iggy"}`)
	if err != nil {
		return nil, err
	}
	var login struct {
		Access struct{ Token string } `json:"access_token"`
	}
	err = json.Unmarshal(reply, &login)
	web.token = login.Access.Token
	record := fmt.Sprintf(`{"partition_id": %d, "value": %q}`, worker, base64.StdEncoding.EncodeToString(smallValue))
	return func(ctx context.Context) (int, error) {
		_, err := web.post(ctx, "/streams/kafka/topics/"+t.topic+"/records", record)
		return 1, err
	}, err
}

type webClient struct {
	client         *http.Client
	address, token string
}

func (w webClient) post(ctx context.Context, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+w.address+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+w.token)
	response, err := w.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("POST %s: %s: %s", path, response.Status, reply)
	}
	return reply, err
}

// connectCommitter commits for a group of its own, without being a member.
func connectCommitter(ctx context.Context, t *operationTurn, worker int) (step, error) {
	client, err := t.newClient(ctx)
	if err != nil {
		return nil, err
	}
	topics, err := t.admin.ListTopics(ctx, t.topic)
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = fmt.Sprint(t.topic, "-", worker)
	commits := []kmsg.OffsetCommitRequestTopicPartition{{Partition: int32(worker), LeaderEpoch: -1}}
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: t.topic, TopicID: topics[t.topic].ID, Partitions: commits}}
	return func(ctx context.Context) (int, error) {
		commits[0].Offset++
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return 0, err
		}
		return 1, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}, err
}

func connectTransactor(ctx context.Context, t *operationTurn, worker int) (step, error) {
	client, err := t.newClient(ctx, kgo.TransactionalID(fmt.Sprint(t.topic, "-", worker)))
	return func(ctx context.Context) (int, error) {
		err := client.BeginTransaction()
		if err == nil {
			err = sendSmall(ctx, client, worker)
		}
		if err == nil {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		return 1, err
	}, err
}

// fillQueue produces more jobs than a turn takes, and lets the share group start at the first.
func fillQueue(ctx context.Context, t *operationTurn) error {
	client, err := t.newClient(ctx, kgo.ProducerBatchMaxBytes(16<<10))
	if err != nil {
		return err
	}
	var failure firstError
	for i := range 2 * t.most {
		client.Produce(ctx, &kgo.Record{Partition: int32(i % t.workers), Value: smallValue}, func(_ *kgo.Record, err error) { failure.set(err) })
	}
	failure.set(client.Flush(ctx))
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: t.topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(response.Resources[0].ErrorCode)
	}
	return errors.Join(failure.get(), err)
}

// queueWorkers take up to so many jobs, accept them, and wait for the confirmation.
func queueWorkers(jobs int32) func(context.Context, *operationTurn, int) (step, error) {
	return func(ctx context.Context, t *operationTurn, _ int) (step, error) {
		var failure firstError
		confirmed := func(_ *kgo.Client, results kgo.ShareAckResults) { failure.set(results.Error()) }
		client, err := t.newClient(ctx, kgo.ShareGroup(t.topic), kgo.ConsumeTopics(t.topic), kgo.ShareMaxRecords(jobs),
			kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(confirmed), kgo.FetchMaxWait(100*time.Millisecond))
		return func(ctx context.Context) (int, error) {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept) })
			return fetches.NumRecords(), errors.Join(fetches.Err(), client.FlushAcks(ctx), failure.get())
		}, err
	}
}

// topicCreators create a topic, and wait until each of its partitions has acknowledged a record. The partitions are the units of work.
func topicCreators(partitions int) func(context.Context, *operationTurn, int) (step, error) {
	return func(ctx context.Context, t *operationTurn, _ int) (step, error) {
		client, err := t.newClient(ctx)
		return func(ctx context.Context) (int, error) {
			topic := fmt.Sprint(t.topic, "-", len(t.created))
			t.created = append(t.created, topic)
			_, err := t.admin.CreateTopic(ctx, int32(partitions), int16(len(t.addresses)), nil, topic)
			if err != nil {
				return 0, err
			}
			var records []*kgo.Record
			for partition := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: smallValue})
			}
			return partitions, client.ProduceSync(ctx, records...).FirstErr()
		}, err
	}
}
