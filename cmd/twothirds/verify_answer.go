package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// answerCheck is the part of 'twothirds verify' for the proof of an answer.
type answerCheck struct {
	members *cert.Members

	// Where the flags do not give the challenge or the query, verify takes it from the proof.
	challenge                  [32]byte
	query                      []byte
	challengeGiven, queryGiven bool
}

// wantsAnswer reports whether the flags ask for the proof of an answer. Otherwise such a proof must be refused, because a
// script takes the exit status 0 for an executed operation.
func (c *verifyConfig) wantsAnswer(cmd *cobra.Command) bool {
	changed := cmd.Flags().Changed
	return c.answer || changed("challenge") || changed("query") || changed("query-file")
}

func (c *verifyConfig) runForAnswer(cmd *cobra.Command, members *cert.Members, path string) (err error) {
	check := answerCheck{members: members, challengeGiven: cmd.Flags().Changed("challenge")}
	if check.query, check.queryGiven, err = expectedBytes(cmd, "query"); err != nil {
		return err
	}
	if check.challengeGiven {
		if check.challenge, err = readproof.ParseChallenge(c.challenge); err != nil {
			return cli.Usage(fmt.Errorf("--challenge: %w", err))
		}
	}
	in, err := openInput(path)
	if err != nil {
		return cli.Usage(err)
	}
	defer in.Close()
	answer, err := check.verify(in)
	if err != nil {
		return refusedProof(path, err)
	}
	if c.json {
		return check.printJSON(cmd.OutOrStdout(), answer)
	}
	return check.print(cmd.OutOrStdout(), answer)
}

func (c *answerCheck) verify(in io.Reader) (*cert.Answer, error) {
	encoded, err := cli.ReadAnswerProof(in)
	if err != nil {
		return nil, err
	}
	claimed, err := readproof.Parse(encoded)
	if err != nil {
		return nil, err
	}
	if claimed.Topic != message.TopicQuery {
		return nil, errors.New("it is not about a query; this command does not verify the proofs of events")
	}
	if !c.challengeGiven {
		c.challenge = claimed.Challenge
	}
	if !c.queryGiven {
		c.query = claimed.Query
	}
	return cert.VerifyAnswer(c.members, encoded, c.challenge, c.query)
}

var refusalNames = map[message.AnswerCode]string{
	message.AnswerFailed: "refused", message.AnswerUnsupported: "unsupported", message.AnswerTooLong: "too-long",
}

func (c *answerCheck) printJSON(w io.Writer, a *cert.Answer) error {
	fields := map[string]any{
		"cluster": c.members.Cluster().Hex(), "epoch": a.Epoch(), "client": crypto.FormatPublic(a.Client()),
		"challenge": fmt.Sprintf("%x", c.challenge), "challenge_checked": c.challengeGiven, "query": c.query, "query_checked": c.queryGiven,
	}
	data, err := a.Data()
	if refusal, ok := errors.AsType[*cert.RefusalError](err); ok {
		fields["status"], fields["reason"] = refusalNames[refusal.Code], refusal.Reason
	} else {
		fields["status"], fields["answer"] = "answered", data
	}
	return json.NewEncoder(w).Encode(fields)
}

func (c *answerCheck) print(w io.Writer, a *cert.Answer) error {
	data, err := a.Data()
	outcome := fmt.Sprintf("answer     %q\n", data)
	if refusal, ok := errors.AsType[*cert.RefusalError](err); ok {
		outcome = fmt.Sprintf("no answer  %s %q\n", refusalNames[refusal.Code], refusal.Reason)
	}
	if !c.challengeGiven {
		outcome += "The challenge was not checked, so the proof may be of any age. Pass your own with --challenge.\n"
	}
	if !c.queryGiven {
		outcome += "The query was not checked. Pass the one that you expect with --query or --query-file.\n"
	}
	_, err = fmt.Fprintf(w, `A quorum has signed this read. It proves no operation.
cluster    %s
epoch      %d
client     %s
challenge  %x
query      %q
%s`, c.members.Cluster().Hex(), a.Epoch(), crypto.FormatPublic(a.Client()), c.challenge, c.query, outcome)
	return err
}
