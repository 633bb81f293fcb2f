// Package result decodes the results of operations for the clients of an application on package state. Unlike that
// package, it does not depend on Pebble.
//
// A result is "+" and the value that the operation returned, or "-" and the text of its error. The answers to queries
// have no such prefix. The reply to a repeated envelope begins with "=", and package state/signed decodes it.
package result

import (
	"errors"
	"fmt"
)

// The first byte of a result.
const (
	Succeeded = '+'
	Failed    = '-'
	Repeated  = '=' // the nonce of a signed envelope was not available, so this submission has had no effect
)

// Error is the text of the error with which an operation has failed. The operation was ordered and has had no effect,
// unless the application has kept a part of it, such as the record of its nonce. An application and its clients can
// share constants of this type, and compare them with errors.Is.
type Error string

func (e Error) Error() string { return string(e) }

// ErrPanic is the error of an operation on which the application has panicked, from edition 1 of package state on. Like
// any other refusal, it uses up the nonce of a signed operation.
const ErrPanic Error = "state: the application panicked"

// errRepeated is not an Error, because the operation may have succeeded.
var errRepeated = errors.New("the nonce of this envelope is used or too old, and an earlier submission may have succeeded; " +
	"read the result with signed.DecodeOutcome")

// Decode returns the value or the Error in a result. It passes err on, so that it can wrap a call:
//
//	value, err := result.Decode(c.Do(ctx, op))
//
// The answer to a query is not a result, and needs no decoding.
func Decode(result []byte, err error) ([]byte, error) {
	switch {
	case err != nil:
		return nil, err
	case len(result) > 0 && result[0] == Succeeded:
		return result[1:], nil
	case len(result) > 0 && result[0] == Failed:
		return nil, Error(result[1:])
	case len(result) > 0 && result[0] == Repeated:
		return nil, errRepeated
	}
	return nil, fmt.Errorf("the result %.32q is not that of an application on package state", result)
}
