package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	cmtjson "github.com/cometbft/cometbft/libs/json"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// A reply that exceeds one of these limits is not decoded. CometBFT's decoder keeps a copy of the text for each level
// of nesting, and some of its types can contain each other, so that 4 MiB could otherwise take tens of gigabytes.
const (
	depthMax  = 10      // the attributes of an event are at depth 7
	valuesMax = 1 << 17 // a value of two bytes may take hundreds
)

var (
	errMalformed = errors.New("its reply is not the JSON-RPC result of this route")
	errTooLarge  = errors.New("its reply is too large")
)

// bytesMax bounds a reply whose result has the type T.
func bytesMax[T any]() int64 {
	if _, ok := any((*T)(nil)).(*verbatim); ok {
		return rpc.ReplyBytesMax + smallBytesMax
	}
	return replyBytesMax
}

// decode passes the result in a reply to use.
func decode[T any](body []byte, use func(*T) error) (err error) {
	defer func() {
		if p := recover(); p != nil { // CometBFT's codecs use reflection, and panic on some values
			err = fmt.Errorf("%w: reading it has caused the panic %.200q", errMalformed, fmt.Sprint(p))
		}
	}()
	result := new(T)
	if v, ok := any(result).(*verbatim); ok && v.cut(body) {
		return use(result)
	}
	if err := checkShape(body); err != nil {
		return err
	}
	var res rpc.Response
	if json.Unmarshal(body, &res) != nil {
		return errMalformed
	}
	if res.Error != nil {
		return &refusal{res.Error.Code, res.Error.Data}
	}
	if !bytes.HasPrefix(res.Result, []byte("{")) || cmtjson.Unmarshal(res.Result, result) != nil {
		return errMalformed
	}
	return use(result)
}

// checkShape applies the limits to a text. It leaves the syntax to the decoder, which checks that first.
func checkShape(text []byte) error {
	if len(text) > replyBytesMax {
		return errTooLarge
	}
	depth, values, inString := 0, 1, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '{' || c == '[':
			depth, values = depth+1, values+1
		case c == '}' || c == ']':
			depth--
		case c == ',':
			values++
		}
		if depth > depthMax {
			return fmt.Errorf("its reply is nested more than %d levels deep", depthMax)
		}
	}
	if values > valuesMax {
		return fmt.Errorf("%w: it has more than %d values", errTooLarge, valuesMax)
	}
	return nil
}
