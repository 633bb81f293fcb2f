package replicasim

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	backupfile "github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// saboteur is a Byzantine member that wants an online backup to fail, to last, or to restore to a false state. Its
// engine is correct, and the saboteur answers the backup's queries in its place. It draws new tactics for each backup.
type saboteur struct {
	mu      sync.Mutex
	rng     *rand.Rand
	node    *node
	links   transport.Endpoint
	history *message.Epochs
	tactics tactics

	votes   []*message.Snapshot    // of correct members, to which it has not added its own yet
	offers  []message.SnapshotCert // oldest first
	forged  map[message.Digest][2][]byte
	keyring []*node // whose keys it has
}

// tactics says how the saboteur answers.
type tactics struct {
	readPoint message.Seq
	abstains  bool
	first     message.Seq // it claims to have all blocks from here on
	rotates   bool        // it offers another snapshot after each query for a manifest
	serves    []serving   // it draws one of these for each query
	drip      time.Duration
}

type serving int

const (
	servesFalse serving = iota // a forgery if it has one, and otherwise the truth
	servesLate                 // the truth
	servesMissing
	servesBusy
	servesEndless
	servesNothing
	servings
)

// infiltrate puts the saboteur between its member's engine and the transport.
func (s *saboteur) infiltrate(n *node, engine transport.Handler) (transport.Handler, func(transport.Endpoint) transport.Endpoint) {
	handler := func(from transport.Peer, data []byte) {
		switch m, _ := wire.Decode(bytes.Clone(data)); m := m.(type) {
		case *message.Snapshot:
			s.mu.Lock()
			s.votes = append(s.votes, m)
			s.mu.Unlock()
		case *message.FetchBackup:
			if s.answer(from, m, func() { engine(from, data) }) {
				return
			}
		}
		engine(from, data)
	}
	return handler, func(e transport.Endpoint) transport.Endpoint {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.node, s.links, s.rng = n, e, rand.New(rand.NewPCG(n.cluster.config.Seed, 3))
		return e
	}
}

func frameOf(m message.Message) []byte { return must(wire.Append(nil, m)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// answer answers a query, unless it leaves that to the engine.
func (s *saboteur) answer(to transport.Peer, q *message.FetchBackup, engine func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.tactics
	if t.serves == nil {
		return false
	}
	m := &message.Backup{ID: q.ID, Epoch: s.history.Epoch(), ReadPoint: t.readPoint, Abstains: t.abstains, Again: s.rng.Uint64N(2)}
	query, _ := wire.Decode(q.Query)
	if part, ok := query.(*message.FetchState); ok && part.Part == 0 && t.rotates && len(s.offers) > 1 {
		s.offers = s.offers[:len(s.offers)-1]
	}
	switch how := t.serves[s.rng.IntN(len(t.serves))]; {
	case query.Kind() == message.KindHello:
		m.Data = frameOf(&message.Holds{First: t.first, Snapshots: s.offers[max(len(s.offers)-1, 0):]})
	case how == servesFalse:
		if m.Data = s.forgery(query); m.Data == nil {
			return false
		}
	case how == servesLate:
		time.AfterFunc(t.drip, engine)
		return true
	case how == servesMissing:
		m.Code = message.BackupMissing
	case how == servesBusy:
		m.Code = message.BackupBusy
	case how == servesEndless:
		m.More, m.Data = true, []byte{0}
		links := s.links
		time.AfterFunc(t.drip, func() { links.Send(to, transport.Frame{Data: frameOf(m)}) })
		return true
	case how == servesNothing:
		return true
	}
	s.links.Send(to, transport.Frame{Data: frameOf(m)})
	return true
}

// forgery returns a false answer to a query that has valid signatures, or nil if the saboteur has none.
func (s *saboteur) forgery(query message.Message) []byte {
	switch q := query.(type) {
	case *message.FetchState:
		if parts, ok := s.forged[q.Root]; ok && q.Part < 2 {
			return frameOf(&message.State{Seq: q.Seq, Root: q.Root, Part: q.Part, Data: parts[q.Part]})
		}
	case *message.Fetch:
		b := message.BlockData{Header: message.Header{Seq: q.From.Seq + 1, PayloadKind: message.PayloadBatch}}
		b.Raw = message.AppendBatch(nil, []message.Request{{Type: message.RequestOpen, Number: 1}})
		b.Header.SetPayload(b.Raw)
		vote := &message.Commit{Epoch: s.history.Of(b.Header.Seq), Seq: b.Header.Seq, Chain: q.From.Chain.Extend(b.Header.Digest())}
		if votes := s.sign(vote, vote.Epoch, vote.Seq); votes != nil {
			cert := &message.CommitCert{Epoch: vote.Epoch, Seq: vote.Seq, Chain: vote.Chain, Votes: votes}
			return frameOf(&message.Blocks{From: q.From, Blocks: []message.BlockData{b}, Commit: cert})
		}
	}
	return nil
}

// sign returns the votes of a certificate, or nil if the saboteur lacks the keys for one.
func (s *saboteur) sign(m message.Signed, epoch message.Epoch, seq message.Seq) (votes []message.CertVote) {
	members := s.history.Through(epoch).Members()
	var power uint64
	for _, n := range s.keyring {
		if id := message.ReplicaID(n.id); members.Votes(id) && power < members.Needed(m.Kind()) {
			power += members.At(members.Index(id)).Power
			votes = append(votes, message.CertVote{Signer: id, Seq: seq, Sig: must(n.key.Sign(m.AppendSigned(nil, s.history.Cluster())))})
		}
	}
	if power < members.Needed(m.Kind()) {
		return nil
	}
	return votes
}

// steal takes the keys of all former members, and of as many current ones as f allows, the oldest first.
func (s *saboteur) steal() {
	c, members := s.node.cluster, s.history.Members()
	s.keyring = nil
	for _, n := range c.machines {
		with := func(other *node) bool { return other == n || other.byzantine || slices.Contains(s.keyring, other) }
		if n.byzantine || c.power(members, with) <= members.Quorums().F() {
			s.keyring = append(s.keyring, n)
		}
	}
}

// certify adds the saboteur's vote to each that it has heard, which may yield certificates that nobody else has.
func (s *saboteur) certify() {
	c, own := s.node.cluster, message.ReplicaID(s.node.id)
	door := backupfile.Validator(&c.genesis, s.history)
	for _, v := range s.votes {
		cert := message.SnapshotCert{Epoch: v.Epoch, Seq: v.Seq, Root: v.Root, Votes: []message.CertVote{
			{Signer: v.Signer, Seq: v.Seq, Sig: v.Sig}, {Signer: own, Seq: v.Seq, Sig: must(s.node.key.Sign(v.AppendSigned(nil, door.Cluster())))},
		}}
		if own < v.Signer {
			slices.Reverse(cert.Votes)
		}
		if !slices.ContainsFunc(s.offers, func(o message.SnapshotCert) bool { return o.Root == v.Root }) && door.SnapshotCert(&cert) == nil {
			s.offers = append(s.offers, cert)
		}
	}
	s.votes = nil
}

// forge makes up a snapshot of the last block of the newest past epoch whose keys suffice for that.
func (s *saboteur) forge() {
	c := s.node.cluster
	for _, end := range slices.Backward(s.history.Certs()) {
		table, founders := session.New(must(session.Config{Replies: true}.Agreed(&c.genesis))), s.history.Through(0).Members()
		_ = table.Follow(founders, nil) // it has no sessions to ask about
		var chunk bytes.Buffer
		for _, section := range [][]byte{table.AppendSnapshot(nil), table.AppendOffers(nil)} {
			chunk.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(section))), section...))
		}
		lie := state{seq: end.Stable.Seq}
		lie.add(entry{Mark: markWrong})
		_ = lie.write(&chunk, false) // a buffer does not fail
		m := snapshot.Manifest{
			Point: end.Stable.Point(), State: lie.digest(), Clients: table.Digest(), Again: s.rng.Uint64N(2),
			Size: uint64(chunk.Len()), Chunks: []message.Digest{sha256.Sum256(chunk.Bytes())},
		}
		vote := &message.Snapshot{Epoch: end.Stable.Epoch, Seq: m.Point.Seq, Root: m.Root()}
		if votes := s.sign(vote, vote.Epoch, vote.Seq); votes != nil {
			s.offers = append(s.offers, message.SnapshotCert{Epoch: vote.Epoch, Seq: vote.Seq, Root: vote.Root, Votes: votes})
			s.forged = map[message.Digest][2][]byte{vote.Root: {m.Append(nil), chunk.Bytes()}}
			return
		}
	}
}

// plot prepares the attack on the next backup.
func (s *saboteur) plot(history *message.Epochs, forges bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node == nil {
		return
	}
	s.history = history
	s.steal()
	s.certify()
	g := &generator{Rand: s.rng}
	s.tactics = tactics{
		readPoint: pick[message.Seq](g, 0, history.Root().Seq, 1<<40), abstains: g.percent(20), first: pick[message.Seq](g, 1, 1<<40),
		rotates: g.percent(90), drip: time.Duration(pick(g, 100, 1900, 4900)) * time.Millisecond,
	}
	for range 1 + g.IntN(2) {
		s.tactics.serves = append(s.tactics.serves, serving(g.IntN(int(servings))))
	}
	if forges {
		s.forge()
		s.tactics.serves[0] = servesFalse
	}
}

// solicit has the saboteur ask N members, one at a time, for a snapshot that no other takes (spec C8). If Ms is odd, it
// then hands each of them the certificates.
func solicit(c *cluster, a action) bool {
	s, interval := &c.saboteur, c.genesis.Interval
	request := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("twothirds snapshot request\n"), 0))
	if s.node == nil {
		return false
	}
	for i := range a.N {
		n := c.nodes[i%len(c.nodes)]
		if n == c.nodes[0] {
			c.pass(5 * time.Second << (i / len(c.nodes))) // members honor further requests less often
		}
		p := n.running()
		if p == nil || n.byzantine {
			continue
		}
		seq := (p.replica.Status().Executed/interval + 1) * interval
		s.links.Send(n.key.Public(), transport.Frame{Data: frameOf(&message.FetchState{Seq: seq, Root: request})})
		load(c, action{N: 3 * int(interval)})
		s.mu.Lock()
		s.history = c.history
		s.certify()
		if a.Ms%2 == 1 && len(s.offers) > 0 {
			s.links.Send(n.key.Public(), transport.Frame{Data: frameOf(&message.Holds{First: 1, Snapshots: s.offers[len(s.offers)-1:]})})
		}
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offers = s.offers[:max(len(s.offers)-len(c.nodes)+1, 0)] // each signer still serves its newest one
	return true
}
