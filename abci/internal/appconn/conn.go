// Package appconn calls an ABCI application, in this process or over the socket protocol. Callers get a response or an
// error that names the method. They never get a nil response or a panic.
package appconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/version"
)

// Conn is the connection to an application. It is safe for concurrent use.
//
// Its methods take no context. ABCI cannot cancel a call, and the outcome of a call that changes the state must be
// known.
type Conn struct {
	app    abci.Application
	socket *socket    // nil for an application in this process
	serial sync.Mutex // an application in this process gets one call at a time, as from CometBFT
}

// InProcess returns a connection to an application in this process. Close does not close the application.
func InProcess(app abci.Application) *Conn { return &Conn{app: app} }

// Lost returns a channel that is closed when the connection has ended. Err then says why.
func (c *Conn) Lost() <-chan struct{} {
	if c.socket == nil {
		return nil
	}
	return c.socket.ctx.Done()
}

// Err returns why the connection has ended, or nil.
func (c *Conn) Err() error {
	if c.socket == nil {
		return nil
	}
	return context.Cause(c.socket.ctx)
}

// Close ends the connection. Calls over a socket fail at once.
func (c *Conn) Close() {
	if c.socket != nil {
		c.socket.close()
	}
}

// External reports whether the application runs in another process.
func (c *Conn) External() bool { return c.socket != nil }

// PanicError says that an application in this process has panicked.
type PanicError struct {
	Value any
	Stack []byte

	Callers []uintptr // Stack, as runtime.Callers returns it
}

// Error implements error.
func (e *PanicError) Error() string { return fmt.Sprintf("the application panicked: %v", e.Value) }

var errNoResponse = errors.New("the application returned neither a response nor an error")

func call[Req, Res any](c *Conn, name string, method func(context.Context, *Req) (*Res, error), req *Req) (res *Res, err error) {
	if c.socket == nil {
		c.serial.Lock()
		defer c.serial.Unlock()
	}
	defer func() {
		if p := recover(); p != nil {
			pc := make([]uintptr, 64)
			err = &PanicError{Value: p, Stack: debug.Stack(), Callers: pc[:runtime.Callers(1, pc)]}
		}
		if err != nil || res == nil {
			res, err = nil, fmt.Errorf("%s: %w", name, cmp.Or(err, errNoResponse))
		}
	}()
	return method(context.Background(), req)
}

// CometVersion is the release of CometBFT that the adapter reports. Its ABCI and its JSON-RPC routes are those of
// v0.40, but CosmJS chooses an obsolete decoder for any version that it does not know.
const CometVersion = "0.38.0"

// Info calls the method of that name.
func (c *Conn) Info() (*abci.ResponseInfo, error) {
	return call(c, "Info", c.app.Info, &abci.RequestInfo{
		Version: CometVersion, BlockVersion: version.BlockProtocol, P2PVersion: version.P2PProtocol, AbciVersion: version.ABCIVersion,
	})
}

// Query calls the method of that name.
func (c *Conn) Query(req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	return call(c, "Query", c.app.Query, req)
}

// Checked is the outcome of one call of CheckTx.
type Checked struct {
	Response *abci.ResponseCheckTx
	Err      error
}

// CheckTxs calls CheckTx for each transaction, in order. Over a socket the calls are pipelined.
func (c *Conn) CheckTxs(txs [][]byte, kind abci.CheckTxType) []Checked {
	if c.socket != nil {
		return c.socket.checkTxs(txs, kind)
	}
	all := make([]Checked, len(txs))
	for i, tx := range txs {
		all[i].Response, all[i].Err = call(c, "CheckTx", c.app.CheckTx, &abci.RequestCheckTx{Tx: tx, Type: kind})
	}
	return all
}

// InitChain calls the method of that name.
func (c *Conn) InitChain(req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	return call(c, "InitChain", c.app.InitChain, req)
}

// PrepareProposal calls the method of that name.
func (c *Conn) PrepareProposal(req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	return call(c, "PrepareProposal", c.app.PrepareProposal, req)
}

// ProcessProposal calls the method of that name.
func (c *Conn) ProcessProposal(req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	return call(c, "ProcessProposal", c.app.ProcessProposal, req)
}

// FinalizeBlock calls the method of that name.
func (c *Conn) FinalizeBlock(req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	return call(c, "FinalizeBlock", c.app.FinalizeBlock, req)
}

// Commit calls the method of that name.
func (c *Conn) Commit() (*abci.ResponseCommit, error) {
	return call(c, "Commit", c.app.Commit, &abci.RequestCommit{})
}

// ListSnapshots calls the method of that name.
func (c *Conn) ListSnapshots() (*abci.ResponseListSnapshots, error) {
	return call(c, "ListSnapshots", c.app.ListSnapshots, &abci.RequestListSnapshots{})
}

// LoadSnapshotChunk calls the method of that name.
func (c *Conn) LoadSnapshotChunk(req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	return call(c, "LoadSnapshotChunk", c.app.LoadSnapshotChunk, req)
}

// OfferSnapshot calls the method of that name.
func (c *Conn) OfferSnapshot(req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	return call(c, "OfferSnapshot", c.app.OfferSnapshot, req)
}

// ApplySnapshotChunk calls the method of that name.
func (c *Conn) ApplySnapshotChunk(req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	return call(c, "ApplySnapshotChunk", c.app.ApplySnapshotChunk, req)
}
