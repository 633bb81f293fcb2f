package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

type verifyConfig struct {
	genesis, challenge   string
	json, quorum, answer bool
}

func verifyCommand() *cobra.Command {
	var c verifyConfig
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a certified result or answer offline, and print what it proves",
		Long: `Verify a certified result or answer offline, and print what it proves.

FILE holds the proof, as bytes, in base64, or in a JSON response of the HTTP gateway. If FILE is -, the command
reads standard input.

You need not trust the source of the proof, but you must trust that of genesis.toml. The genesis suffices even
if the members have changed. If an epochs.toml is beside it, proofs that contradict its changes of members are
refused too.

A valid proof may be about anyone's operation. Pass the one that you expect, or read the one that is printed.

A proof is true while at most f members are faulty, and the command prints its signers' voting power. With --quorum,
it refuses a proof that only f+1 members have signed.

With --challenge, --query, --query-file or --answer, the command accepts only the proof of a query's answer, or of
the application's refusal. Without them, it accepts only that of a result. An answer is current only if you have
drawn its challenge yourself.

A proved refusal is a valid proof. With --json, the status of a query is answered, refused, unsupported or
too-long. Only the first comes with the key answer, and the others have a reason. The result in a gateway's JSON
response must match its proof.

Exit status: 0 if the proof is valid, 1 if it is invalid or about something else, 2 for a usage error.`,
		Example:     `  twothirds verify receipt.proof --genesis net/genesis.toml --operation "add one"`,
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{cli.FirstArg: cli.StandardInput},
		RunE:        func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&c.genesis, "genesis", "", "path of the cluster's genesis.toml (required)")
	f.String("operation", "", "refuse the proof unless its operation is this text")
	f.String("operation-file", "", "refuse the proof unless its operation is the exact content of this file")
	f.BoolVar(&c.quorum, "quorum", false, "refuse the proof unless a quorum has signed it")
	f.StringVar(&c.challenge, "challenge", "", "expect an answer with this challenge of 64 hexadecimal digits")
	f.String("query", "", "expect an answer to this text")
	f.String("query-file", "", "expect an answer to the exact content of this file")
	f.BoolVar(&c.answer, "answer", false, "expect an answer, even if you know neither its challenge nor its query")
	f.BoolVar(&c.json, "json", false, "print JSON, with the operation and result, or the query and answer, in base64")
	_ = cmd.MarkFlagRequired("genesis")
	cmd.MarkFlagsMutuallyExclusive("operation", "operation-file")
	cmd.MarkFlagsMutuallyExclusive("query", "query-file")
	for _, ofAnswers := range []string{"challenge", "query", "query-file", "answer"} {
		cmd.MarkFlagsMutuallyExclusive("operation", ofAnswers)
		cmd.MarkFlagsMutuallyExclusive("operation-file", ofAnswers)
	}
	return cmd
}

func (c *verifyConfig) run(cmd *cobra.Command, path string) error {
	members, err := cert.ReadMembers(c.genesis)
	if err != nil {
		return cli.Usage(err)
	}
	if c.wantsAnswer(cmd) {
		return c.runForAnswer(cmd, members, path)
	}
	if c.quorum {
		members = members.RequireQuorum()
	}
	expected, compare, err := expectedBytes(cmd, "operation")
	if err != nil {
		return err
	}
	in, err := openInput(path)
	if err != nil {
		return cli.Usage(err)
	}
	defer in.Close()
	proof, err := cli.ReadProof(members, in)
	if errors.Is(err, readproof.ErrNoResult) {
		err = fmt.Errorf("%w; to verify an answer, pass --challenge and --query, or --answer", readproof.ErrNoResult)
	}
	if err == nil && compare && !bytes.Equal(proof.Operation(), expected) {
		err = fmt.Errorf("it proves the operation %.200q, and not %.200q", proof.Operation(), expected)
	}
	if err != nil {
		return refusedProof(path, err)
	}
	return c.print(cmd.OutOrStdout(), members, proof)
}

// expectedBytes returns what --NAME or --NAME-file gives. An empty flag, as from an unset variable, must not turn the
// comparison off.
func expectedBytes(cmd *cobra.Command, name string) (expected []byte, given bool, err error) {
	text, file := cmd.Flag(name), cmd.Flag(name+"-file")
	if !file.Changed {
		return []byte(text.Value.String()), text.Changed, nil
	}
	if expected, err = os.ReadFile(file.Value.String()); err != nil {
		return nil, false, cli.Usage(fmt.Errorf("--%s: %w", file.Name, err))
	}
	return expected, true, nil
}

func refusedProof(path string, err error) error {
	return &cli.ExitError{Code: cli.ExitFailed, Text: fmt.Sprintf("%s is refused: %v", pathName(path, cli.StandardInput), err)}
}

func (c *verifyConfig) print(w io.Writer, members *cert.Members, p *cert.Proof) error {
	cluster, request, client := members.Cluster().Hex(), p.RequestDigest().Hex(), "unknown, because this cluster's clients do not sign"
	power, total := p.Power()
	fields := map[string]any{
		"cluster": cluster, "epoch": p.Epoch(), "block": p.Block(), "request_digest": request, "operation": p.Operation(), "result": p.Result(),
		"power": power, "total_power": total, "quorum": p.HasQuorum(),
	}
	strength := "more than f, but no quorum"
	if p.HasQuorum() {
		strength = "a quorum"
	}
	if p.Client() != (crypto.PublicKey{}) {
		client = crypto.FormatPublic(p.Client())
		fields["client"] = client
	}
	if c.json {
		return json.NewEncoder(w).Encode(fields)
	}
	_, err := fmt.Fprintf(w, `The proof is valid.
cluster    %s
block      %d, in epoch %d
client     %s
request    %s
operation  %q
result     %q
signed by  voting power %d of %d, which is %s
`, cluster, p.Block(), p.Epoch(), client, request, p.Operation(), p.Result(), power, total, strength)
	return err
}
