package chain

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtcrypto "github.com/cometbft/cometbft/crypto"
	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/crypto/encoding"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Validator is a key with voting power in the application's view.
type Validator struct {
	Key   message.PublicKey
	Power int64
}

// Address returns the address by which ABCI names the holder of a key.
func Address(key message.PublicKey) []byte { return ed25519.PubKey(key[:]).Address() }

// Validators is an immutable set of validators. Nil is the empty set.
type Validators struct {
	set   *types.ValidatorSet
	list  []Validator // in ABCI's order: by descending power, then by address
	power map[message.PublicKey]int64
	hash  []byte
}

func newValidator(key cmtcrypto.PubKey, power int64) (*types.Validator, error) {
	if key.Type() != ed25519.KeyType || len(key.Bytes()) != ed25519.PubKeySize {
		return nil, fmt.Errorf("validator key %X is of type %s and has %d bytes; replicas have Ed25519 keys, so use only those", key.Bytes(), key.Type(), len(key.Bytes()))
	}
	return types.NewValidator(key, power), nil
}

// update returns the set after the application's updates.
func (v *Validators) update(updates []abci.ValidatorUpdate) (*Validators, error) {
	if len(updates) == 0 {
		return v, nil
	}
	changes := make([]*types.Validator, len(updates))
	for i, u := range updates {
		key, err := encoding.PubKeyFromProto(u.PubKey)
		if err != nil {
			return nil, fmt.Errorf("validator key %v is not a valid Ed25519 key: %w; replicas have Ed25519 keys, so use only those", u.PubKey.Sum, err)
		}
		if changes[i], err = newValidator(key, u.Power); err != nil {
			return nil, err
		}
	}
	return v.change(changes)
}

// change applies changes by CometBFT's rules: power 0 removes a validator, which must exist, and no key appears twice.
func (v *Validators) change(changes []*types.Validator) (*Validators, error) {
	set := new(types.ValidatorSet)
	if v != nil {
		set = v.set.Copy()
	}
	if err := set.UpdateWithChangeSet(changes); err != nil {
		return nil, fmt.Errorf("invalid validators: %w; CometBFT refuses them too, so correct the application or the genesis file that gave them", err)
	}
	next := &Validators{set: set, power: make(map[message.PublicKey]int64), hash: set.Hash()}
	for _, each := range set.Validators {
		key := message.PublicKey(each.PubKey.Bytes())
		next.list, next.power[key] = append(next.list, Validator{key, each.VotingPower}), each.VotingPower
	}
	return next, nil
}

// List returns the validators in ABCI's order. The caller must not modify it.
func (v *Validators) List() []Validator {
	if v == nil {
		return nil
	}
	return v.list
}

// Power returns the power of a key, which is 0 unless it is a validator's.
func (v *Validators) Power(key message.PublicKey) int64 {
	if v == nil {
		return 0
	}
	return v.power[key]
}

// Are reports whether the voters among some members are exactly these validators, with the same powers.
func (v *Validators) Are(members []message.Member) bool {
	voters := slices.DeleteFunc(slices.Clone(members), func(m message.Member) bool { return m.Power == 0 })
	return len(voters) == len(v.List()) && !slices.ContainsFunc(voters, func(m message.Member) bool { return uint64(v.Power(m.Key)) != m.Power })
}

// String lists the keys, as genesis.toml writes them, with their powers.
func (v *Validators) String() string {
	var all []string
	for _, each := range v.List() {
		all = append(all, fmt.Sprintf("%s (power %d)", crypto.FormatPublic(each.Key), each.Power))
	}
	return strings.Join(all, ", ")
}

// sameKeys reports whether two sets differ at most in their powers.
func (v *Validators) sameKeys(w *Validators) bool {
	return len(v.list) == len(w.list) && !slices.ContainsFunc(v.list, func(each Validator) bool { return w.Power(each.Key) == 0 })
}

// shifted reports whether at least 1% of the total power has moved between two sets with the same keys.
func (v *Validators) shifted(w *Validators) bool {
	before, after := big.NewInt(v.set.TotalVotingPower()), big.NewInt(w.set.TotalVotingPower())
	gained := new(big.Int) // the sum of the shares that have grown, multiplied by both totals
	for _, each := range w.list {
		d := new(big.Int).Mul(big.NewInt(each.Power), before)
		if d.Sub(d, new(big.Int).Mul(big.NewInt(v.Power(each.Key)), after)).Sign() > 0 {
			gained.Add(gained, d)
		}
	}
	return gained.Mul(gained, big.NewInt(100)).Cmp(before.Mul(before, after)) >= 0
}

// commit returns the commit in which every validator has signed. Real certificates differ between replicas.
func (v *Validators) commit() abci.CommitInfo {
	if v == nil {
		return abci.CommitInfo{}
	}
	votes := make([]abci.VoteInfo, len(v.list))
	for i, each := range v.set.Validators {
		votes[i] = abci.VoteInfo{Validator: abci.Validator{Address: each.Address, Power: each.VotingPower}, BlockIdFlag: cmtproto.BlockIDFlagCommit}
	}
	return abci.CommitInfo{Votes: votes}
}

// savedValidator is a Validator in JSON.
type savedValidator struct {
	Key   []byte
	Power int64
}

// MarshalJSON implements json.Marshaler.
func (v *Validators) MarshalJSON() ([]byte, error) {
	saved := make([]savedValidator, len(v.list))
	for i, each := range v.list {
		saved[i] = savedValidator{each.Key[:], each.Power}
	}
	return json.Marshal(saved)
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Validators) UnmarshalJSON(b []byte) error {
	var saved []savedValidator
	if err := json.Unmarshal(b, &saved); err != nil {
		return err
	}
	if len(saved) == 0 {
		return errState
	}
	changes := make([]*types.Validator, len(saved))
	for i, each := range saved {
		var err error
		if changes[i], err = newValidator(ed25519.PubKey(each.Key), each.Power); err != nil {
			return err
		}
	}
	loaded, err := (*Validators)(nil).change(changes)
	if err == nil {
		*v = *loaded
	}
	return err
}
