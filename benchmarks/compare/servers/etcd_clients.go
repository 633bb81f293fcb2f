package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
)

// grpcConn is etcd's own client, with one connection.
type grpcConn struct{ *clientv3.Client }

func dialGRPC(trust *tls.Config, url string) (grpcConn, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, TLS: trust.Clone(), Logger: zap.NewNop()})
	return grpcConn{c}, err
}

// put backs off when etcd refuses a write because too many entries wait to be applied. Immediate retries would take
// processor time from the servers.
func (c grpcConn) put(ctx context.Context, e entry) error {
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		_, err := c.Put(ctx, string(e.key()), string(e.value()))
		if !errors.Is(err, rpctypes.ErrTooManyRequests) || wait.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

func (c grpcConn) get(ctx context.Context, key []byte) ([]byte, error) {
	response, err := c.Get(ctx, string(key))
	if err != nil || len(response.Kvs) == 0 {
		return nil, err
	}
	return response.Kvs[0].Value, nil
}

// scan names the end of the range, because with a limit instead etcd would count all keys after the page.
func (c grpcConn) scan(ctx context.Context, from, to string) ([]byte, error) {
	response, err := c.Get(ctx, from, clientv3.WithRange(to))
	if err != nil {
		return nil, err
	}
	page := make([]byte, 0, len(response.Kvs)*entryBytes)
	for _, kv := range response.Kvs {
		page = append(page, kv.Key...)
		page = append(page, kv.Value...)
	}
	return page, nil
}

// jsonConn calls the JSON gateway inside an etcd server.
type jsonConn struct{ webClient }

func (c jsonConn) put(ctx context.Context, e entry) error {
	body, err := json.Marshal(struct {
		Key   []byte `json:"key"`
		Value []byte `json:"value"`
	}{e.key(), e.value()})
	if err != nil {
		return err
	}
	_, err = c.at("/v3/kv/put").call(ctx, http.MethodPost, nil, body)
	return err
}

func (c jsonConn) scan(ctx context.Context, from, to string) ([]byte, error) {
	body, err := json.Marshal(map[string][]byte{"key": []byte(from), "range_end": []byte(to)})
	if err != nil {
		return nil, err
	}
	var response struct{ Kvs []struct{ Key, Value []byte } }
	if err := c.at("/v3/kv/range").post(ctx, body, &response); err != nil {
		return nil, err
	}
	page := make([]byte, 0, len(response.Kvs)*entryBytes)
	for _, kv := range response.Kvs {
		page = append(page, kv.Key...)
		page = append(page, kv.Value...)
	}
	return page, nil
}
