package pbft

import (
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Application is the replicated state machine. All replicas must compute the same results and digests from the same
// blocks. So it must not depend on a clock, the machine's time zone, randomness, the order of a map, or I/O whose
// outcome may differ. It must not return or store the text of an error of encoding/json/v2, which each process words at
// random. Rule C2 of the specification says what happens otherwise.
//
// Its methods are never called concurrently. A panic stops the replica and is reported by Err, and so does
// runtime.Goexit, which a failed assertion of a test calls. The methods may call the replica, but a call that would
// wait for them returns ErrReentrant.
//
// An Application without further methods is volatile: it starts empty, and the replica executes the whole log before it
// votes. Start fails if it has kept a state (spec X7). A Snapshotter starts from a snapshot instead, and a Durable
// application from its own storage.
//
// If an application has a method MissingFile() string, another goroutine calls it every second. A path that it returns is
// reported as the problem "deleted".
type Application interface {
	// Execute applies the operations of one decided block in order and returns one result for each. Duplicates and
	// operations of expired sessions have been removed. A result that is longer than the queue to a client
	// (transport.Limits, 1 MiB by default) does not arrive. Its client is told so, and that the operation was executed.
	// Block.Each bounds what the whole block writes and returns.
	//
	// The block and all that it points to are valid only during the call. The application may overwrite an operation's
	// bytes to decode them in place, and must copy what it keeps. A result must not change after it is returned, so do
	// not reuse its buffer or return state that is later overwritten. The replica never writes to a result.
	Execute(b *Block) [][]byte

	// Digest returns a hash of the state after the last Execute, or of the initial state. It is called at each
	// checkpoint, so it should be incremental: its cost must not grow with the state (spec C3).
	Digest() Digest
}

// Admitter may be implemented by an Application to refuse operations before they are ordered, such as malformed ones.
// It applies to Replica.Submit only; ClientAdmitter also covers the requests of clients. It is never part of a block's
// validity: a faulty primary may order what Admit refuses, and Execute must cope (spec N1).
type Admitter interface {
	// Admit returns why op should not be ordered, or nil. It is called concurrently with Execute and must not depend on
	// state that Execute changes. op is valid only during the call.
	Admit(op []byte) error
}

// ClientAdmitter may be implemented by an Application to reject operations before they are ordered, depending on who
// asks. It applies to the requests that arrive on clients' connections to this replica, and to Replica.Submit, where
// the client is the replica's own key. An Application that is also an Admitter has Admit called first in Submit.
//
// A rejection promises only that this replica does not propose or forward the request on the client's behalf. Requests
// that other members forward or propose are not checked, so any other replica, and in particular a faulty one, can
// still have it ordered. Rules that must hold, such as permissions, therefore belong in Execute too, which sees
// Op.Client. For the same reason a client reports a rejection as an unknown outcome that wraps client.ErrRejected.
//
// A request is signed as a whole, so one rejected operation rejects the others in its bundle. See
// client.Config.Unbundled. An application on package state sets state.Config.AdmitClient instead.
type ClientAdmitter interface {
	// AdmitClient returns why op should not be ordered, or nil. The client has proved that it holds its key. It is told
	// the first 200 bytes of the error's text, if f+1 replicas give the same text.
	//
	// AdmitClient is called concurrently with itself and with Execute, and again for each retransmission, even of an
	// operation that was executed. It must be fast, must not modify or keep op, and must not call the replica. A panic
	// is a rejection, so release locks with defer.
	AdmitClient(client message.PublicKey, op []byte) error
}

// Versioned may be implemented by an Application whose rules change from one release to the next: what operations do
// and return, or what the state consists of. An application that does not implement it supports only version 0.
//
// While the state has version 0, its digests and snapshots must match those of the old release. Later snapshots must
// record the version.
type Versioned interface {
	// Versions returns the oldest and the newest version of the rules by which this program can execute blocks. They
	// must not change while the program runs.
	Versions() (oldest, newest uint32)
}

// Digest is a 32-byte hash, here of the application's state.
type Digest = message.Digest

// Snapshotter may be implemented by a volatile Application, so that a restart begins at the newest snapshot instead of
// at genesis (spec X7). One that does not declares snapshots absent: the log is executed from the start.
//
// A snapshot is a canonical byte stream: equal states give equal streams on all replicas. Both methods are called like
// Execute, never concurrently with it. Restore must reproduce the state and its Digest exactly, whatever bytes clients
// have sent; encoding/json, for example, changes strings that are not UTF-8. Config.Scratch has that checked.
type Snapshotter interface {
	// Snapshot writes the whole state after the last Execute.
	Snapshot(w io.Writer) error
	// Restore replaces the state by one that Snapshot wrote. This instance has not executed anything then, but a
	// Durable application may have a state from an earlier process. If it cannot replace that state, it leaves it
	// unchanged and returns an error that matches ErrDiscardState. Durable has further rules.
	// Restore has no time limit, and must validate its input, because retired keys can certify any bytes.
	Restore(r io.Reader) error
}

// Freezer may be implemented by a Snapshotter that can keep its state as it is while Execute changes it, for instance
// because it is in a persistent data structure or in a database with snapshots of its own. Then a snapshot does not
// interrupt execution.
type Freezer interface {
	Snapshotter

	// Freeze returns a function that writes the snapshot of the state after the last Execute. The engine calls the
	// function once, in another goroutine and while Execute goes on. If the snapshot is not needed any more it calls it
	// all the same, with a w that fails.
	Freeze() (write func(w io.Writer) error, err error)
}

// SnapshotVerifier may be implemented by a Snapshotter that can compute the digest of a snapshot without restoring it.
// If Config.Scratch is nil, the replica tests its snapshots in this way, and never holds the state twice (spec C3).
// That does not test Restore, so the application's own tests must, for example with adversary.Check.
type SnapshotVerifier interface {
	Snapshotter

	// VerifySnapshot returns what Digest would return after Restore had read r. It must compute that from the contents,
	// and must not change the state. It is called concurrently with itself and all other methods. Once the replica has
	// stopped, r fails.
	VerifySnapshot(r io.Reader) (Digest, error)
}

// Durable is an Application that keeps its own state across restarts, for instance in a database (spec X7). It does not
// execute the log again, but resumes after the last block that its storage has.
//
// Execute must store the effects of a block and the bytes of Block.Meta in one atomic write. The application decides
// when that write becomes durable, as long as blocks become durable in order. Blocks that are lost in a crash are
// executed again.
//
// If the application is a Snapshotter too, Restore replaces its whole state, even by a snapshot that is older than that
// state. Once Restore has returned, the snapshot is durable and Applied returns its block. After a crash during
// Restore, the application must open with its earlier state, with the state of the snapshot, or empty, and Applied must
// say which.
//
// Test these rules on the application's database with adversary.ForDir.
type Durable interface {
	Application

	// Applied returns the newest block whose effects are durable, or 0 if there is none.
	Applied() (message.Seq, error)

	// Meta returns the bytes of Block.Meta that were stored with a block. It is called for blocks up to Applied that
	// Forget has not covered. The replica does not keep the slice.
	Meta(seq message.Seq) ([]byte, error)

	// Forget says that Meta will not be called again for blocks up to and including through.
	Forget(through message.Seq) error
}
