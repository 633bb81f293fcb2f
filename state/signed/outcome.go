package signed

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strconv"

	"github.com/twothirds-bft/twothirds/state/result"
)

// These limits apply from edition 1 of package state on.
const (
	// Remembered is how many of a user's highest nonces the state remembers, with their outcomes. So a user who awaits
	// the outcome of an envelope must send fewer than that many with higher nonces, including those that have finished.
	Remembered = 256
	// RememberedBytes is the length of the longest value, or text of a refusal, that a repeated envelope gets again.
	RememberedBytes = 64
)

// Status says what has become of an envelope.
type Status string

// The statuses of an envelope.
const (
	// Succeeded means that the operation has had its effect, exactly once.
	Succeeded Status = "succeeded"
	// Refused means that the application or the store has refused the operation.
	Refused Status = "refused"
	// Taken means that another envelope has used the nonce, so this one never has been nor will be executed.
	Taken Status = "taken"
	// TooOld means that the outcome is unknown. The operation may have been executed, but will not be from now on.
	// [ErrNonce] has this status too.
	TooOld Status = "too-old"
)

// Outcome is what a result says about an envelope.
type Outcome struct {
	Status Status
	// Value is what the operation has returned, or the text of its refusal. It refers to the bytes of the result.
	Value []byte
	// Lost means that Value is missing, because the envelope is a repeat and the value was longer than RememberedBytes.
	Lost bool
	// Block is the block in which an earlier submission has succeeded or was refused. It is 0 for all other results.
	Block uint64
}

// DecodeOutcome decodes the result of the first or of any later submission of an envelope. It returns an error if the
// result is malformed, or is the reply to a repeat of another envelope.
//
// Any number of submissions can report the same success. To count payments, count each user's nonce once.
func DecodeOutcome(envelope, encoded []byte) (Outcome, error) {
	if len(encoded) > 0 {
		switch kind, value := encoded[0], encoded[1:]; {
		case kind == result.Succeeded:
			return Outcome{Status: Succeeded, Value: value}, nil
		case kind == result.Failed && string(value) == string(ErrNonce):
			return Outcome{Status: TooOld}, nil
		case kind == result.Failed:
			return Outcome{Status: Refused, Value: value}, nil
		}
	}
	reply, bound := bytes.CutPrefix(encoded, fmt.Appendf(nil, "%c%x ", result.Repeated, sha256.Sum256(envelope)))
	outcome, valid := parseReply(reply)
	if !bound || !valid {
		return Outcome{}, fmt.Errorf("signed: %.96q is not a result of this envelope", encoded)
	}
	return outcome, nil
}

// parseReply parses what follows the digest in the reply to a repeat (docs/format.md).
func parseReply(reply []byte) (o Outcome, valid bool) {
	status, rest, hasBlock := bytes.Cut(reply, []byte(" "))
	o.Status = Status(status)
	if !hasBlock {
		return o, o.Status == Taken || o.Status == TooOld
	}
	block, value, hasValue := bytes.Cut(rest, []byte(" "))
	o.Value, o.Lost = value, !hasValue
	o.Block, valid = parseNumber(block)
	return o, valid && len(value) <= RememberedBytes && (o.Status == Succeeded || o.Status == Refused)
}

// parseNumber accepts only one spelling of each number.
func parseNumber(text []byte) (n uint64, valid bool) {
	n, _ = strconv.ParseUint(string(text), 10, 64)
	return n, strconv.FormatUint(n, 10) == string(text)
}
