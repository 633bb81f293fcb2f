package message_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

func requestsOf(list ...Request) *Requests { return &Requests{List: list} }

// TestVerifyClient (spec X1, X6): a client may send only its own signed requests.
func TestVerifyClient(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	mine, other := w.request(0, 1), w.request(1, 1)
	key := mine.Client
	v, err := w.validator.VerifyClient(key, requestsOf(mine, w.request(0, 2)))
	require.NoError(t, err)
	require.True(t, v.FromClient())
	require.Len(t, v.Message().(*Requests).List, 2)

	resigned := mine
	resigned.Op = []byte("another")
	short := mine
	short.Sig = short.Sig[:63]
	unsigned := mine
	unsigned.Sig = nil
	for name, row := range map[string]struct {
		m    Message
		want error
	}{
		"another's request":         {requestsOf(other), ErrSender},
		"another's among its own":   {requestsOf(mine, other), ErrSender},
		"a vote":                    {w.prepare(0, 2, 1, Point{Seq: 5}), ErrSender},
		"a status":                  {&Status{}, ErrSender},
		"nothing":                   {nil, ErrSender},
		"no requests":               {requestsOf(), ErrForm},
		"an operation not signed":   {requestsOf(mine, resigned), ErrSignature},
		"a signature of 63 bytes":   {requestsOf(short), ErrSignature},
		"no signature":              {requestsOf(unsigned), ErrSignature},
		"a request that cannot be":  {requestsOf(Request{Client: key}), ErrBatch},
		"for results of several":    {&Requests{List: []Request{mine, mine}, From: 1}, ErrForm},
		"for results of one":        {&Requests{List: []Request{mine}, From: 1}, nil},
		"a request of this cluster": {requestsOf(func() Request { r := w.request(0, 3); return r }()), nil},
	} {
		v, err := w.validator.VerifyClient(key, row.m)
		require.ErrorIs(t, err, row.want, name)
		if row.want != nil {
			require.Equal(t, Verified{}, v, "%s: nothing unverified is returned", name)
		}
	}
	elsewhere := newFixtureOf(t, Digest{2}, 7, true, Limits{}, 1, 1, 1, 1)
	_, err = elsewhere.validator.VerifyClient(key, requestsOf(mine))
	require.ErrorIs(t, err, ErrSignature, "a request to another cluster")
}

// TestForwarded (spec T9, X6): a replica may forward requests of any client if clients sign, and only its own if they
// do not.
func TestForwarded(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	v, err := w.validator.Verify(memberID(2), requestsOf(w.request(0, 1), w.request(1, 1)))
	require.NoError(t, err)
	require.False(t, v.FromClient())
	require.Equal(t, memberID(2), v.From())
	_, err = w.validator.Verify(memberID(2), &Requests{List: []Request{w.request(0, 1)}, From: 1})
	require.ErrorIs(t, err, ErrSender, "results are for clients")
	bad := w.request(0, 1)
	bad.Sig = bytes.Clone(bad.Sig)
	bad.Sig[0] ^= 1
	_, err = w.validator.Verify(memberID(2), requestsOf(w.request(1, 1), bad))
	require.ErrorIs(t, err, ErrSignature)

	w = newFixtureOf(t, Digest{1}, 7, false, Limits{}, 1, 1, 1, 1)
	own := Request{Client: w.members.At(2).Key, Session: SessionID{Seq: 1}, Number: 1}
	_, err = w.validator.Verify(memberID(2), requestsOf(own))
	require.NoError(t, err)
	_, err = w.validator.Verify(memberID(1), requestsOf(own))
	require.ErrorIs(t, err, ErrSender, "of another replica")
	_, err = w.validator.Verify(memberID(2), requestsOf(own, w.request(0, 1)))
	require.ErrorIs(t, err, ErrSender, "of a client")
	own.Sig = make([]byte, SignatureSize)
	_, err = w.validator.Verify(memberID(2), requestsOf(own))
	require.ErrorIs(t, err, ErrForm, "a signature that nobody would check")
}

// TestSignRequest (spec X6): a request is signed only if the cluster authenticates clients.
func TestSignRequest(t *testing.T) {
	r := Request{Session: SessionID{Seq: 1}, Number: 1}
	for _, signed := range []bool{true, false} {
		w := newFixtureOf(t, Digest{1}, 7, signed, Limits{}, 1)
		r.Client, r.Sig = w.client(0).Public(), nil
		require.NoError(t, w.validator.SignRequest(w.client(0), &r))
		require.Equal(t, signed, r.Sig != nil)
		_, err := w.validator.VerifyClient(r.Client, requestsOf(r))
		require.NoError(t, err)
	}
}

// TestPayload (spec N1): whether a payload is valid depends on its bytes alone.
func TestPayload(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 7, true, Limits{OpBytes: 2}, 1, 1, 1, 1)
	header := func(raw []byte) *Header {
		h := &Header{}
		h.SetPayload(raw)
		return h
	}
	good := AppendBatch(nil, []Request{w.request(0, 1), w.request(1, 1)})
	p, err := w.validator.Payload(header(good), good)
	require.NoError(t, err)
	require.Len(t, p.Requests, 2)

	long, unsigned := w.request(0, 1), w.request(0, 1)
	long.Op = []byte("op+")
	require.NoError(t, w.validator.SignRequest(w.client(0), &long))
	unsigned.Sig = nil
	for name, row := range map[string]struct {
		h    *Header
		raw  []byte
		want error
	}{
		"another digest":     {&Header{PayloadHash: HashSHA256, PayloadSize: uint32(len(good))}, good, ErrForm},
		"another size":       {&Header{PayloadHash: HashSHA256, PayloadSize: 9, PayloadDigest: PayloadDigest(good)}, good, ErrForm},
		"no batch":           {header(good[:9]), good[:9], ErrBatch},
		"nothing":            {header(nil), nil, ErrBatch},
		"operation too long": {header(AppendBatch(nil, []Request{long})), AppendBatch(nil, []Request{long}), ErrForm},
		"request not signed": {header(AppendBatch(nil, []Request{unsigned})), AppendBatch(nil, []Request{unsigned}), ErrSignature},
	} {
		_, err := w.validator.Payload(row.h, row.raw)
		require.ErrorIs(t, err, row.want, name)
	}
}

// TestRequestsLimit (spec D1): a message with too many requests is refused.
func TestRequestsLimit(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 7, true, Limits{Requests: 2}, 1, 1, 1, 1)
	key := w.client(0).Public()
	list := []Request{w.request(0, 1), w.request(0, 2), w.request(0, 3)}
	_, err := w.validator.VerifyClient(key, requestsOf(list[:2]...))
	require.NoError(t, err)
	_, err = w.validator.VerifyClient(key, requestsOf(list...))
	require.ErrorIs(t, err, ErrForm)
	_, err = w.validator.Verify(memberID(0), requestsOf(list...))
	require.ErrorIs(t, err, ErrForm)
}

// Frames that are verified together get the checks of a single frame, whether or not clients sign (spec D2, X6).
func TestVerifyClients(t *testing.T) {
	for _, signed := range []bool{true, false} {
		w := newFixtureOf(t, Digest{1}, 7, signed, Limits{}, 1, 1, 1, 1)
		keys := []PublicKey{w.client(0).Public(), w.client(1).Public()}
		for name, row := range map[string]struct {
			second *Requests
			want   error
		}{
			"its own request":   {requestsOf(w.request(1, 1)), nil},
			"another's request": {requestsOf(w.request(0, 2)), ErrSender},
			"marked as overdue": {&Requests{List: []Request{w.request(1, 1)}, Overdue: true}, ErrSender},
			"no requests":       {requestsOf(), ErrForm},
		} {
			_, alone := w.validator.VerifyClient(keys[1], row.second)
			verified, together := w.validator.VerifyClients(keys, []*Requests{requestsOf(w.request(0, 1)), row.second})

			require.ErrorIs(t, alone, row.want, name)
			require.ErrorIs(t, together, row.want, name)
			require.Equal(t, row.want != nil, verified == nil, name)
		}
	}
}

// A READ has from 1 to BundleMax queries, which together are no longer than an operation (spec D1, Q1).
func TestBoundsOfARead(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 7, true, Limits{OpBytes: 4}, 1, 1, 1, 1)
	for name, row := range map[string]struct {
		queries [][]byte
		want    error
	}{
		"no query":           {nil, ErrForm},
		"the most queries":   {make([][]byte, BundleMax), nil},
		"one query too many": {make([][]byte, BundleMax+1), ErrForm},
		"the most bytes":     {[][]byte{{1, 2}, {3, 4}}, nil},
		"one byte too many":  {[][]byte{{1, 2}, {3, 4, 5}}, ErrForm},
	} {
		_, err := w.validator.VerifyClient(PublicKey{1}, &Read{Queries: row.queries})

		require.ErrorIs(t, err, row.want, name)
	}
}

// A certified READ has a challenge for each query, and is stale exactly if it asks for events. Any other READ has neither
// challenges nor a topic (spec Q6, Q7, W9).
func TestFormsOfARead(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	for name, row := range map[string]struct {
		read                Read
		queries, challenges int
		want                error
	}{
		"a plain query":           {Read{}, 1, 0, nil},
		"a probe for hashes":      {Read{Hashes: true}, 0, 0, nil},
		"a probe with a topic":    {Read{Hashes: true, Topic: TopicPosition}, 0, 0, ErrForm},
		"the most challenges":     {Read{}, ChallengesMax, ChallengesMax, nil},
		"one challenge too many":  {Read{}, ChallengesMax + 1, ChallengesMax + 1, ErrForm},
		"a missing challenge":     {Read{}, 2, 1, ErrForm},
		"a missing query":         {Read{}, 1, 2, ErrForm},
		"a stale query":           {Read{Stale: true}, 1, 1, ErrForm},
		"the position":            {Read{Topic: TopicPosition}, 1, 1, nil},
		"an uncertified position": {Read{Topic: TopicPosition}, 1, 0, ErrForm},
		"stale events":            {Read{Topic: TopicEvents, Stale: true}, 1, 1, nil},
		"fresh events":            {Read{Topic: TopicEvents}, 1, 1, ErrForm},
		"an unknown topic":        {Read{Topic: TopicEvents + 1}, 1, 1, ErrForm},
	} {
		m := &row.read
		m.Queries = make([][]byte, row.queries)
		m.Challenges = make([][32]byte, row.challenges)

		_, err := w.validator.VerifyClient(PublicKey{1}, m)

		require.ErrorIs(t, err, row.want, name)
		require.Equal(t, row.want == nil && row.challenges > 0, m.Certified(), name)
	}
}

// A BODY whose payload is not the one in its header is refused. It is no evidence against the primary, because anybody
// can make one (spec N1, E1).
func TestBodyWithAnotherPayload(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	h := Header{Epoch: w.epoch, Seq: 1, PayloadKind: PayloadBatch}
	h.SetPayload(AppendBatch(nil, []Request{w.request(0, 1)}))
	for _, raw := range [][]byte{nil, []byte("no batch"), AppendBatch(nil, []Request{w.request(0, 2)})} {
		_, err := w.validator.Verify(memberID(0), &Body{Header: h, Raw: raw})

		require.ErrorIs(t, err, ErrForm)
	}
}
