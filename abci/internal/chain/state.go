package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/crypto/ed25519"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// State is what all replicas know about the chain after a height. It is zero before InitChain. Its methods are pure
// functions, and nothing that it points to is ever modified.
type State struct {
	Height  int64 // 0 before the first height, whatever the initial height is
	Hash    []byte
	AppHash []byte    `json:",omitempty"` // an empty one may be nil or not, and both must have the same digest
	Time    time.Time // the genesis time before the first height
	History []byte    // a hash of the results and app hashes of all heights
	Params  Params

	// An update that height h returns takes effect at h+2. Last are the validators of Height, Current those of the next
	// height, and Next those of the one after it.
	Last, Current, Next *Validators

	// Voters are the validators that the engine's members should follow. See followValidators.
	Voters      *Validators
	VotersSince time.Time // is zero while they are those of the genesis
}

// Params are the consensus parameters. Their text form is the protobuf encoding in hex, which loses nothing.
type Params types.ConsensusParams

// MarshalText implements encoding.TextMarshaler.
func (p Params) MarshalText() ([]byte, error) {
	pb := (*types.ConsensusParams)(&p).ToProto()
	b, err := pb.Marshal()
	return fmt.Appendf(nil, "%x", b), err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Params) UnmarshalText(text []byte) error {
	var b []byte
	var pb cmtproto.ConsensusParams
	if _, err := fmt.Sscanf(string(text), "%x", &b); err != nil || pb.Unmarshal(b) != nil {
		return errState
	}
	*p = Params(types.ConsensusParams{}.Update(&pb))
	return nil
}

func (p Params) update(update *cmtproto.ConsensusParams) (Params, error) {
	next := types.ConsensusParams(p).Update(update)
	return Params(next), checkParams(&next)
}

// Initialized reports whether InitChain has run.
func (s *State) Initialized() bool { return s.Current != nil }

// initialState returns the state after InitChain.
func initialState(g *Genesis, res *abci.ResponseInitChain, founders []message.Member) (s State, err error) {
	s = State{AppHash: g.Doc.AppHash, Time: g.Doc.GenesisTime, Current: g.validators}
	if len(res.AppHash) > 0 {
		s.AppHash = bytes.Clone(res.AppHash)
	}
	if s.Params, err = Params(*g.Doc.ConsensusParams).update(res.ConsensusParams); err != nil {
		return State{}, err
	}
	if len(res.Validators) > 0 {
		if s.Current, err = (*Validators)(nil).update(res.Validators); err != nil {
			return State{}, err
		}
	}
	s.Next, s.Voters = s.Current, s.Current
	return s, checkFounders(s.Current, founders)
}

// checkFounders refuses a first validator set that differs from the engine's first voters.
func checkFounders(v *Validators, founders []message.Member) error {
	if v.Are(founders) {
		return nil
	}
	voters := make([]string, len(founders))
	for i, m := range founders {
		voters[i] = fmt.Sprintf("%s (power %d)", crypto.FormatPublic(m.Key), m.Power)
	}
	return fmt.Errorf("the first validators are [%v], but the members in genesis.toml are [%s]; give both the same keys and powers", v, strings.Join(voters, ", "))
}

// propose returns the next height for a proposal, without a response.
func (s *State) propose(g *Genesis, proposer message.PublicKey, txs [][]byte, at time.Time) *journal.Height {
	return s.height(g, Address(proposer), txs, at)
}

// height returns the next height with a given proposer's address and time, without a response.
func (s *State) height(g *Genesis, proposer []byte, txs [][]byte, at time.Time) *journal.Height {
	req := &abci.RequestFinalizeBlock{
		Height: s.nextHeight(g), Time: at, Txs: txs, ProposerAddress: proposer, DecidedLastCommit: s.Last.commit(), NextValidatorsHash: s.Next.hash,
	}
	h := &journal.Height{Request: req, TxHashes: journal.HashAll(txs), LastHash: s.Hash, LastAppHash: s.AppHash, ValidatorsHash: s.Current.hash}
	req.Hash = g.BlockHash(h)
	return h
}

// BlockHash returns the hash of a height's number, time, proposer and transactions, and of the previous block hash.
func (g *Genesis) BlockHash(h *journal.Height) []byte {
	req, head := h.Request, journal.AppendField(journal.AppendField(nil, g.Hash[:]), h.LastHash)
	for _, n := range []int64{req.Height, req.Time.Unix(), int64(req.Time.Nanosecond())} {
		head = binary.BigEndian.AppendUint64(head, uint64(n))
	}
	sum := sha256.New()
	sum.Write(append(head, req.ProposerAddress...))
	for i := range h.TxHashes {
		sum.Write(h.TxHashes[i][:])
	}
	return sum.Sum(nil)
}

func (s *State) nextHeight(g *Genesis) int64 { return max(s.Height+1, g.Doc.InitialHeight) }

// after returns the state after a height, or an error if the application's response cannot be honored.
func (s *State) after(h *journal.Height) (State, error) {
	res := h.Response
	history := sha256.Sum256(slices.Concat(s.History, h.ResultsHash, res.AppHash))
	next := State{
		Height: h.Request.Height, Hash: h.Request.Hash, AppHash: bytes.Clone(res.AppHash), Time: h.Request.Time, History: history[:],
		Last: s.Current, Current: s.Next, Voters: s.Voters, VotersSince: s.VotersSince,
	}
	adds := slices.ContainsFunc(res.ValidatorUpdates, func(u abci.ValidatorUpdate) bool { return u.Power > 0 })
	if adds && !slices.Contains(s.Params.Validator.PubKeyTypes, ed25519.KeyType) {
		return State{}, fmt.Errorf(`the application updates a validator, but the consensus parameter pub_key_types is %v; replicas have Ed25519 keys, so add "ed25519" to it`,
			s.Params.Validator.PubKeyTypes)
	}
	var err error
	if next.Next, err = s.Next.update(res.ValidatorUpdates); err != nil {
		return State{}, err
	}
	if next.Params, err = s.Params.update(res.ConsensusParamUpdates); err != nil {
		return State{}, err
	}
	next.followValidators()
	return next, nil
}

// powerDelay is the least time between two changes of members that change only powers.
const powerDelay = time.Minute

// followValidators decides when the members follow the validators. Each change of members begins an epoch, and a
// cluster can have only a few thousand of them, while every delegation in a staking application changes a power. So the
// members follow a change of keys at once, but a change of powers only once it amounts to 1% and powerDelay has passed.
func (s *State) followValidators() {
	if s.Current == s.Voters {
		return
	}
	if !s.Voters.sameKeys(s.Current) || s.Time.Sub(s.VotersSince) >= powerDelay && s.Voters.shifted(s.Current) {
		s.Voters, s.VotersSince = s.Current, s.Time
	}
}
