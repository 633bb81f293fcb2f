package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	allFloods = "offers,bait,keys,pages,hangups,streams"

	longPage     = `{"limit":1000}`
	forgeEvery   = 32      // one offer in so many is forged, which spoils nearly every batch of signatures
	baitOffers   = 1 << 15 // about the largest backlog (spec B5)
	hangUpAfter  = 50 * time.Millisecond
	streamEvents = 1000
)

// flood is one party's attack. It calls send in concurrent loops, which are numbered from 0.
type flood struct {
	keys  int // the attacker's client keys, or 0 if it and the correct callers use the gateway
	loops int
	send  func(a *attacker, ctx context.Context, loop int) error
}

var floods = map[string]flood{
	"offers":  {keys: 1, loops: 32, send: (*attacker).sendOffers},
	"bait":    {keys: 1, loops: 1, send: (*attacker).sendBait},
	"keys":    {keys: 32, loops: 256, send: (*attacker).readPage},
	"pages":   {loops: 3000, send: (*attacker).postPage},
	"hangups": {loops: 64, send: (*attacker).hangUp},
	"streams": {loops: 250, send: (*attacker).readOldEvents},
}

func (a *attacker) sendOffers(ctx context.Context, _ int) error {
	offers, err := a.offers(ctx, message.BundleMax)
	if err != nil {
		return err
	}
	return a.submit(ctx, offers)
}

// sendBait sends junk, which is cheap to refuse, and then offers of the same length. The primary admits those at the
// price of the junk (spec B5, T12).
func (a *attacker) sendBait(ctx context.Context, _ int) error {
	offers, err := a.offers(ctx, baitOffers)
	if err != nil {
		return err
	}
	junk := slices.Repeat([][]byte{make([]byte, len(offers[0]))}, baitOffers)
	return a.submit(ctx, append(junk, offers...))
}

func (a *attacker) offers(ctx context.Context, count int) ([][]byte, error) {
	offers := make([][]byte, count)
	for i := range offers {
		offer, err := a.offer(ctx)
		if err != nil {
			return nil, err
		}
		if i%forgeEvery == 0 {
			offer = bytes.Replace(offer, []byte("title"), []byte("Title"), 1)
		}
		offers[i] = offer
	}
	return offers, nil
}

func (a *attacker) submit(ctx context.Context, ops [][]byte) error {
	a.submits.Store(true)
	_, errs := a.clients[0].DoAll(ctx, ops)
	return errors.Join(errs...)
}

func (a *attacker) readPage(ctx context.Context, loop int) error {
	_, err := a.clients[loop%len(a.clients)].Read(ctx, []byte(longPage))
	return a.count(err)
}

func (a *attacker) postPage(ctx context.Context, _ int) error {
	return a.count(a.web.post("/v1/queries").Do(ctx, []byte(longPage)))
}

// hangUp asks for a page, and closes the connection if the answer is not prompt.
func (a *attacker) hangUp(ctx context.Context, loop int) error {
	ctx, cancel := context.WithTimeout(ctx, hangUpAfter)
	defer cancel()
	err := a.postPage(ctx, loop)
	if errors.Is(err, context.DeadlineExceeded) {
		return a.count(nil)
	}
	return err
}

// readOldEvents begins at a random lot's event, because streams at the same cursor share their fetches.
func (a *attacker) readOldEvents(ctx context.Context, _ int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint(a.web.url, "/v1/events?after=", rand.IntN(users)), nil)
	if err != nil {
		return err
	}
	response, err := a.web.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for events := 0; events < streamEvents && lines.Scan(); {
		if bytes.HasPrefix(lines.Bytes(), []byte("data:")) {
			events++
			a.completed.Add(1)
		}
	}
	return lines.Err()
}

func (a *attacker) count(err error) error {
	if err == nil {
		a.completed.Add(1)
	}
	return err
}
