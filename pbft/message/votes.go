package message

// Prepare is a cumulative vote: the signer accepted in View every block from Base to Seq on the chain with digest Chain
// (spec N2). Base is the seq of the certificate in the view's NEW-VIEW. Votes with different bases are never counted
// together (spec N3).
type Prepare struct {
	Epoch  Epoch
	View   View
	Base   Seq
	Seq    Seq
	Chain  Digest
	Signer ReplicaID
	Sig    []byte
}

// Point returns the point voted for.
func (m *Prepare) Point() Point { return Point{m.Seq, m.Chain} }

// Commit says that the signer holds a prepare certificate PC(View, Seq) of Chain (spec N4). It is cumulative like
// Prepare.
type Commit struct {
	Epoch  Epoch
	View   View
	Seq    Seq
	Chain  Digest
	Signer ReplicaID
	Sig    []byte
}

// Point returns the point voted for.
func (m *Commit) Point() Point { return Point{m.Seq, m.Chain} }

// Suspect says that the signer's progress timer fired in View, when it had decided the blocks up to Decided. The signer
// continues to vote in View (spec V1).
type Suspect struct {
	Epoch   Epoch
	View    View
	Decided Seq
	Signer  ReplicaID
	Sig     []byte
}

// ViewChange asks for View. It is a summary of the signer's state: rank and digest of its highest prepare certificate
// of an older view, or the epoch's root if it has none (spec V2). The certificate itself is sent separately.
type ViewChange struct {
	Epoch  Epoch
	View   View
	Rank   Rank
	Chain  Digest
	Signer ReplicaID
	Sig    []byte
}

// NewView starts View. It contains signed summaries by a quorum, sorted by signer, and the certificate of the highest
// rank among them, or nil if that is the root's (spec V3).
type NewView struct {
	Epoch   Epoch
	View    View
	Changes []ViewChange
	Cert    *PrepareCert
	Signer  ReplicaID
	Sig     []byte
}

// Leave forwards the reasons for which its sender left View: suspicions and view changes of f+1 members, or evidence
// that the primary equivocated or resigned (spec V1). It is not signed, since all of its contents are.
type Leave struct {
	Epoch    Epoch
	View     View // the sender's target
	Suspects []Suspect
	Changes  []ViewChange
	Proof    *Evidence // nil unless the primary equivocated
}

// Checkpoint is a signed digest of the signer's state after the block at Seq (spec C1). A replica signs only one for
// each seq.
type Checkpoint struct {
	CheckpointBody
	Signer ReplicaID
	Sig    []byte
}

// CheckpointBody is the part of a CHECKPOINT on which all signers for one seq must agree.
type CheckpointBody struct {
	Epoch        Epoch
	Seq          Seq
	Chain        Digest
	State        Digest // of the application
	Clients      Digest // of the session table (spec X1)
	Members      Digest // of the epoch, or of the next one at its last block (spec G6)
	Reputation   Digest // its last eight bytes hold the recovery generation; see Again
	SnapshotSeq  Seq    // unused, as is SnapshotRoot: snapshots have their own certificates (spec C3)
	SnapshotRoot Digest
}

// Point returns the checkpoint's position on the chain.
func (m *CheckpointBody) Point() Point { return Point{m.Seq, m.Chain} }

// Status tells peers the state of the sender. It is not signed, and only a hint (spec S1). It is also used as ping
// (Nonce is not 0) and pong (Echo is not 0) to estimate round-trip times (spec T2).
type Status struct {
	Epoch     Epoch
	Entered   View
	Target    View
	Tip       Seq // all bodies up to here are held
	Certified Seq // highest prepare certificate of the current view
	Decided   Seq
	Stable    Seq
	Nonce     uint64
	Echo      uint64
	Mute      bool // the sender sends no more PREPAREs in the current view (spec R2)
	Behind    bool // decided blocks have waited long for the sender's executor (spec B5)
}

// PrePrepare proposes a block: its header and the chain that it extends (spec B2). It is not signed, since the
// primary's PREPARE covers the block.
type PrePrepare struct {
	Parent Digest
	Header Header
}

// Point returns the proposed point.
func (m *PrePrepare) Point() Point {
	return Point{m.Header.Seq, m.Parent.Extend(m.Header.Digest())}
}

// Body is a block with its payload, sent after the PrePrepare (spec B2).
type Body struct {
	Parent Digest
	Header Header
	Raw    []byte // as received
	// Payload is set by validation. It is nil if Raw matches the header but is invalid. The block is then evidence
	// against the replica that signed it (spec E1).
	Payload *Payload
}

// Fetch asks for the blocks after From up to Want (spec N9, S1). A zero Want.Chain asks for decided blocks above From,
// up to Want.Seq if that is not 0. Bodies asks for payloads as well as headers.
type Fetch struct {
	From   Point
	Want   Point
	Bodies bool
}

// Blocks answers a Fetch with consecutive blocks on top of From. Prepare is the primary's newest vote in the view that
// covers them (spec N9). If the blocks are decided, Commit or Stable proves that, together with Links, the header
// digests between the last block and the certificate.
type Blocks struct {
	From    Point
	Blocks  []BlockData
	Prepare *Prepare
	Links   []Digest
	Commit  *CommitCert
	Stable  *CheckpointCert
}

// BlockData is a block in a Blocks message. Raw is nil if only the header is sent.
type BlockData struct {
	Header  Header
	Raw     []byte
	Payload *Payload // set by validation if Raw is not nil
}

// FetchView asks for the NEW-VIEW by which the receiver entered a view not below View (spec S1).
type FetchView struct {
	Epoch Epoch
	View  View
}

// Message is any of the protocol's messages.
type Message interface{ Kind() Kind }

// Kind implements Message.
func (*PrePrepare) Kind() Kind { return KindPrePrepare }

// Kind implements Message.
func (*Body) Kind() Kind { return KindBody }

// Kind implements Message.
func (*Prepare) Kind() Kind { return KindPrepare }

// Kind implements Message.
func (*Commit) Kind() Kind { return KindCommit }

// Kind implements Message.
func (*Suspect) Kind() Kind { return KindSuspect }

// Kind implements Message.
func (*Leave) Kind() Kind { return KindLeave }

// Kind implements Message.
func (*ViewChange) Kind() Kind { return KindViewChange }

// Kind implements Message.
func (*NewView) Kind() Kind { return KindNewView }

// Kind implements Message.
func (*Checkpoint) Kind() Kind { return KindCheckpoint }

// Kind implements Message.
func (*PrepareCert) Kind() Kind { return KindPrepareCert }

// Kind implements Message.
func (*CommitCert) Kind() Kind { return KindCommitCert }

// Kind implements Message.
func (*CheckpointCert) Kind() Kind { return KindCheckpointCert }

// Kind implements Message.
func (*Status) Kind() Kind { return KindStatus }

// Kind implements Message.
func (*Fetch) Kind() Kind { return KindFetch }

// Kind implements Message.
func (*Blocks) Kind() Kind { return KindBlocks }

// Kind implements Message.
func (*FetchView) Kind() Kind { return KindFetchView }

// Kind implements Message.
func (*Requests) Kind() Kind { return KindRequests }

// Kind implements Message.
func (*Replies) Kind() Kind { return KindReply }

// Kind implements Message.
func (*Reply) Kind() Kind { return KindReply }
