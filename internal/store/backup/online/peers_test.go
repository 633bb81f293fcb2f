package online

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// script is an endpoint whose peers ignore polls, and answer a query as a function says.
type script struct {
	*cluster

	respond func(member int, q *message.FetchBackup)
	sent    []message.Message
}

func (*script) Links() []transport.Link { return nil }
func (*script) Close() error            { return nil }

func (s *script) Send(to transport.Peer, f transport.Frame) bool {
	m := backuptest.Must(wire.Decode(f.Data))
	s.sent = append(s.sent, m)
	if q, ok := m.(*message.FetchBackup); ok && q.ID != s.pollID {
		s.respond(s.door.Members().IndexOfKey(to), q)
	}
	return true
}

// stranger stands for a peer that is no member.
const stranger = -1

func (s *script) frameOf(member int, m message.Message) frame {
	f := frame{data: backuptest.Must(wire.Append(nil, m))}
	if member != stranger {
		f.from = s.peers[member].Key
	}
	return f
}

// report has a member answer a poll.
func (s *script) report(member int, m message.Backup) {
	m.ID = s.pollID
	s.receive(s.frameOf(member, &m))
}

// offer has some members offer snapshots, and none of the blocks before them.
func (s *script) offer(cert *message.SnapshotCert, members ...int) {
	for _, member := range members {
		s.report(member, message.Backup{Data: encode(&message.Holds{First: cert.Seq + 1, Snapshots: []message.SnapshotCert{*cert}})})
	}
}

// play runs a test with a connection to the members of a chain, and a fake clock.
func play(t *testing.T, name string, c *backuptest.Chain, test func(*testing.T, *script)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := new(script)
			s.cluster = backuptest.Must(connect(Config{
				Genesis: &c.Genesis, Epochs: c.Epochs, Timeout: 10 * time.Second, After: time.After, Progress: func(string, ...any) {},
				Connect: func(transport.Handler) (transport.Endpoint, error) { return s, nil },
			}))
			s.inbox = make(chan frame, 16)
			test(t, s)
		})
	})
}

// The target is the lowest block at or above the read points of a quorum of the current voters (spec K3).
func TestTarget(t *testing.T) {
	type report struct {
		member int
		backup message.Backup
	}
	at := func(member int, point message.Seq) report { return report{member, message.Backup{ReadPoint: point}} }
	c := backuptest.New(0, 1)
	for name, test := range map[string]struct {
		reports []report    // after members 0 and 1 have reported blocks 5 and 7
		want    message.Seq // 0 if there is no target
	}{
		"no quorum":                {nil, 0},
		"a quorum":                 {[]report{at(2, 9)}, 9},
		"a lower fourth":           {[]report{at(2, 9), at(3, 1)}, 7},
		"a higher fourth":          {[]report{at(2, 9), at(3, 20)}, 9},
		"a member moves on":        {[]report{at(0, 20), at(2, 9)}, 9},
		"a member corrects itself": {[]report{at(2, 20), at(2, 9)}, 9},
		"a stranger":               {[]report{at(stranger, 9)}, 0},
		"an abstention":            {[]report{{2, message.Backup{Abstains: true}}}, 0},
		"another epoch":            {[]report{{2, message.Backup{Epoch: 1}}}, 0},
		"a refusal":                {[]report{{2, message.Backup{Code: message.BackupDenied}}}, 0},
	} {
		play(t, name, c, func(t *testing.T, s *script) {
			for _, r := range append([]report{at(0, 5), at(1, 7)}, test.reports...) {
				s.report(r.member, r.backup)
				s.receive(s.frameOf(r.member, &message.EpochStatus{}))
			}

			require.Equal(t, test.want > 0, s.hasTarget)
			require.Equal(t, test.want, s.target)
		})
	}
}

// dialler is a script whose members can change.
type dialler struct {
	*script

	addresses map[transport.Peer]string
}

func (d *dialler) SetMembers(addresses map[transport.Peer]string) error {
	d.addresses = addresses
	return nil
}

// Only a valid certificate changes the members. Its sender is asked for the next one if it claims to have that (spec
// G11).
func TestChangeOfMembers(t *testing.T) {
	c := backuptest.New(4, 1)
	members := slices.Clone(c.Genesis.Members)
	members[0].Address = "replica0.example:7600"
	end := c.Change(4, members).Epochs.Certs()[0]
	play(t, "the newest epoch", c, func(t *testing.T, s *script) {
		weak := end
		weak.Stable.Votes = end.Stable.Votes[:2]

		s.receive(s.frameOf(0, &message.EpochStatus{Epoch: 1, Cert: &weak}))
		require.Zero(t, s.door.Members().Epoch())

		s.receive(s.frameOf(0, &message.EpochStatus{Epoch: 1, Cert: &end}))
		require.Equal(t, message.Epoch(1), s.door.Members().Epoch())
		require.Empty(t, s.sent)
	})
	play(t, "an earlier epoch", c, func(t *testing.T, s *script) {
		d := &dialler{script: s}
		s.net = d

		s.receive(s.frameOf(0, &message.EpochStatus{Epoch: 2, Cert: &end}))

		require.Equal(t, []message.Message{&message.FetchEpoch{Epoch: 1}}, s.sent)
		require.Equal(t, members[0].Address, d.addresses[members[0].Key])
	})
}

// A snapshot that only retired keys have certified counts if a weak quorum offers the very same one, and has executed
// the root (spec K10).
func TestWhichOfferCounts(t *testing.T) {
	old := backuptest.New(12, 1)
	c := old.Replace(8)
	retired, _ := old.Snapshot(8, nil, 0)
	other, _ := old.Snapshot(8, nil, 1)
	current, _ := c.Snapshot(4, nil, 0)
	newer, _ := c.Snapshot(12, nil, 0)
	moved := &message.SnapshotCert{Seq: 4, Root: retired.Root, Votes: old.Votes(4, &message.Snapshot{Seq: 4, Root: retired.Root})}
	weak := &message.SnapshotCert{Epoch: 1, Seq: 4, Root: current.Root, Votes: current.Votes[:1]}
	type offers = []*message.SnapshotCert
	for name, test := range map[string]struct {
		offers offers // of the first members, of which the third lags
		strict bool
		want   *message.SnapshotCert
	}{
		"current keys":         {offers{current}, true, current},
		"the newer first":      {offers{newer, current}, false, newer},
		"the newer last":       {offers{current, newer}, false, newer},
		"too few votes":        {offers{weak, weak}, false, nil},
		"retired keys, twice":  {offers{retired, retired}, false, retired},
		"retired keys, strict": {offers{retired, retired}, true, nil},
		"retired keys, once":   {offers{retired}, false, nil},
		"another state":        {offers{retired, other}, false, nil},
		"another block":        {offers{retired, moved}, false, nil},
		"a member that lags":   {offers{retired, other, retired}, false, nil},
	} {
		play(t, name, c, func(t *testing.T, s *script) {
			s.Strict = test.strict
			s.receive(s.frameOf(stranger, &message.EpochStatus{Epoch: 1, Answer: true, Executed: 8}))
			for member, executed := range []message.Seq{8, 8, 7} {
				s.receive(s.frameOf(member, &message.EpochStatus{Epoch: 1, Answer: true, Executed: executed}))
				s.receive(s.frameOf(member, &message.EpochStatus{Epoch: 1}))
			}
			for member, cert := range test.offers {
				s.offer(cert, member)
			}

			var chosen *message.SnapshotCert
			if o := s.choose(); o != nil {
				chosen = &o.SnapshotCert
			}

			require.Equal(t, test.want, chosen)
		})
	}
	play(t, "the whole log", c, func(t *testing.T, s *script) {
		s.report(0, message.Backup{Data: encode(&message.Holds{First: 1})})
		require.NotNil(t, s.choose())

		s.peers[0].failed = make([]message.Digest, failuresMax)
		require.Nil(t, s.choose())
	})
}

// A block is missed only if a certificate shows that it has long been decided.
func TestLongDecidedBlocks(t *testing.T) {
	c := backuptest.New(8, 1).Replace(4)
	cert, _ := c.Snapshot(8, nil, 0)
	play(t, "", c, func(t *testing.T, s *script) {
		require.True(t, s.isDecided(4))
		require.False(t, s.isDecided(5))

		s.offer(cert, 0)

		require.True(t, s.isDecided(8))
		require.False(t, s.isDecided(9))
	})
}

// An answer consists only of the slices that the member who was asked has sent for this query, and is bounded.
func TestSlicesOfAnAnswer(t *testing.T) {
	want := &message.FetchEpoch{Epoch: 7}
	data := encode(want)
	whole, huge := message.Backup{Data: data}, message.Backup{More: true, Data: make([]byte, wire.FrameMax/4)}
	c := backuptest.New(0, 1)
	for name, test := range map[string]struct {
		slices    []message.Backup
		unasked   int // the number of slices at the end that are never asked for
		want      message.Message
		responded bool
	}{
		"one slice":      {[]message.Backup{whole}, 0, want, true},
		"two slices":     {[]message.Backup{{More: true, Data: data[:1]}, {Data: data[1:]}}, 0, want, true},
		"busy at first":  {[]message.Backup{{Code: message.BackupBusy}, whole}, 0, want, true},
		"silence":        {nil, 0, nil, false},
		"a refusal":      {[]message.Backup{{Code: message.BackupMissing, Data: data}}, 0, nil, true},
		"an empty slice": {[]message.Backup{{More: true}, whole}, 1, nil, false},
		"too much":       {slices.Repeat([]message.Backup{huge}, 6), 1, nil, false},
	} {
		play(t, name, c, func(t *testing.T, s *script) {
			left, other := test.slices, encode(&message.FetchEpoch{})
			s.respond = func(member int, q *message.FetchBackup) {
				s.inbox <- s.frameOf(member+1, &message.Backup{ID: q.ID, Data: other})
				s.inbox <- s.frameOf(member, &message.Backup{ID: q.ID + 1, Data: other})
				s.inbox <- frame{from: s.peers[member].Key}
				if len(left) > 0 {
					m := left[0]
					m.ID, left = q.ID, left[1:]
					s.inbox <- s.frameOf(member, &m)
				}
				s.inbox <- s.frameOf(stranger, &message.Backup{ID: q.ID})
			}

			answer, err := s.ask(t.Context(), s.peers[0], data)

			require.NoError(t, err)
			require.Equal(t, test.want, answer)
			require.Len(t, left, test.unasked)
			require.Equal(t, test.responded, s.peers[0].responded)
		})
	}
}

// parts are a member's answers during the download of a snapshot and one block.
type parts struct{ manifest, checkpoint, chunk, blocks message.Message }

// download saves a backup up to block 5. Member 0 is asked first for each part, and has its own answers.
func (s *script) download(t *testing.T, from *offer, first, others parts) (backup.Summary, error) {
	s.target = 5
	s.respond = func(member int, q *message.FetchBackup) {
		p := others
		if member == 0 {
			p = first
		}
		var answer message.Message
		switch query := backuptest.Must(wire.Decode(q.Query)).(type) {
		case *message.FetchState:
			answer = []message.Message{p.manifest, p.chunk}[query.Part]
		case *message.Fetch:
			answer = map[bool]message.Message{false: p.checkpoint, true: p.blocks}[query.Bodies]
		}
		s.inbox <- s.frameOf(member, &message.Backup{ID: q.ID, Data: encode(answer)})
	}
	for _, p := range s.peers[1:] {
		p.spent = time.Hour
	}
	return s.cluster.download(t.Context(), io.Discard, from)
}

// served returns a chain, the offer of its snapshot of block 4, and the true answers.
func served() (*backuptest.Chain, *offer, parts) {
	c := backuptest.New(8, 1)
	cert, manifest := c.Snapshot(4, []byte("state"), 0)
	return c, &offer{SnapshotCert: *cert}, parts{
		manifest: &message.State{Data: manifest.Append(nil)}, checkpoint: c.Stable(4), chunk: &message.State{Data: []byte("state")},
		blocks: &message.Blocks{Blocks: c.Blocks[5:6], Commit: c.Commit(5)},
	}
}

// A false answer is not believed, whoever sends it, and the true one of another member takes its place (spec K3, C7).
func TestFalseAnswers(t *testing.T) {
	c, from, correct := served()
	_, otherManifest := c.Snapshot(4, []byte("other"), 0)
	weak, nonsense := c.Stable(4), &message.FetchEpoch{}
	weak.Votes = weak.Votes[:2]
	for name, change := range map[string]func(*parts){
		"no manifest":          func(p *parts) { p.manifest = nonsense },
		"a malformed manifest": func(p *parts) { p.manifest = p.chunk },
		"another manifest":     func(p *parts) { p.manifest = &message.State{Data: otherManifest.Append(nil)} },
		"no checkpoint":        func(p *parts) { p.checkpoint = nonsense },
		"a forged checkpoint":  func(p *parts) { p.checkpoint = weak },
		"another checkpoint":   func(p *parts) { p.checkpoint = c.Stable(8) },
		"another chunk":        func(p *parts) { p.chunk = p.manifest },
		"no blocks":            func(p *parts) { p.blocks = nonsense },
		"no certificate":       func(p *parts) { p.blocks = &message.Blocks{Blocks: c.Blocks[5:6]} },
	} {
		forged := correct
		change(&forged)
		newer, _ := c.Snapshot(8, nil, 0) // shows that block 5 exists
		play(t, name, c, func(t *testing.T, s *script) {
			s.offer(newer, 0, 1)

			summary, err := s.download(t, from, forged, correct)
			require.NoError(t, err)
			require.Equal(t, c.Points[5], summary.Last)

			_, err = s.download(t, from, forged, forged)
			require.ErrorIs(t, err, errUnavailable)
		})
	}
}

// A checkpoint may come with blocks, and the operator may vouch for a snapshot that has none (spec C7).
func TestOtherFormsOfProof(t *testing.T) {
	c, from, correct := served()
	play(t, "checkpoints with blocks", c, func(t *testing.T, s *script) {
		p := correct
		p.checkpoint = &message.Blocks{Blocks: c.Blocks[4:5], Stable: c.Stable(4)}
		p.blocks = &message.Blocks{Blocks: c.Blocks[5:], Stable: c.Stable(8)}
		s.offer(&from.SnapshotCert, 0, 1)

		require.Equal(t, c.Points[8], backuptest.Must(s.download(t, from, p, p)).Last)
	})
	play(t, "a trusted root", c, func(t *testing.T, s *script) {
		p := correct
		p.checkpoint, s.Trust = &message.FetchEpoch{}, from.Root
		s.offer(&from.SnapshotCert, 0, 1)

		require.Equal(t, c.Points[5], backuptest.Must(s.download(t, from, p, p)).Last)
	})
}

// A snapshot of an earlier recovery generation than a weak quorum's is used only if a weak quorum offers it (spec C6).
func TestOutdatedSnapshot(t *testing.T) {
	c, from, correct := served()
	for name, test := range map[string]struct {
		again  uint64 // of member 1; member 0 is in generation 1
		shared bool
		want   error
	}{
		"one member has moved on": {0, false, nil},
		"two members":             {1, false, errUnavailable},
		"a shared offer":          {1, true, nil},
	} {
		play(t, name, c, func(t *testing.T, s *script) {
			s.report(0, message.Backup{Again: 1})
			s.report(1, message.Backup{Again: test.again})
			from.shared = test.shared

			_, err := s.download(t, from, correct, correct)

			require.ErrorIs(t, err, test.want)
		})
	}
}

func TestInvalidGenesis(t *testing.T) {
	c, from, correct := served()
	play(t, "", c, func(t *testing.T, s *script) {
		s.Genesis = new(message.Genesis)

		_, err := s.download(t, from, correct, correct)

		require.ErrorIs(t, err, backup.ErrInvalid)
	})
}
