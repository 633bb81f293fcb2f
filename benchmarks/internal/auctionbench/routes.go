package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/state/result"
)

// route makes one kind of call. It is a benchmarks.System and its only client. The service checks and closes the cluster.
type route func(ctx context.Context, body []byte) error

func (r route) Do(ctx context.Context, body []byte) error            { return r(ctx, body) }
func (r route) Dial(context.Context, int) (benchmarks.Caller, error) { return r, nil }
func (route) Name() string                                           { return "auction" }
func (route) Class() string                                          { return "A" }
func (route) About() []string                                        { return nil }
func (route) Check(context.Context, uint64, uint64) error            { return nil }
func (route) Close() error                                           { return nil }

func (s *service) bidFromGo(ctx context.Context, bid []byte) error {
	return s.count(s.client.Do(ctx, bid))
}

func (s *service) bidOverHTTP(proof bool) route {
	path := fmt.Sprint("/v1/operations?proof=", proof)
	return func(ctx context.Context, bid []byte) error {
		body, err := s.web.call(ctx, http.MethodPost, path, bid)
		if err != nil {
			return err
		}
		var response struct{ Text, Proof string }
		if err := json.Unmarshal(body, &response); err != nil {
			return err
		}
		if proof && response.Proof == "" {
			return fmt.Errorf("the response has no proof: %s", body)
		}
		return s.count([]byte(response.Text), nil)
	}
}

// count counts the result of a bid. A refusal is not an error, because a slow bid can be outbid.
func (s *service) count(encoded []byte, err error) error {
	_, err = result.Decode(encoded, err)
	switch {
	case err == nil:
		s.placed.Add(1)
	case errors.As(err, new(result.Error)):
		s.refused.Add(1)
		return nil
	}
	return err
}

// readPage does not decode the page, which would take processor time from the servers.
func (s *service) readPage(ctx context.Context, query []byte) error {
	body, err := s.web.call(ctx, http.MethodPost, "/v1/queries", query)
	if err != nil {
		return err
	}
	if lots := bytes.Count(body, []byte(`seller\":`)); lots != pageLots {
		return fmt.Errorf("a page has %d lots; want %d", lots, pageLots)
	}
	return nil
}

// web calls the gateway from one address.
type web struct {
	*http.Transport

	url string
}

// newWeb returns a caller at 127.0.0.host. Hosts other than 1 need Linux.
func newWeb(url string, host byte) web {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
	return web{Transport: &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: math.MaxInt}, url: url}
}

// call returns the body of the gateway's response. A status other than 200 is an error.
func (w web) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := w.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", path, response.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}
