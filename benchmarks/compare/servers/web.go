package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
)

// answerMax leaves room for a CPU profile.
const answerMax = 16 << 20

// webClient calls one URL over HTTP/1.1, and keeps its connections open.
type webClient struct {
	transport *http.Transport
	url       string
}

func newWebClient(trust *tls.Config, url string) webClient {
	return webClient{&http.Transport{TLSClientConfig: trust.Clone(), MaxIdleConnsPerHost: math.MaxInt}, url}
}

// at returns a client for a path below the URL, with the same connections.
func (c webClient) at(path string) webClient { return webClient{c.transport, c.url + path} }

// post decodes a response in JSON.
func (c webClient) post(ctx context.Context, body []byte, response any) error {
	answer, err := c.call(ctx, http.MethodPost, nil, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, response)
}

// call returns the body of the response. A status other than 200 is an error.
func (c webClient) call(ctx context.Context, method string, header http.Header, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(request.Header, header)
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, answerMax))
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", c.url, response.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}

func (c webClient) Close() error {
	c.transport.CloseIdleConnections()
	return nil
}

func fetch(ctx context.Context, trust *tls.Config, url string) ([]byte, error) {
	c := newWebClient(trust, url)
	defer c.Close()
	return c.call(ctx, http.MethodGet, nil, nil)
}

func awaitURL(ctx context.Context, trust *tls.Config, url string) error {
	return wait.Until(ctx, func(ctx context.Context) error {
		_, err := fetch(ctx, trust, url)
		return err
	})
}
