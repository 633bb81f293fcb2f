package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// evidenceFile holds proofs of misbehaviour, and all that is needed to check them with only the genesis (spec E1, G12).
type evidenceFile struct {
	Format  int      `json:"format"`
	Cluster string   `json:"cluster"`          // in hexadecimal; it only serves to explain a wrong genesis
	Epochs  []byte   `json:"epochs,omitempty"` // the certificates up to the latest epoch of a proof
	Proofs  [][]byte `json:"proofs"`
}

// A file is refused beyond these limits. They leave space for all that a log can hold: a proof in each slot, which may
// contain a whole block.
const (
	evidenceFormat    = 1
	evidenceProofsMax = 256
	evidenceBytesMax  = 1 << 30
)

func evidenceCommand() *cobra.Command {
	var genesis string
	cmd := &cobra.Command{
		Use:   "evidence FILE",
		Short: "Check proofs of misbehaviour offline, and name the culprits",
		Long: `Check proofs of misbehaviour offline, and name the culprits.

A proof consists of signed messages that no correct replica would sign, such as two conflicting votes. Replicas
keep the proofs that they see in their logs, and 'twothirds evidence export' writes them to a file. To check the
file you need only the cluster's genesis.toml, even if the members have changed. You need not trust its source.
If FILE is -, the command reads standard input.

A valid proof shows that the culprit's key has signed the messages. The replica may be malicious, its key may
be stolen, or it may have run twice or on an old copy of its log. In each case, replace that member.

Most proofs hold however many members are faulty. The command marks the others, which assume that at most f are.
A faulty quorum can also forge changes of members, so keep epochs.toml beside the genesis. A file that
contradicts it is refused.

Exit status: 0 if all proofs are valid, 1 if the file is damaged or forged, 2 for a usage error.`,
		Example:     "  twothirds evidence export net/replica1 --out proofs.json\n  twothirds evidence proofs.json --genesis net/genesis.toml",
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{cli.FirstArg: cli.StandardInput},
		RunE: func(cmd *cobra.Command, args []string) error {
			cluster, err := setup.ReadCluster(genesis)
			if err != nil {
				return cli.Usage(err)
			}
			in, err := openInput(args[0])
			if err != nil {
				return err
			}
			defer in.Close()
			f, err := readEvidence(in)
			if err == nil {
				err = f.check(cmd.OutOrStdout(), cluster)
			}
			if err != nil {
				return &cli.ExitError{Code: cli.ExitFailed, Text: fmt.Sprintf("%s is refused: %v", pathName(args[0], cli.StandardInput), err)}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&genesis, "genesis", "", "path of the cluster's genesis.toml (required)")
	_ = cmd.MarkFlagRequired("genesis")
	cmd.AddCommand(evidenceExportCommand())
	return cmd
}

func readEvidence(r io.Reader) (*evidenceFile, error) {
	const advice = "pass an intact file that 'twothirds evidence export' has written"
	// An array drops further elements, where a slice would let a file of commas take many times its size in memory.
	var f struct {
		evidenceFile

		Proofs [evidenceProofsMax + 1][]byte `json:"proofs"`
	}
	dec := json.NewDecoder(io.LimitReader(r, evidenceBytesMax))
	if err := dec.Decode(&f); err != nil {
		return nil, fmt.Errorf("it cannot be decoded (%w); %s", err, advice)
	}
	proofs := f.Proofs[:]
	for len(proofs) > 0 && proofs[len(proofs)-1] == nil {
		proofs = proofs[:len(proofs)-1]
	}
	switch _, err := dec.Token(); {
	case f.Format > evidenceFormat:
		return nil, fmt.Errorf("it has format %d, and this program reads format %d; use a newer release", f.Format, evidenceFormat)
	case f.Format != evidenceFormat || len(proofs) == 0:
		return nil, errors.New("it holds no proofs; " + advice)
	case len(proofs) > evidenceProofsMax || !errors.Is(err, io.EOF):
		return nil, errors.New("it holds more than one export; " + advice)
	}
	f.evidenceFile.Proofs = proofs
	return &f.evidenceFile, nil
}

// check prints the culprits if all proofs are valid. Otherwise it prints nothing, so that no accusation of a forged
// file is ever shown.
func (f *evidenceFile) check(w io.Writer, cluster *setup.Cluster) error {
	door, err := f.validator(cluster)
	if err != nil {
		return err
	}
	var text []byte
	conditional := 0
	for i, b := range f.Proofs {
		e, err := wire.DecodeEvidence(b)
		if err != nil {
			return fmt.Errorf("proof %d is damaged (%w); export it again", i+1, err)
		}
		then := door.Epochs().Through(e.Epoch())
		if then == nil {
			return fmt.Errorf("proof %d is of epoch %d, and the file lacks the certificates that lead there; export it again", i+1, e.Epoch())
		}
		id, err := door.Evidence(e)
		if err != nil {
			return fmt.Errorf("proof %d is forged or damaged, and convicts nobody (%w)", i+1, err)
		}
		members := then.Members()
		text = fmt.Appendf(text, "replica %d signed %s, in view %d of epoch %d, with key %s\n",
			id, e.Kind.Proves(), e.View(), e.Epoch(), crypto.FormatPublic(members.At(members.Index(id)).Key))
		if !e.Unconditional() {
			conditional++
			text = append(text, "  This assumes that at most f members are faulty. More than f can make a correct member sign it.\n"...)
		}
		if e.Epoch() > cluster.Epochs.Epoch() {
			text = append(text, "  Only the key is certain. The id rests on changes of members that no epochs.toml confirms.\n"...)
		}
	}
	text = fmt.Appendf(text, "Verified %s for cluster %q, id %s.\n", cli.Count(len(f.Proofs), "proof"), cluster.Genesis.Name, door.Cluster().Hex())
	if conditional == len(f.Proofs) {
		text = append(text, "No proof convicts unconditionally. Rule out a fork or forged changes of members before you blame anybody.\n"...)
	}
	_, err = fmt.Fprintf(w, "%sIf a culprit is still a member, replace it: see 'twothirds member replace --help', or docs/forks.md after a fork.\n", text)
	return err
}

// validator returns the validator for the epochs that the file proves.
func (f *evidenceFile) validator(known *setup.Cluster) (*message.Door, error) {
	g := &known.Genesis
	cluster, founders, err := g.Cluster()
	if err != nil {
		return nil, err
	}
	if !strings.EqualFold(f.Cluster, cluster.Hex()) {
		return nil, fmt.Errorf("it names cluster %.64q, but the genesis describes cluster %x; pass the genesis of the replica that it was exported from", f.Cluster, cluster[:])
	}
	certs, err := message.ParseEpochCerts(f.Epochs)
	if err != nil {
		return nil, errors.New("its epoch certificates are damaged; export it again")
	}
	history, err := g.Epochs(crypto.Ed25519{}, certs)
	if err != nil {
		return nil, fmt.Errorf("its epoch certificates are forged or damaged (%w)", err)
	}
	if _, err := known.Epochs.Extend(crypto.Ed25519{}, certs...); err != nil {
		return nil, fmt.Errorf("its changes of members contradict epochs.toml, so a faulty quorum has signed one of the two (%w)", err)
	}
	return message.NewDoor(cluster, founders, crypto.Ed25519{}, !g.Unsigned, g.Limits()).For(history), nil
}
