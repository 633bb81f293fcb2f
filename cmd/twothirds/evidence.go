package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/audit"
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

Exit status: 0 if all proofs are valid, 1 if the file is damaged or forged, 2 for a usage error.`,
		Example:     "  twothirds evidence export net/replica1 --out proofs.json\n  twothirds evidence proofs.json --genesis net/genesis.toml",
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{cli.FirstArg: cli.StandardInput},
		RunE: func(cmd *cobra.Command, args []string) error {
			g, _, err := setup.ReadGenesis(genesis)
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
				err = f.check(cmd.OutOrStdout(), &g)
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

func evidenceExportCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "export DIR|node.toml",
		Short: "Write the proofs in a replica's log to a file",
		Long: `Write the proofs in a replica's log to a file. The command only reads the log, so the replica may be running.
If the log holds no proof, it writes no file and exits with status 1. Another replica may still hold one.

The file contains no private key. A proof of an invalid block contains that block, with the clients' operations.`,
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{"out": cli.StandardOutput},
		RunE: func(cmd *cobra.Command, args []string) error {
			l, r, err := cli.RunAudit(cmd, args[0], "", (*audit.Auditor).Read)
			if err != nil {
				return err
			}
			if r.Faults > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "The log is damaged, so proofs may be missing; run 'twothirds log verify %s'.\n", args[0])
			}
			if r.Owner == nil || len(r.Evidence) == 0 {
				return &cli.ExitError{Code: cli.ExitFailed, Text: l.Dir + " holds no proof of misbehaviour; another replica's log may hold one"}
			}
			if err := writeEvidence(out, &r); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "wrote %s to %s; check it with 'twothirds evidence %s --genesis FILE'\n",
				cli.Count(len(r.Evidence), "proof"), pathName(out, cli.StandardOutput), out)
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file to create, which must not exist, or - for standard output (required)")
	_ = cmd.MarkFlagRequired("out")
	return cmd
}

// writeEvidence writes the proofs of a log to a new file or to standard output.
func writeEvidence(path string, r *audit.Report) error {
	f, latest := evidenceFile{Format: evidenceFormat, Cluster: r.Owner.Cluster.Hex()}, message.Epoch(0)
	for _, e := range r.Evidence {
		b, err := wire.AppendEvidence(nil, e)
		if err != nil {
			return err
		}
		f.Proofs, latest = append(f.Proofs, b), max(latest, e.Epoch())
	}
	f.Epochs = message.AppendEpochCerts(nil, r.Epochs[:min(latest, r.Epoch())]...)
	if cli.NamesOutput(path) {
		return json.NewEncoder(os.Stdout).Encode(&f)
	}
	text, err := json.Marshal(&f)
	if err != nil {
		return err
	}
	return durable.Create(path, append(text, '\n'), 0o600) // an earlier export may be the only copy of a proof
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
func (f *evidenceFile) check(w io.Writer, g *message.Genesis) error {
	door, err := f.validator(g)
	if err != nil {
		return err
	}
	var text []byte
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
	}
	_, err = fmt.Fprintf(w, "%sVerified %s for cluster %s, id %s.\nIf a culprit is still a member, replace it: see 'twothirds member replace --help'.\n",
		text, cli.Count(len(f.Proofs), "proof"), g.Name, door.Cluster().Hex())
	return err
}

// validator returns the validator for the epochs that the file proves.
func (f *evidenceFile) validator(g *message.Genesis) (*message.Door, error) {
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
	return message.NewDoor(cluster, founders, crypto.Ed25519{}, !g.Unsigned, g.Limits()).For(history), nil
}
