package setup

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Plan is the content of a plan file: consecutive changes of members, with the signatures collected so far. It includes
// the history that it starts from, so that the genesis suffices to check and sign it offline.
type Plan struct {
	From  *message.Epochs
	Steps []plan.Step // not empty; all their signatures are valid
}

type planFile struct {
	Cluster      string     `toml:"cluster"` // the id, whole or abbreviated; Write abbreviates it
	Count        int        `toml:"steps"`   // without it, a file that was cut between two steps would be a valid plan
	Level        uint32     `toml:"level"`   // message.PlanLevel, or 0 for changes in the form of release 0.3
	Forced       bool       `toml:"forced"`
	Certificates []string   `toml:"certificates"`
	Steps        []planStep `toml:"step"`
}

type planStep struct {
	Members []struct {
		ID      uint32 `toml:"id"`
		Power   uint64 `toml:"power"`
		Address string `toml:"address"`
		Key     string `toml:"key"`
	} `toml:"members"`
	Signatures []struct {
		ID        uint32 `toml:"id"`
		Signature string `toml:"signature"`
	} `toml:"signatures"`
}

var planRules = configfile.Rules{
	"cluster": configfile.Need, "step": configfile.Need, "step.members": configfile.Need, "step.members.id": configfile.Need,
	"step.members.power": configfile.Need, "step.members.key": configfile.Need, "step.signatures.id": configfile.Need,
}

// ReadPlan reads a plan file and verifies it against the cluster's genesis.
func (c *Cluster) ReadPlan(path string) (*Plan, error) {
	b, err := configfile.Open(path, configfile.Large)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &configfile.Error{What: path + " does not exist; 'twothirds member --help' lists the commands that write a plan"}
	}
	if err != nil {
		return nil, err
	}
	var f planFile
	if _, err := configfile.ReadTOML(path, b, planRules, &f); err != nil {
		return nil, err
	}
	p, err := c.checkPlan(&f)
	if err != nil {
		return nil, &configfile.Error{File: path, What: err.Error()}
	}
	return p, nil
}

func (c *Cluster) checkPlan(f *planFile) (*Plan, error) {
	if id := c.Epochs.Cluster(); !strings.EqualFold(f.Cluster, id.String()) && !strings.EqualFold(f.Cluster, id.Hex()) {
		return nil, fmt.Errorf("the plan is for cluster %q, but %s is of cluster %q; pass the right file with --genesis", f.Cluster, c.GenesisFile, id.Hex())
	}
	from, err := genesis.ParseHistory(&c.Genesis, f.Certificates)
	if err == nil {
		_, err = c.Epochs.Extend(crypto.Ed25519{}, from.Certs()...) // retired keys can sign another history
	}
	if err != nil {
		return nil, err
	}
	if len(f.Steps) == 0 {
		return nil, errors.New("the plan has no step")
	}
	if len(f.Steps) != f.Count {
		return nil, fmt.Errorf("steps is %d, but the file has %d, so it was truncated or edited; copy it again, or make a new plan", f.Count, len(f.Steps))
	}
	if f.Level != message.PlanLevel && (f.Level != 0 || f.Forced) {
		return nil, fmt.Errorf("level must be %d, or be left out together with forced; upgrade this program, or make a new plan", message.PlanLevel)
	}
	return f.steps(from)
}

// steps returns the plan that the file's steps make of a history.
func (f *planFile) steps(from *message.Epochs) (*Plan, error) {
	p, before := &Plan{From: from}, from.Members()
	for i := range f.Steps {
		step, err := f.Steps[i].parse(before)
		if err != nil {
			return nil, fmt.Errorf("step %d: %w", i+1, err)
		}
		p.Steps, before = append(p.Steps, step), step.After
	}
	if f.Level == message.PlanLevel {
		plan.Bind(p.Steps, f.Forced)
	}
	for i, step := range p.Steps {
		if err := f.Steps[i].addSignatures(from.Cluster(), step); err != nil {
			return nil, fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return p, nil
}

func (f *planStep) parse(before *message.Members) (plan.Step, error) {
	var to []message.Member
	for _, m := range f.Members {
		key, err := crypto.ReadPublic(m.Key)
		if err != nil {
			return plan.Step{}, fmt.Errorf("key of replica %d: %w", m.ID, err)
		}
		if _, err := configfile.ParseAddress(m.Address); err != nil {
			return plan.Step{}, fmt.Errorf("address of replica %d: %w", m.ID, err)
		}
		to = append(to, message.Member{ID: message.ReplicaID(m.ID), Key: key, Power: m.Power, Address: m.Address})
	}
	return plan.NewStep(before, to)
}

func (f *planStep) addSignatures(cluster message.Digest, step plan.Step) error {
	for k, s := range f.Signatures {
		id, before := message.ReplicaID(s.ID), step.Before
		if k > 0 && s.ID <= f.Signatures[k-1].ID {
			return errors.New("the signatures must be in the order of their ids, and each id may appear only once")
		}
		sig, _ := hex.DecodeString(s.Signature) // what is left of a malformed one is invalid
		step.Change.Votes = append(step.Change.Votes, message.CertVote{Signer: id, Sig: sig})
		if !before.Votes(id) || !step.Change.SignedBy(cluster, before.At(before.Index(id)), crypto.Ed25519{}) {
			return fmt.Errorf("the signature of replica %d is invalid, so the plan was changed after it was signed; make a new one", id)
		}
	}
	return nil
}

// Bound reports whether the changes are steps of a plan in the sense of spec G15. Otherwise they have the form of
// release 0.3, and the replicas do not check readiness.
func (p *Plan) Bound() bool { return p.Steps[0].Change.IsStep() }

// Forced reports whether the voters sign that the steps need no confirmations (spec G14).
func (p *Plan) Forced() bool { return p.Steps[0].Change.Forced }

// Merge adds the signatures of another copy of the plan.
func (p *Plan) Merge(other *Plan) error {
	cluster := p.From.Cluster()
	if !slices.EqualFunc(p.Steps, other.Steps, func(a, b plan.Step) bool { return a.Change.Digest(cluster) == b.Change.Digest(cluster) }) {
		return errors.New("it is a different plan; all voters must sign copies of one file")
	}
	for i, s := range p.Steps {
		votes := slices.Concat(s.Change.Votes, other.Steps[i].Change.Votes)
		slices.SortStableFunc(votes, func(a, b message.CertVote) int { return cmp.Compare(a.Signer, b.Signer) })
		s.Change.Votes = slices.CompactFunc(votes, func(a, b message.CertVote) bool { return a.Signer == b.Signer })
	}
	return nil
}

// Write creates or replaces a plan file.
func (p *Plan) Write(path string) error {
	var text strings.Builder
	fmt.Fprintf(&text, "# A plan to change the members of a cluster. Each step lists all members after it.\n"+
		"# 'twothirds member sign FILE' verifies and explains it.\ncluster = %q\nsteps = %d\n", p.From.Cluster(), len(p.Steps))
	if p.Bound() {
		fmt.Fprintf(&text, "level = %d\nforced = %t\n", message.PlanLevel, p.Forced())
	}
	if p.From.Epoch() > 0 {
		text.WriteString(historyText(p.From))
	}
	for _, s := range p.Steps {
		fmt.Fprintf(&text, "\n[[step]] # begins epoch %d, with f = %d\nmembers = [\n", s.After.Epoch(), s.After.Quorums().F())
		for _, m := range s.Change.To {
			fmt.Fprintf(&text, "  { id = %d, power = %d, address = %q, key = %q },\n", m.ID, m.Power, m.Address, crypto.FormatPublic(m.Key))
		}
		fmt.Fprintf(&text, "]\nsignatures = [ # %s\n", s.Signers())
		for _, v := range s.Change.Votes {
			fmt.Fprintf(&text, "  { id = %d, signature = \"%x\" },\n", v.Signer, v.Sig)
		}
		text.WriteString("]\n")
	}
	return replaceFile(path, text.String())
}

// Sign signs each step in which the key is a voter's, and returns the number of those steps.
func (p *Plan) Sign(key crypto.Signer) (steps int, err error) {
	for _, s := range p.Steps {
		if i := s.Before.IndexOfKey(key.Public()); i >= 0 && s.Before.At(i).Power > 0 {
			if err := s.Change.Sign(p.From.Cluster(), s.Before.At(i).ID, key); err != nil {
				return steps, err
			}
			steps++
		}
	}
	return steps, nil
}

// Done returns the number of steps that a history includes. It fails if another change has cancelled the rest (spec
// G1).
func (p *Plan) Done(history *message.Epochs) (int, error) {
	for i, s := range p.Steps {
		after := history.Through(s.After.Epoch())
		if after == nil {
			return i, nil
		}
		if after.Members().Digest() != s.After.Digest() {
			return i, fmt.Errorf("another change has begun epoch %d, which cancels this plan from step %d on; make a new plan", s.After.Epoch(), i+1)
		}
	}
	return len(p.Steps), nil
}
