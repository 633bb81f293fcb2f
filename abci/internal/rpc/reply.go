package rpc

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	cmtjson "github.com/cometbft/cometbft/libs/json"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"
)

// Response is the reply to one call.
type Response struct {
	Version string             `json:"jsonrpc"`
	ID      json.RawMessage    `json:"id"`
	Result  json.RawMessage    `json:"result,omitempty"`
	Error   *rpctypes.RPCError `json:"error,omitempty"`
}

func respond(id json.RawMessage, result any, err error) *Response {
	res := &Response{Version: "2.0", ID: id}
	if text, encoded := result.(json.RawMessage); err == nil && encoded {
		res.Result = text
	} else if err == nil {
		res.Result, err = cmtjson.Marshal(result)
	}
	if err != nil && !errors.As(err, &res.Error) {
		res.Error = Errorf(CodeFailed, "%v", err)
	}
	return res
}

// write writes a reply without copying its result, which continues in rest. A gateway relies on this layout. An error
// means that the client has gone, which the caller learns from its writer or its context.
func (res *Response) write(w io.Writer, rest ...[]byte) {
	if res.Error != nil {
		_ = json.NewEncoder(w).Encode(res)
		return
	}
	_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":`)
	_, _ = w.Write(res.ID)
	_, _ = io.WriteString(w, `,"result":`)
	_, _ = w.Write(res.Result)
	for _, part := range rest {
		_, _ = w.Write(part)
	}
	_, _ = io.WriteString(w, "}\n")
}

// respond returns the reply to a call, or an error in its place if there is no memory for it. The server then waits for
// the client to read it.
func (c *conn) respond(call request, result any, err error) *Response {
	defer c.awaitClient(true)
	if err != nil {
		return respond(call.ID, nil, err)
	}
	size := leastSize(result)
	if size <= ReplyBytesMax && c.holdReply(size) {
		res := respond(call.ID, result, nil)
		if size = len(res.Result); size <= ReplyBytesMax && c.holdReply(size) {
			return res
		}
	}
	switch {
	case strings.HasPrefix(call.Method, "broadcast_"): // the server has done something
		err = errReplyLost
	case size > ReplyBytesMax:
		err = errReplySize
	default:
		err = errNoMemory
	}
	return respond(call.ID, nil, err)
}

// leastSize returns a lower bound of the encoding of a result that may be large, so that not all connections can encode
// one at the same time.
func leastSize(result any) (size int) {
	switch r := result.(type) {
	case *ctypes.ResultABCIQuery:
		return r.Response.Size()
	case *ctypes.ResultTx:
		return txSize(r)
	case *ctypes.ResultTxSearch:
		for _, tx := range r.Txs {
			size += txSize(tx)
		}
	case *ctypes.ResultUnconfirmedTxs:
		for _, tx := range r.Txs {
			size += len(tx)
		}
	}
	return size
}
