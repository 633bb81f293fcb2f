// Package logstore encodes a replica's blocks and protocol state as records of a storage.Log, and reads them back. It
// owns the record format (format.go, decode.go), writes what the core and the executor produce (write.go), and reads
// the decided chain back (history.go, gaps.go). It does not decide what a restart begins with: package recovery does.
//
// The package owns no goroutine. One goroutine at a time calls Write, Compact and RemoveOldest, and once a replica runs
// that is the engine's syncer. All other methods are safe for concurrent use.
package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Errors of the log. Package pbft exports and documents them.
var (
	ErrNotBootstrapped = errors.New("pbft: the log is empty; set Bootstrap if this replica has never run, or Learn if it has lost its log, and then replace it (see docs/members.md)")
	ErrBootstrapped    = errors.New("pbft: the log is already initialized; start the replica without Bootstrap")
	ErrWrongCluster    = errors.New("pbft: the log belongs to another cluster or replica; check Genesis, Self and the log's directory")
	ErrHasVotes        = errors.New("pbft: the log is intact; unless it is an older copy, start the replica without Learn, which would give up its vote permanently")
	ErrDurability      = errors.New("pbft: cannot write or sync the log")
	ErrTruncated       = errors.New("pbft: the log has been compacted")
)

// Config says whose log it is. Bootstrap and Learn are as in pbft.Config.
type Config struct {
	Cluster          message.Digest
	Root             message.Point // of a cluster that was restored from a backup, else zero or block 0 (spec K6)
	Self             message.ReplicaID
	Interval         message.Seq // blocks between checkpoints
	Bootstrap, Learn bool
	Logger           *slog.Logger // for damage that is found
}

// Store is the log of one replica.
type Store struct {
	// OnLost, if it is set, is told when a read finds that the blocks below first are lost.
	OnLost func(first message.Seq)

	log      storage.Log
	logger   *slog.Logger
	interval message.Seq
	owner    Owner
	adopted  bool          // the log had another cluster's hard state when it was opened, which counts as blank (spec R6)
	root     message.Point // the log has no block up to here

	first atomic.Uint64 // the log has all decided blocks from here on
	// refetching is not 0 while the replica fetches blocks that are missing below first. The log has all blocks from
	// there up to the last executed one.
	refetching atomic.Uint64

	written    atomic.Uint64 // bytes since the log was opened
	size       atomic.Uint64 // bytes on the disk minus written, when it was last measured
	savedTable atomic.Uint64 // the block of the newest session table that is durable
	deferred   deferred

	// Only the writing goroutine uses these.
	fresh      bool        // the log has no hard state yet, or a blank one
	unsynced   bool        // results have been written since the last sync of Write
	savedFirst message.Seq // first, as the log has it
}

// Open checks that a log belongs to this replica of this cluster, or may become its log. It writes nothing.
func Open(log storage.Log, cfg Config) (*Store, error) {
	s := &Store{log: log, logger: cfg.Logger, interval: cfg.Interval, owner: newOwner(cfg.Cluster, cfg.Self), fresh: isNew(log)}
	if s.root = cfg.Root; s.root.Seq == 0 {
		s.root = message.Root(cfg.Cluster)
	}
	s.savedFirst = s.Claimed()
	s.measure()
	stored := log.State(slotOwner)
	voter := s.owned()
	s.owner.Learner = true
	learner := s.owned()
	s.owner.Learner = learner || cfg.Learn
	switch {
	case cfg.Learn && (learner || stored == nil):
	case cfg.Learn && voter: // becoming a learner is permanent, so it takes a log that must not vote anyway (spec R4, R6)
		if len(log.State(slotForgotten)) == 0 {
			return nil, ErrHasVotes
		}
	case stored == nil && !cfg.Bootstrap:
		return nil, ErrNotBootstrapped
	case cfg.Bootstrap && s.fresh && voter:
	case cfg.Bootstrap && log.State(slotState) == nil && !ofLearner(stored): // an earlier start may have had a wrong genesis
	case cfg.Bootstrap && !cfg.Learn && adoptable(log, cfg.Cluster):
		s.adopted, s.fresh = true, true
	case !voter && !learner:
		return nil, wrongCluster(stored, cfg.Cluster)
	case cfg.Bootstrap:
		return nil, ErrBootstrapped
	}
	return s, nil
}

// blankState returns the hard state of an adopted log. It names no chain, so it fits every cluster, and the core never
// writes it. It reads as that of a replica that has crashed in view 0.
func blankState() []byte { return appendState(nil, new(core.HardState)) }

// isNew reports whether no replica has written a hard state since the log was created or adopted.
func isNew(log storage.Log) bool {
	state := log.State(slotState)
	return state == nil || bytes.Equal(state, blankState())
}

func ofLearner(stored []byte) bool {
	owner, err := readOwner(stored)
	return err == nil && owner.Learner
}

// adoptable reports whether a log is a voter's of another cluster, and has a hard state but no block and no vote (spec
// R6).
func adoptable(log storage.Log, cluster message.Digest) bool {
	owner, err := readOwner(log.State(slotOwner))
	if err != nil || owner.Version != message.Version || owner.Cluster == cluster || owner.Learner || log.Last() > 0 {
		return false
	}
	state, err := readState(log.State(slotState))
	if err != nil || state.Epoch > 0 || state.View > 0 || max(state.Tip.Seq, state.Commit.Seq, state.Low.Seq) > 0 {
		return false
	}
	for slot := range math.MaxUint8 + 1 {
		switch slot {
		case slotOwner, slotState, slotMute, slotProgram, slotAgain, slotRaised, slotOffer, slotInitial: // these hold in any cluster, or are replaced
		default:
			if len(log.State(uint8(slot))) > 0 {
				return false
			}
		}
	}
	return true
}

// Format makes a new log the log of a replica.
func Format(log storage.Log, cluster message.Digest, self message.ReplicaID) error {
	if Initialized(log.State) {
		return ErrBootstrapped
	}
	s := &Store{log: log, owner: newOwner(cluster, self)}
	return s.SaveOwner()
}

// Initialized reports whether a log with these states belongs to a replica.
func Initialized(state func(slot uint8) []byte) bool { return state(slotOwner) != nil }

// LacksVote reports whether the replica of a log with these states has halted because it had forgotten a vote (spec R6).
func LacksVote(state func(slot uint8) []byte) bool { return len(state(slotForgotten)) > 0 }

// OfOtherCluster reports whether a log with these states belongs to a replica of another cluster.
func OfOtherCluster(state func(slot uint8) []byte, cluster message.Digest) bool {
	owner, err := readOwner(state(slotOwner))
	return err == nil && owner.Cluster != cluster
}

// owned reports whether the log names s.owner as its owner.
func (s *Store) owned() bool { return bytes.Equal(s.log.State(slotOwner), s.owner.encode()) }

// SaveOwner makes durable whose log this is. A replica calls it just before it sends its first message, so that a first
// start which fails earlier, for instance because of its configuration, leaves the log empty.
func (s *Store) SaveOwner() error {
	if s.owned() {
		return nil
	}
	var recs []storage.Record
	if s.adopted { // first, so that no crash leaves the new owner with the other cluster's hard state
		recs = append(recs, storage.Record{Slot: slotState, Data: blankState()})
	}
	recs = append(recs, storage.Record{Slot: slotOwner, Data: s.owner.encode()})
	if s.log.State(slotForgotten) != nil {
		recs = append(recs, storage.Record{Slot: slotForgotten}) // the vote was forgotten in another cluster
	}
	return s.save(recs...)
}

// Root returns the point after which the cluster's chain begins.
func (s *Store) Root() message.Point { return s.root }

// Fresh reports whether the log has no hard state of this cluster yet. It must not be called once the replica runs.
func (s *Store) Fresh() bool { return s.fresh }

// Learner reports whether the replica never votes (spec R4).
func (s *Store) Learner() bool { return s.owner.Learner }

// Again returns the recovery generation in which the log was executed last (spec C6).
func (s *Store) Again() uint64 { return s.number(slotAgain) }

// AgainIsLegacy reports whether the log entered its generation under a release whose cursors had none (spec W6).
func (s *Store) AgainIsLegacy() bool { return s.number(slotRaised) < s.Again() }

// Program returns the name of the program whose results the log has, or "" if they are void (spec X9).
func (s *Store) Program() string { return string(s.log.State(slotProgram)) }

// SetProgram notes whose results the log has from now on. A new recovery generation is made durable at once, because
// snapshots and the state of a durable application belong to it from here on (spec C6).
func (s *Store) SetProgram(name string, again uint64) error {
	raised := again > s.Again()
	if raised {
		s.deferred.put(numberRecord(slotRaised, again))
	}
	if raised || name != s.Program() {
		s.deferred.put(storage.Record{Slot: slotProgram, Data: []byte(name)}, numberRecord(slotAgain, again))
	}
	if raised {
		return s.Flush()
	}
	return nil
}

// Initial returns the digest with which a volatile application has first started in a recovery generation, if the log has it.
func (s *Store) Initial(again uint64) (digest message.Digest, known bool) {
	b, known := bytes.CutPrefix(s.log.State(slotInitial), numberRecord(slotInitial, again).Data)
	if !known || len(b) != len(digest) || s.fresh { // a fresh log may have been tried with another genesis
		return digest, false
	}
	return message.Digest(b), true
}

// SetInitial queues that digest for the next write.
func (s *Store) SetInitial(again uint64, digest message.Digest) {
	rec := numberRecord(slotInitial, again)
	rec.Data = append(rec.Data, digest[:]...)
	s.deferred.put(rec)
}

// RaiseOffer makes durable that the replica may sign this version offer, and returns the highest one so far (spec X10).
func (s *Store) RaiseOffer(offer uint64) (highest uint64, err error) {
	if highest = s.number(slotOffer); offer <= highest {
		return highest, nil
	}
	return offer, s.save(numberRecord(slotOffer, offer))
}

// Load reads the hard state, the certificates and the blocks above the stable checkpoint. A log counts as new until its
// first hard state is durable, even if processes have run on it, because nothing is signed before that (spec R6). An
// adopted log is new too, but its replica may have forgotten a PREPARE, so it restarts as after a crash.
func (s *Store) Load() (core.Restored, error) {
	recs, err := s.States()
	if err != nil {
		return core.Restored{}, err
	}
	low := s.root.Seq
	for i := range recs {
		if recs[i].Kind == core.RecordStable {
			low = recs[i].Message.(*message.CheckpointCert).Seq
		}
	}
	// A replica that entered a view while it was behind may have blocks above the view's base and lack those below,
	// which it fetches (spec N9).
	blocks, err := s.blocks(max(low+1, message.Seq(s.log.First())), message.Seq(s.log.Last()))
	for i := 0; i < len(blocks) && err == nil; i++ {
		b := &blocks[i]
		err = s.LoadPayload(b.Parent, &b.Block)
		recs = append(recs, core.Record{Kind: core.RecordBlock, Parent: b.Parent, Block: &b.Block})
	}
	if err != nil {
		return core.Restored{}, err
	}
	res := core.Assemble(recs, s.root)
	res.Bootstrap = s.log.State(slotState) == nil
	res.Newcomer = isNew(s.log) || s.adopted && !s.owned()
	return res, nil
}

// States returns the records of the protocol that the log keeps in slots.
func (s *Store) States() (out []core.Record, err error) {
	for slot := slotState; slot <= math.MaxUint8; slot++ {
		b := s.log.State(uint8(slot))
		if b == nil || slot == slotForgotten && !s.owned() {
			continue
		}
		if slot == slotState && s.adopted && !s.owned() {
			b = blankState()
		}
		rec, err := decodeProtocolSlot(uint8(slot), b)
		if err != nil {
			return nil, fmt.Errorf("pbft: slot %d of the log: %w", slot, err)
		}
		if rec.Kind == core.RecordState {
			rec.State.Mute = message.View(s.number(slotMute))
		}
		if rec.Kind != 0 {
			out = append(out, rec)
		}
	}
	return out, nil
}

// number returns the number in a slot, or 0.
func (s *Store) number(slot uint8) uint64 {
	if b := s.log.State(slot); len(b) == 8 {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// ErrInitialData is an ErrWrongCluster in which only the initial data of the genesis differs.
var ErrInitialData error = otherInitialData{}

type otherInitialData struct{}

func (otherInitialData) Unwrap() error { return ErrWrongCluster }
func (otherInitialData) Error() string {
	return "pbft: the log was created with other initial data than the genesis has now; restore the founders' initial data, which cannot change, " +
		"or see docs/configuration.md#correct-a-wrong-genesis"
}

// wrongCluster returns the error for a log whose stored owner is not this replica.
func wrongCluster(stored []byte, cluster message.Digest) error {
	owner, err := readOwner(stored)
	if err == nil && message.OtherInitialData(owner.Cluster, cluster) {
		return ErrInitialData
	}
	return ErrWrongCluster
}
